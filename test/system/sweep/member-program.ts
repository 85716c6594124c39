/**
 * A process of the sweep: `node member-program.js CHECKOUT`. It runs the library of that checkout,
 * and does what its parent asks over the channel of `fork`. It catches only the errors of those
 * calls, so any other error ends it.
 */
import { subscribe } from 'node:diagnostics_channel'
import { accessSync, readdirSync, readlinkSync } from 'node:fs'
import { access } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type * as Admin from '../../../lib/admin/index.js'
import type * as Library from '../../../lib/index.js'

const { resolve } = createRequire(join(process.argv[2]!, 'package.json'))
const library = (await import(pathToFileURL(resolve('vivarium')).href)) as typeof Library
const admin = (await import(pathToFileURL(resolve('vivarium/admin')).href)) as typeof Admin

const BALLAST = Buffer.alloc(1_000_000, 'ballast')

let zk: Library.Session | undefined
let failure: unknown
let snapshots = 0
subscribe('vivarium:snapshot', () => (snapshots += 1))

function session(): Library.Session {
  if (zk === undefined) throw new Error('this process has not joined')
  return zk
}

/** The code and message of an error and of its causes. */
function describe(error: unknown): string {
  const { code, message, cause } = error as NodeJS.ErrnoException
  return `${code}: ${message}${cause === undefined ? '' : ` <- ${describe(cause)}`}`
}

const commands = {
  async join(options: Library.JoinOptions): Promise<void> {
    failure = undefined
    snapshots = 0
    zk = await library.join(options)
    zk.on('state', (_state, error) => (failure ??= error))
  },
  async close(timeout?: number): Promise<void> {
    const closing = zk
    zk = undefined
    await closing?.close({ timeout })
  },
  /** Creates a znode, which also uses up a watch. Returns the zxid of the write. */
  async create(name: string): Promise<number> {
    session().existsSync(`/${name}`, { watch: () => undefined })
    return (await session().create(`/${name}`, name.repeat(50), { stat: true })).stat.czxid
  },
  /** Writes this many megabytes to the log, without growing the state. */
  async overwrite(megabytes: number): Promise<void> {
    await Promise.all(Array.from({ length: megabytes }, () => session().setData('/', BALLAST)))
    await session().setData('/', '')
  },
  backup: async (file: string): Promise<number> => (await admin.backup(session(), file)).zxid,
  restore: async ({ file, dir }: { file: string; dir: string }): Promise<void> =>
    void (await admin.restore(file, dir, { afterToken: 0 })),
  checkBackup: async (file: string): Promise<number> => (await admin.checkBackup(file)).zxid,
  status: () => ({
    failure: failure === undefined ? undefined : describe(failure),
    snapshots,
    id: zk?.replica.status().id,
    watches: zk?.replica.status().watches ?? 0,
  }),
  /** What each open descriptor refers to. */
  descriptors: (): string[] =>
    readdirSync('/proc/self/fd').flatMap((fd) => {
      try {
        return readlinkSync(`/proc/self/fd/${fd}`)
      } catch {
        // It was the descriptor of the listing, or has been closed since.
        return []
      }
    }),
  /** Gives a command to shim.c. */
  shim: (command: string): void => accessSync(`/shim/${command}`),
}

export type Commands = typeof commands
export type Request = readonly [id: number, name: keyof Commands, argument: unknown]
export type Answer = readonly [id: number, value: unknown, error?: string]

async function answer([id, name, argument]: Request): Promise<Answer> {
  try {
    return [id, await (commands[name] as (argument: unknown) => unknown)(argument)]
  } catch (error) {
    return [id, undefined, describe(error)]
  }
}

// libuv aborts the process if it cannot start its pool of threads, so the pool starts now.
await access('/')
process.on('message', (request: Request) => void answer(request).then((one) => process.send?.(one)))
process.on('disconnect', () => process.exit())
