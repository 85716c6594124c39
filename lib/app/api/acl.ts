/**
 * Builders for access control lists, with ZooKeeper's predefined ones. The lists are plain arrays, so `[...a, ...b]`
 * joins two of them.
 */
import { OPEN_ACL, PERMS } from '../../core/protocol/acl.js'
import type { Acl } from '../../core/protocol/acl.js'
import { expandAcl } from '../../core/tree/access.js'
import { digestIdentity } from './auth.js'

export interface AclBuilders {
  /** Everybody may do everything (zookeeper: OPEN_ACL_UNSAFE). The default of a new znode. */
  readonly open: readonly Acl[]
  /** Everybody may read (zookeeper: READ_ACL_UNSAFE). */
  readonly readOnly: readonly Acl[]
  /**
   * Gives all permissions to the identities that the creating session has when it sends the request (zookeeper:
   * CREATOR_ALL_ACL). The session must have called addAuth before.
   */
  readonly creatorAll: readonly Acl[]
  /** Allows `perms` to everybody. Default: `PERMS.ALL`. */
  world(perms?: number): readonly Acl[]
  /**
   * Allows `perms` to sessions that called addAuth with `digest` and `user:password`. Default: `PERMS.ALL`. Only the
   * hash of the password is stored.
   */
  digest(user: string, password: string, perms?: number): readonly Acl[]
  /** Allows `perms` to clients of a gateway from that address or range (`10.0.0.0/8`). Default: `PERMS.ALL`. */
  ip(address: string, perms?: number): readonly Acl[]
}

export const acl: AclBuilders = {
  open: OPEN_ACL,
  readOnly: one(PERMS.READ, 'world', 'anyone'),
  creatorAll: one(PERMS.ALL, 'auth', ''),
  world: (perms = PERMS.ALL) => one(perms, 'world', 'anyone'),
  digest: (user, password, perms = PERMS.ALL) => {
    const { scheme, id } = digestIdentity(user, password)
    return one(perms, scheme, id)
  },
  ip: (address, perms = PERMS.ALL) => one(perms, 'ip', address),
}

/** True if a leader takes the list from a session that has proved no identity. */
export function isValidAcl(list: readonly Acl[]): boolean {
  return expandAcl(list, undefined) !== undefined
}

function one(perms: number, scheme: string, id: string): readonly Acl[] {
  return Object.freeze([Object.freeze({ perms, scheme, id })])
}
