/** The result of applying a txn, used to fire watches and settle promises. */
import { OPEN_ACL } from '../protocol/acl.js'
import type { Acl } from '../protocol/acl.js'
import type { Outcome, SessionId } from '../protocol/request.js'
import type { Znode } from './znode.js'

/**
 * One change of one znode. Changes are in the order in which they were made. `created` and
 * `deleted` also change the parent's children.
 */
export interface Change {
  readonly kind: 'created' | 'deleted' | 'data'
  readonly path: string
  /** Path of the parent; for the root, the root itself. */
  readonly parent: string
  /**
   * The znode's ACL, just before a deletion or just after any other change. Absent: open to
   * everybody.
   */
  readonly acl?: readonly Acl[] | undefined
  /** The parent's ACL. Absent if the parent is open to everybody, and for a `data` change. */
  readonly parentAcl?: readonly Acl[] | undefined
}

/**
 * `znode` and `parent` must have their state just before a deletion, or just after any other
 * change.
 */
export function changeOf(
  kind: Change['kind'],
  path: string,
  { acl }: Znode,
  parentPath: string,
  parent: Znode | undefined,
): Change {
  const parentAcl = parent?.acl ?? OPEN_ACL
  if (acl === OPEN_ACL && parentAcl === OPEN_ACL) return { kind, path, parent: parentPath }
  return {
    kind,
    path,
    parent: parentPath,
    acl: acl === OPEN_ACL ? undefined : acl,
    parentAcl: parentAcl === OPEN_ACL ? undefined : parentAcl,
  }
}

export interface Applied {
  /**
   * Empty in fuzzy replay: the state must stay hidden until the replay reaches the snapshot's end
   * zxid.
   */
  readonly changes: readonly Change[]
  /**
   * The outcome of the request that the txn answers; `undefined` if it answers none, and in fuzzy
   * replay.
   */
  readonly outcome: Outcome | undefined
  /** The session that was created or closed. */
  readonly session: SessionId | undefined
  /** All sessions that the txn ended. Only `closeSession` and `register` txns end sessions. */
  readonly closed: readonly SessionId[]
}
