/** Finds the znode of which a client's copy may be wrong after a write, although no event says so. */
import type { Outcome, RequestBody } from '../../core/protocol/request.js'

/** A recipe answers these errors by reading its copy and trying again. An ACL may have hidden their cause. */
const CONFLICTS: readonly string[] = ['NODE_EXISTS', 'NO_NODE', 'BAD_VERSION']

export function doubtfulPath(body: RequestBody, outcome: Outcome | Error): string | undefined {
  if (body.kind === 'setAcl') return body.path
  if (!('kind' in outcome) || outcome.kind !== 'error' || !CONFLICTS.includes(outcome.code))
    return undefined
  const refused = body.kind === 'multi' ? body.operations[outcome.index ?? 0] : body
  return refused !== undefined && 'path' in refused ? refused.path : undefined
}
