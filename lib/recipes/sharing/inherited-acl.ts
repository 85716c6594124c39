/** Stores and topics give their znodes the ACL of their path, because the data may be secret. A client must ask for it. */
import { codeOf } from '../../core/base/kind.js'
import type { Acl } from '../../core/protocol/acl.js'
import { refusalError } from '../../app/api/refusal.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import type { Stat } from '../common/persistent-watch.js'

export interface InheritedAcl {
  readonly acl: readonly Acl[]
  readonly stat: Stat
}

/** @returns `undefined` if the znode is missing. */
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

/** Returns an error if the server has hidden the hashes of passwords. Nobody could read a znode with such an ACL. */
export function maskError(path: string, acl: readonly Acl[]): Error | undefined {
  if (!acl.some(({ scheme, id }) => scheme === 'digest' && id.endsWith(':x'))) return undefined
  const message = `a client needs the permission ADMIN on ${path}, because its writes copy the ACL with its passwords`
  return refusalError({ code: 'NO_AUTH', message })
}

/** Throws the error of a create, unless its outcome is unknown. The caller then looks whether the znode exists. */
export function unlessLost(error: unknown): void {
  if (codeOf(error) !== 'OUTCOME_UNKNOWN') throw error
}
