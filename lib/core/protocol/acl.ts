/** Access control lists: the permissions on a znode. Data only; core/tree/access.ts checks them. */

/** Permission bits, ZooKeeper's. A znode's permissions are not inherited by its children. */
export const PERMS = {
  /** Read data, list children. */
  READ: 1,
  /** Set data. */
  WRITE: 2,
  /** Create children. */
  CREATE: 4,
  /** Delete children. */
  DELETE: 8,
  /** Set the ACL. */
  ADMIN: 16,
  ALL: 31,
} as const

/**
 * One identity of a client: a scheme and an id. Examples are `digest` with `user:hash`, `ip` with an address, and
 * `world` with `anyone`.
 */
export interface Identity {
  readonly scheme: string
  readonly id: string
}

/** The schemes in which a client of a gateway can have an identity. */
export const AUTH_SCHEMES: readonly string[] = ['ip', 'digest', 'sasl', 'x509']

/** The permissions of one identity. */
export interface Acl extends Identity {
  /** Sum of {@link PERMS}. */
  readonly perms: number
}

/**
 * Allows everything to everybody. A znode that is created without an ACL gets this object, so code may compare with
 * `===`.
 */
export const OPEN_ACL: readonly Acl[] = Object.freeze([
  Object.freeze({ perms: PERMS.ALL, scheme: 'world', id: 'anyone' }),
])

/** The identities of a session before its first addAuth. */
export const NO_AUTH: readonly Identity[] = Object.freeze([])

/**
 * Marks a request that may exceed the quotas set by ZooKeeper's tools. It is a property of the request, not an
 * identity. But it is sent among the identities, because members of every release accept that field. No access control
 * list can name it.
 */
export const QUOTA_EXEMPT: Identity = Object.freeze({ scheme: 'quota', id: 'exempt' })
