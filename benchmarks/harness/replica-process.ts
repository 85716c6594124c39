/**
 * One replica of a benchmark, in a process of its own: writes when it is told to, and says how it
 * went.
 */
import { pathToFileURL } from 'node:url'
import type * as Library from '../../lib/index.js'
import { ZNODES, drive } from './run.js'
import type { Run } from './run.js'

export interface Joined {
  readonly id: number
  readonly leader: number
}

async function serve(): Promise<void> {
  const [, , options = '', checkout] = process.argv
  const url = checkout && pathToFileURL(`${checkout}/dist/module/index.js`).href
  const { join } = (await import(url ?? '../../lib/index.js')) as typeof Library
  const zk = await join(JSON.parse(options) as Library.JoinOptions)
  const { id, leader = 0 } = zk.replica.status()
  const paths = Array.from({ length: ZNODES }, (_, znode) => `/of-${id}-${znode}`)
  for (const path of paths) await zk.create(path, Buffer.alloc(1024))
  process.on('message', (run: Run) => {
    const data = Buffer.alloc(run.bytes, 'x')
    const request = (znode: number, isRead: boolean): Promise<unknown> =>
      isRead ? zk.getData(paths[znode]!) : zk.setData(paths[znode]!, data)
    void drive(run, request).then((result) => process.send?.(result))
  })
  // The parent is done.
  process.on('disconnect', () => void zk.close())
  const joined: Joined = { id, leader }
  process.send?.(joined)
}

if (process.send !== undefined) await serve()
