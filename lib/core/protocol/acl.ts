/** Access control lists: the permissions on a znode. Data only; core/tree/access.ts checks them. */

/**
 * The permission bits of an {@link Acl}, with ZooKeeper's values. Combine them with `|`, as in
 * `PERMS.READ | PERMS.WRITE`. Children do not inherit the permissions of their parent.
 */
export const PERMS = {
  /** Allows reading the znode's data and listing its children. */
  READ: 1,
  /** Allows setting the znode's data. */
  WRITE: 2,
  /** Allows creating children of the znode. */
  CREATE: 4,
  /**
   * Allows deleting children of the znode. To delete the znode itself, you need this permission on
   * its parent.
   */
  DELETE: 8,
  /** Allows setting the znode's ACL. */
  ADMIN: 16,
  /** All five permissions. */
  ALL: 31,
} as const

/**
 * One identity of a client: a scheme and an id. Examples are `digest` with `user:hash`, `ip` with
 * an address, and `world` with `anyone`.
 */
export interface Identity {
  /**
   * How the identity is established: `world`, `digest`, `ip`, `sasl` or `x509`. In an ACL that you
   * pass to a write, `auth` stands for the identities that your session has proved.
   */
  readonly scheme: string
  /**
   * The identity within its scheme, such as `anyone`, `user:hash` or `10.0.0.0/8`. At most 256
   * UTF-16 code units in an ACL.
   */
  readonly id: string
}

/**
 * One entry of a znode's access control list (ACL): the permissions that one identity has.
 *
 * A list can have at most 128 entries and 8 KiB. A write rejects with `INVALID_ACL` if its list is
 * empty, has an unknown scheme or an invalid id, or uses `auth` although the session has proved no
 * identity.
 */
export interface Acl extends Identity {
  /** The granted permissions: {@link PERMS} bits, combined with `|`. */
  readonly perms: number
}

/**
 * The ACL that allows everything to everybody. A znode that is created without an ACL gets this
 * very object.
 */
export const OPEN_ACL: readonly Acl[] = Object.freeze([
  Object.freeze({ perms: PERMS.ALL, scheme: 'world', id: 'anyone' }),
])

/** The identities of a session before its first addAuth. */
export const NO_AUTH: readonly Identity[] = Object.freeze([])

/**
 * Marks a request that may exceed the quotas set by ZooKeeper's tools. It is a property of the
 * request, not an identity. But it is sent among the identities, so it needs no field of its own.
 * No access control list can name it.
 */
export const QUOTA_EXEMPT: Identity = Object.freeze({ scheme: 'quota', id: 'exempt' })
