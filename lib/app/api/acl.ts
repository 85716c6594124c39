/**
 * Builders for access control lists, with ZooKeeper's predefined ones. The lists are plain arrays,
 * so `[...a, ...b]` joins two of them.
 */
import { OPEN_ACL, PERMS } from '../../core/protocol/acl.js'
import type { Acl } from '../../core/protocol/acl.js'
import { expandAcl } from '../../core/tree/access.js'
import { digestIdentity } from './auth.js'

/**
 * The type of {@link acl}: ZooKeeper's predefined access control lists, and builders for others.
 */
export interface AclBuilders {
  /**
   * Everybody may do everything (ZooKeeper's `OPEN_ACL_UNSAFE`). The default of a new znode, also
   * exported as `OPEN_ACL`.
   */
  readonly open: readonly Acl[]
  /** Everybody may read (ZooKeeper's `READ_ACL_UNSAFE`). */
  readonly readOnly: readonly Acl[]
  /**
   * Gives all permissions to the identities that the session has when it sends the request
   * (ZooKeeper's `CREATOR_ALL_ACL`). Call `addAuth` first, or the write rejects with `INVALID_ACL`.
   */
  readonly creatorAll: readonly Acl[]
  /**
   * Gives permissions to everybody (`world:anyone`).
   *
   * @param perms A sum of `PERMS` flags. The default is `PERMS.ALL`.
   */
  world(perms?: number): readonly Acl[]
  /**
   * Gives permissions to sessions that have called `addAuth('digest', 'user:password')`. Only a
   * hash of the password is stored: ZooKeeper's unsalted SHA-1.
   *
   * @param perms A sum of `PERMS` flags. The default is `PERMS.ALL`.
   * @throws TypeError (`BAD_ARGUMENTS`) if `user` contains a colon.
   */
  digest(user: string, password: string, perms?: number): readonly Acl[]
  /**
   * Gives permissions to clients that connect to a gateway from an IP address or range, such as
   * `10.0.0.0/8`. Sessions from `join` have no address, so they never match.
   *
   * @param perms A sum of `PERMS` flags. The default is `PERMS.ALL`.
   */
  ip(address: string, perms?: number): readonly Acl[]
}

/**
 * Predefined access control lists (ACLs) and builders, for `create` and `setACL`; like ZooKeeper's
 * `Ids`. Each list is a plain array, so combine lists with spread:
 * `[...acl.creatorAll, ...acl.readOnly]`. An ACL can have 128 entries and 8 KiB.
 *
 * ACLs separate users. They do not protect against somebody who controls a member's process or
 * disk, because every replica has the whole state.
 */
export const acl: AclBuilders = {
  open: OPEN_ACL,
  readOnly: singleEntry(PERMS.READ, 'world', 'anyone'),
  creatorAll: singleEntry(PERMS.ALL, 'auth', ''),
  world: (perms = PERMS.ALL) => singleEntry(perms, 'world', 'anyone'),
  digest: (user, password, perms = PERMS.ALL) => {
    const { scheme, id } = digestIdentity(user, password)
    return singleEntry(perms, scheme, id)
  },
  ip: (address, perms = PERMS.ALL) => singleEntry(perms, 'ip', address),
}

/** True if a leader accepts the ACL from a session that has proved no identity. */
export function isValidAcl(list: readonly Acl[]): boolean {
  return expandAcl(list, undefined) !== undefined
}

function singleEntry(perms: number, scheme: string, id: string): readonly Acl[] {
  return Object.freeze([Object.freeze({ perms, scheme, id })])
}
