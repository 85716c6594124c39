/** How long a persistent znode is kept. */

/**
 * `KEPT`: the znode exists until a client deletes it. `CONTAINER`: the leader deletes it some time
 * after its last child was deleted. A positive number is a time to live in ms: the leader deletes
 * the znode if it has no children and its data was not set for that time, by the leader's wall
 * clock.
 */
export type Retention = number

export const KEPT: Retention = 0
export const CONTAINER: Retention = -1

/** Longest time to live, ZooKeeper's: 40 bits of ms. */
export const TTL_MS_MAX: number = 2 ** 40 - 1

/**
 * Marks an *implicit parent*: a znode that a recipe has created only to hold its own znodes. The
 * leader deletes it like a container, unless its data or its ACL was ever set. It is encoded as a
 * TTL of 34 years. Use the three functions below to write and read it.
 */
export const IMPLICIT_PARENT: Retention = TTL_MS_MAX - 4095

/** Returns the options with which `create` makes an implicit parent. */
export function implicitParentOptions(): { readonly ttl: number } {
  return { ttl: IMPLICIT_PARENT }
}

/**
 * True if the znode was created with `implicitParentOptions`, so that its retention is not a real
 * time to live.
 */
export function isCreatedAsImplicitParent(retention: Retention | undefined): boolean {
  return retention === IMPLICIT_PARENT
}

/**
 * True if the znode was created as an implicit parent, and neither its data nor its ACL has been
 * set since. Such a write makes it an ordinary persistent znode. Only its stat shows that, because
 * the retention of a znode never changes.
 */
export function isStillImplicitParent(
  retention: Retention,
  stat: Readonly<Record<'version' | 'aversion' | 'czxid' | 'mzxid', number | bigint>>,
): boolean {
  if (!isCreatedAsImplicitParent(retention)) return false
  // The version alone would not do, because it is 0 again after 2³² − 1 writes.
  return stat.version === 0 && stat.mzxid === stat.czxid && stat.aversion === 0
}

export function isRetention(value: number): boolean {
  if (value === KEPT || value === CONTAINER) return true
  return Number.isSafeInteger(value) && value > 0 && value <= TTL_MS_MAX
}
