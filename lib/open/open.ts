/**
 * `open`, the entry point for a service. `lib/index.ts` loads only this file of the folder; the
 * rest is loaded at the first call.
 */
import type { Coordinator } from '../app/session/coordinator.js'
import type { Session } from '../app/session/session.js'
import type { Client } from '../client/index.js'
import type { OpenOptions } from './open-options.js'
import type { Shared } from './shared.js'
import { lazyModule } from '../app/api/loading.js'

const importStart = lazyModule(() => import('./start.js'))

/**
 * Connects this process as a client to Vivarium servers or to Apache ZooKeeper, and resolves with
 * the queues, locks, schedules and shared state that are stored there. A client keeps no files, and
 * `shared.zk` has no synchronous reads.
 *
 * The call waits without limit until a server answers, and warns if that takes long. Pass `signal`
 * to give up.
 *
 * @throws TypeError (`BAD_ARGUMENTS`) if an option or a variable `VIVARIUM_…` is invalid, or
 *   contradicts another.
 * @throws The errors of `connect` from `vivarium/client`.
 * @example
 * ```ts
 * import { join, open } from 'vivarium'
 * import { serve } from 'vivarium/gateway'
 *
 * // The server, which usually runs on another machine.
 * const zk = await join({ dir: './data' })
 * const server = await serve(zk.replica, { host: '127.0.0.1', port: 0 })
 *
 * const shared = await open({ connect: `127.0.0.1:${server.port}` })
 * await shared.lock('stock', () => console.log('one at a time')) // prints: one at a time
 * await shared.close()
 * await server.close()
 * await zk.close()
 * ```
 */
export function open(options: OpenOptions & { readonly connect: string }): Promise<Shared<Client>>
/**
 * Resolves with the queues, locks, schedules and shared state of a session that the program has
 * already opened, such as one from `vivarium/testing`. Open the session with `resume: true`, so
 * that work continues after it has expired. `shared.close()` and `shared.drain()` close the session
 * too.
 *
 * @throws TypeError (`BAD_ARGUMENTS`) if an option is invalid, or is one for opening a session,
 *   such as `dir`.
 * @example
 * ```ts
 * import { open } from 'vivarium'
 * import { ensemble } from 'vivarium/testing'
 *
 * const replicas = await ensemble() // in memory, for tests
 * const shared = await open({ session: await replicas.join(1, { resume: true }) })
 * await shared.lock('stock', () => console.log('one at a time')) // prints: one at a time
 * await shared.close()
 * await replicas.close()
 * ```
 */
export function open<S extends Coordinator>(
  options: OpenOptions & { readonly session: S },
): Promise<Shared<S>>
/**
 * Opens the data in a directory, and resolves with its queues, locks, schedules and shared state.
 * All processes of this machine that open the same directory share them, without a server. The
 * directory is created if it is missing, and must be on a local disk. Each process is a replica: it
 * has a copy of all data, so `shared.zk` also has synchronous reads.
 *
 * The call waits without limit until the replicas can serve, and warns if that takes long. Pass
 * `signal` to give up. The process keeps running until you call `shared.close()` or
 * `shared.drain()`.
 *
 * @param options A string is the option `dir`.
 * @throws TypeError (`BAD_ARGUMENTS`) if an option or a variable `VIVARIUM_…` is invalid, or
 *   contradicts another, as `VIVARIUM_CONNECT` does.
 * @throws The errors of `join`, such as ZooKeeperError `STORAGE` if the directory cannot be
 *   written.
 * @example
 * ```ts
 * import { open } from 'vivarium'
 *
 * const shared = await open('./data')
 * const carts = shared.store<string[]>('carts')
 * await carts.set('ada', ['tea'])
 * console.log(await carts.get('ada')) // prints: [ 'tea' ]
 * await shared.close()
 * ```
 */
export function open(
  options: string | (OpenOptions & { readonly dir: string }),
): Promise<Shared<Session>>
/**
 * Resolves with the queues, locks, schedules and state that all processes of a service share. Call
 * it once in each process. By default the data is in `./data`, and the processes of this machine
 * that use that directory coordinate among themselves.
 *
 * Options and the environment variables `VIVARIUM_…` choose another directory, several machines, or
 * servers to connect to. Because the process may then be a client, the type of `shared.zk` has no
 * synchronous reads. Pass a directory to get them.
 *
 * The call waits without limit until the data is available, and warns if that takes long. Pass
 * `signal` to give up. The process keeps running until you call `shared.close()` or
 * `shared.drain()`.
 *
 * @param options A string is the option `dir`.
 * @throws TypeError (`BAD_ARGUMENTS`) if an option or a variable is invalid, or contradicts
 *   another. The message names it.
 * @throws The errors of `join` or `connect`.
 * @example
 * ```ts
 * import { open } from 'vivarium'
 *
 * const shared = await open()
 * await shared.lock('stock', () => console.log('one at a time')) // prints: one at a time
 * await shared.close()
 * ```
 */
export function open(options?: string | OpenOptions): Promise<Shared>
export async function open(options?: string | OpenOptions): Promise<Shared> {
  const variables = { ...process.env }
  const { start } = await importStart()
  return start(typeof options === 'string' ? { dir: options } : options, variables)
}
