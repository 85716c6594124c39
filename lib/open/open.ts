/** `open`, the way in for a service. The main entry point loads only this file of the folder, and the rest at the first call. */
import type { Coordinator } from '../app/session/coordinator.js'
import type { Session } from '../app/session/session.js'
import type { Client } from '../client/index.js'
import type { OpenOptions } from './open-options.js'
import type { Shared } from './shared.js'

/** Becomes a client of a gateway or of Apache ZooKeeper. */
export function open(options: OpenOptions & { readonly connect: string }): Promise<Shared<Client>>
/** Uses a session that the program has opened, such as one from `vivarium/testing`. */
export function open<S extends Coordinator>(
  options: OpenOptions & { readonly session: S },
): Promise<Shared<S>>
/** Becomes a replica with that directory. */
export function open(
  options: string | (OpenOptions & { readonly dir: string }),
): Promise<Shared<Session>>
/**
 * Joins or connects, as the options and the variables `VIVARIUM_…` say. Waits for the ensemble without limit, and warns if
 * that takes long.
 *
 * @param options A string is the option `dir`.
 * @throws TypeError (`BAD_ARGUMENTS`) if an option or a variable is invalid, or contradicts another. The message names it.
 * @throws The errors of `join` or `connect`.
 */
export function open(options?: string | OpenOptions): Promise<Shared>
export async function open(options?: string | OpenOptions): Promise<Shared> {
  const variables = { ...process.env }
  const { start } = await import('./start.js')
  return start(typeof options === 'string' ? { dir: options } : options, variables)
}
