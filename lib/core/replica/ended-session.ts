/** Recognizes requests that can get no answer, because their session is gone. */
import type { Request } from '../protocol/request.js'
import type { Tree } from '../tree/tree.js'

/**
 * True if the tree shows that the session has ended or belongs to another View. False if the tree
 * is too old to know the session, as can happen after a reload from disk.
 */
export function hasEnded(tree: Tree, request: Request): boolean {
  if (request.kind === 'createSession') {
    const { attach } = request
    return attach !== undefined && isOver(tree, attach.session, attach.from)
  }
  const { session, attached = session } = request
  return isOver(tree, session, attached)
}

function isOver({ sessions, lastZxid }: Tree, session: number, attached: number): boolean {
  return attached <= lastZxid && sessions.get(session)?.attached !== attached
}
