/** Recognizes requests that can get no answer, because their session is gone or they have one. */
import type { Request } from '../protocol/request.js'
import { isSettled } from '../tree/session-state.js'
import type { Tree } from '../tree/tree.js'

/**
 * True if the tree shows that the session has ended or belongs to another View, or that the request
 * was applied, as after it went over a direct link. False if the tree is too old to know the
 * session, as can happen after a reload from disk.
 */
export function hasEnded(tree: Tree, request: Request): boolean {
  if (request.kind === 'createSession') {
    const { attach } = request
    return attach !== undefined && isOver(tree, attach.session, attach.from)
  }
  const { session, attached = session } = request
  return attached <= tree.lastZxid && isSettled(request, tree.sessions)
}

function isOver({ sessions, lastZxid }: Tree, session: number, attached: number): boolean {
  return attached <= lastZxid && sessions.get(session)?.attached !== attached
}
