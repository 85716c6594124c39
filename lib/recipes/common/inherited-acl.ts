/**
 * Stores and topics copy the ACL of their path to the znodes that they create below it, because the
 * data may be secret. A replica finds that ACL in its tree. A client must fetch it from the server,
 * with the functions in this file.
 */
import { codeOf } from '../../core/base/kind.js'
import type { Acl } from '../../core/protocol/acl.js'
import { refusalError } from '../../app/api/refusal.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import type { Stat } from './persistent-watch.js'

export interface InheritedAcl {
  readonly acl: readonly Acl[]
  readonly stat: Stat
}

/**
 * Fetches a znode's ACL. The request waits under backpressure, and does not first flush the writes
 * that the session is still batching (`overtake`), because those writes may need this ACL.
 *
 * @returns `undefined` if the znode is missing.
 */
export async function readAcl(
  session: Coordinator,
  path: string,
): Promise<InheritedAcl | undefined> {
  try {
    return await session.scope.held.overtake(() => session.patient.getACL(path))
  } catch (error) {
    if (codeOf(error) === 'NO_NODE') return undefined
    throw error
  }
}

/**
 * Returns an error if the server has masked the ACL's password hashes. Nobody could read a znode
 * with a copy of such an ACL.
 */
export function maskedAclError(path: string, acl: readonly Acl[]): Error | undefined {
  if (!acl.some(({ scheme, id }) => scheme === 'digest' && id.endsWith(':x'))) return undefined
  const message = `a client needs the permission ADMIN on ${path}, because its writes copy the ACL with its passwords`
  return refusalError({ code: 'NO_AUTH', message })
}

/**
 * Rethrows the error of a create, unless it is `OUTCOME_UNKNOWN`. In that case the caller checks
 * whether the znode exists.
 */
export function throwUnlessUnknown(error: unknown): void {
  if (codeOf(error) !== 'OUTCOME_UNKNOWN') throw error
}
