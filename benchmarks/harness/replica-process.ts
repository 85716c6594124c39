/**
 * One replica of a benchmark, in a process of its own: writes when it is told to, and says how it
 * went.
 */
import { pathToFileURL } from 'node:url'
import type * as Library from '../../lib/index.js'
import type * as Recipes from '../../lib/recipes/index.js'
import { ZNODES, drive, driveUntimed } from './run.js'
import type { Run, RunResult } from './run.js'

export interface Joined {
  readonly id: number
  readonly leader: number
}

const TEXT = { encoding: 'utf8' } as const

function failEmpty(): never {
  throw new Error('a znode is empty')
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
    // Each lookup of a concatenated string would take a detour.
    return all.map((path) => Buffer.from(path).toString())
  }
  const paths = await createAll('')
  let cached: { readonly cache: Recipes.Cache; readonly own: string[] } | undefined
  const readTexts = (from: number, count: number): void => {
    for (let at = from; at < from + count; at++)
      if (zk.getDataSync(paths[at % ZNODES]!, TEXT).data.length === 0) failEmpty()
  }
  const readCached = (from: number, count: number): void => {
    const { cache, own } = cached!
    for (let at = from; at < from + count; at++)
      if (cache.get(own[at % ZNODES]!)!.data!.length === 0) failEmpty()
  }
  const measure = async (run: Run): Promise<RunResult> => {
    const data = Buffer.alloc(run.bytes, 'x')
    if (run.read === 'cache.get') {
      const { Cache } = (await import(new URL('recipes.js', url).href)) as typeof Recipes
      // As for Curator, it holds the znodes of all members, and does not slow the other runs.
      const { own } = (cached ??= {
        own: await createAll('/cached'),
        cache: new Cache(zk, '/cached'),
      })
      return driveUntimed(run, (znode) => zk.setData(own[znode]!, data), readCached)
    }
    const request = (znode: number, isRead: boolean): Promise<unknown> =>
      isRead ? zk.getData(paths[znode]!) : zk.setData(paths[znode]!, data)
    if (run.read === undefined) return drive(run, request)
    return driveUntimed(run, request, run.read === 'getDataSync' ? readTexts : undefined)
  }
  process.on('message', (run: Run) => void measure(run).then((result) => process.send?.(result)))
  // The parent is done.
  process.on('disconnect', () => void zk.close())
  const joined: Joined = { id, leader }
  process.send?.(joined)
}

if (process.send !== undefined) await serve()
