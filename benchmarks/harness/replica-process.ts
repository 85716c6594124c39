/**
 * One replica of a benchmark, in a process of its own: writes when it is told to, and says how it
 * went.
 */
import { pathToFileURL } from 'node:url'
import type * as Library from '../../lib/index.js'
import type * as Recipes from '../../lib/recipes/index.js'
import { ZNODES, drive, driveUntimed } from './run.js'
import type { Run } from './run.js'

export interface Joined {
  readonly id: number
  readonly leader: number
}

type Request = Parameters<typeof driveUntimed>[1]

const TEXT = { encoding: 'utf8' } as const

function checked(data: { readonly length: number } | undefined): undefined {
  if (!data?.length) throw new Error('a znode is empty')
}

async function serve(): Promise<void> {
  const [, , options = '', checkout] = process.argv
  const url = checkout && pathToFileURL(`${checkout}/dist/module/index.js`).href
  const { join } = (await import(url ?? '../../lib/index.js')) as typeof Library
  const zk = await join(JSON.parse(options) as Library.JoinOptions)
  const { id, leader = 0 } = zk.replica.status()
  const createAll = async (parent: string): Promise<string[]> => {
    const all = Array.from({ length: ZNODES }, (_, znode) => `${parent}/of-${id}-${znode}`)
    for (const path of all) await zk.createPath(path, Buffer.alloc(1024, 'x'))
    return all
  }
  const paths = await createAll('')
  let cached: { readonly cache: Recipes.Cache; readonly own: string[] } | undefined
  const requestOf = async ({ bytes, read }: Run): Promise<Request> => {
    const data = Buffer.alloc(bytes, 'x')
    if (read === 'cache.get') {
      const { Cache } = (await import(new URL('recipes.js', url).href)) as typeof Recipes
      // As for Curator, it holds the znodes of all members, and does not slow the other runs.
      cached ??= { own: await createAll('/cached'), cache: new Cache(zk, '/cached') }
      const { cache, own } = cached
      return (at, isRead) =>
        isRead ? checked(cache.get(own[at]!)?.data) : zk.setData(own[at]!, data)
    }
    const write = (at: number): Promise<unknown> => zk.setData(paths[at]!, data)
    if (read === 'getDataSync')
      return (at, isRead) => (isRead ? checked(zk.getDataSync(paths[at]!, TEXT).data) : write(at))
    return (at, isRead) => (isRead ? zk.getData(paths[at]!) : write(at))
  }
  process.on('message', (run: Run) => {
    void requestOf(run)
      .then((request) => (run.read === undefined ? drive : driveUntimed)(run, request))
      .then((result) => process.send?.(result))
  })
  // The parent is done.
  process.on('disconnect', () => void zk.close())
  const joined: Joined = { id, leader }
  process.send?.(joined)
}

if (process.send !== undefined) await serve()
