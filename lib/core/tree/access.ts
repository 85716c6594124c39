/**
 * Decides by access control lists and identities which operations are allowed. For a write,
 * prepare-operation.ts chooses the list to check; for a read, the session does. Before that, other
 * code has verified the identities.
 *
 * @see org.apache.zookeeper.server.ZooKeeperServer#checkACL
 * @see org.apache.zookeeper.server.PrepRequestProcessor#fixupACL
 */
import { ACL_BYTES_MAX, ACL_ENTRIES_MAX, IDENTITY_UNITS_MAX } from '../base/limits.js'
import { OPEN_ACL, PERMS } from '../protocol/acl.js'
import type { Acl, Identity } from '../protocol/acl.js'
import { isIpRange, isIpWithin } from './ip-address.js'

/** An identity of this scheme may do everything. */
const SUPER = 'super'
const WORLD = 'world'
const ANYONE = 'anyone'
/**
 * In the list of a request, this scheme stands for the identities of the requester. Stored lists
 * never contain it.
 */
const AUTH = 'auth'
const DIGEST = 'digest'
const SASL = 'sasl'
const IP = 'ip'
const X509 = 'x509'

/**
 * No id may begin with a byte order mark. Some text decoders remove the mark, so replicas could
 * read different ids.
 */
const BYTE_ORDER_MARK = '\ufeff'
const LONE_SURROGATE = /\p{Surrogate}/u
/**
 * The subject of a certificate begins with a keyword or an object identifier, as in `CN=client`.
 */
const SUBJECT = /^ *[a-z\d][\w.]* *=/i

/** Bytes that an ACL entry takes besides its scheme and id. */
const ENTRY_BYTES = 8

/**
 * True if `acl` grants one of `perms` to everybody or to an identity in `auth`. Always true for an
 * empty list, and for an identity of the scheme `super`.
 */
export function mayDo(
  acl: readonly Acl[],
  perms: number,
  auth: readonly Identity[] | undefined,
): boolean {
  if (acl === OPEN_ACL || acl.length === 0) return true
  if (auth?.some(({ scheme }) => scheme === SUPER) === true) return true
  return acl.some((entry) => (entry.perms & perms) !== 0 && isOneOf(entry, auth))
}

function isOneOf(entry: Acl, auth: readonly Identity[] | undefined): boolean {
  if (isEverybody(entry)) return true
  return auth?.some((identity) => isSame(entry, identity)) === true
}

function isSame(entry: Identity, identity: Identity): boolean {
  if (entry.scheme !== identity.scheme) return false
  if (entry.scheme === IP) return isIpWithin(identity.id, entry.id)
  // As in ZooKeeper (SASLAuthenticationProvider), the SASL user `super` matches every SASL entry.
  return entry.id === identity.id || (entry.scheme === SASL && identity.id === 'super')
}

/**
 * Makes the list to store from the list of a request: drops duplicates, replaces `auth` by the
 * requester's identities, and checks each id by its scheme.
 *
 * @returns {@link OPEN_ACL} itself for an equivalent list. `undefined` for an invalid list
 *   (INVALID_ACL): it is empty or over a limit, has an unknown scheme or an invalid id, or has
 *   `auth` although the requester has proved no identity.
 */
export function expandAcl(
  acl: readonly Acl[],
  auth: readonly Identity[] | undefined,
): readonly Acl[] | undefined {
  if (acl === OPEN_ACL) return OPEN_ACL
  if (acl.length > ACL_ENTRIES_MAX) return undefined
  const kept: Acl[] = []
  for (const entry of withoutDuplicates(acl)) {
    if (entry.scheme === AUTH) {
      const proved = provedOf(auth ?? [])
      if (proved.length === 0) return undefined
      for (const { scheme, id } of proved) kept.push({ perms: entry.perms, scheme, id })
    } else kept.push(entry)
  }
  if (!kept.every(isValid)) return undefined
  if (kept.length === 0 || kept.length > ACL_ENTRIES_MAX) return undefined
  if (bytesOfAcl(kept) > ACL_BYTES_MAX) return undefined
  return isOpen(kept) ? OPEN_ACL : kept
}

/**
 * Returns the list with its password hashes hidden, unless the identities in `auth` have the ADMIN
 * permission.
 */
export function maskAcl(
  acl: readonly Acl[],
  auth: readonly Identity[] | undefined,
): readonly Acl[] {
  return mayDo(acl, PERMS.ADMIN, auth) ? acl : acl.map(masked)
}

/** True if the list has exactly one entry, which allows everything to everybody. */
export function isOpen(acl: readonly Acl[]): boolean {
  if (acl === OPEN_ACL) return true
  const [only] = acl
  return only !== undefined && acl.length === 1 && only.perms === PERMS.ALL && isEverybody(only)
}

/** Upper bound for the bytes of a list in a txn. */
export function bytesOfAcl(acl: readonly Acl[]): number {
  let bytes = 0
  for (const { scheme, id } of acl) bytes += ENTRY_BYTES + bytesOf(scheme) + bytesOf(id)
  return bytes
}

function bytesOf(text: string): number {
  let bytes = text.length
  for (let index = 0; index < text.length; index++) if (text.charCodeAt(index) > 0x7f) bytes += 2
  return bytes
}

function withoutDuplicates(acl: readonly Acl[]): readonly Acl[] {
  if (acl.length < 2) return acl
  const seen = new Set<string>()
  return acl.filter(({ perms, scheme, id }) => {
    const key = JSON.stringify([perms, scheme, id])
    if (seen.has(key)) return false
    seen.add(key)
    return true
  })
}

/**
 * The identities that `auth` stands for: the logins of the client, and without any its certificate.
 * An IP address does not count. ZooKeeper adds the certificate to the logins. Here that would open
 * the znodes of existing programs to all users who share one certificate.
 */
function provedOf(auth: readonly Identity[]): Identity[] {
  const logins = auth.filter(({ scheme }) => scheme === DIGEST || scheme === SASL)
  return logins.length > 0 ? logins : auth.filter(({ scheme }) => scheme === X509)
}

function isEverybody({ scheme, id }: Identity): boolean {
  return scheme === WORLD && id === ANYONE
}

function isValid(entry: Acl): boolean {
  if (entry.id.length > IDENTITY_UNITS_MAX || LONE_SURROGATE.test(entry.id)) return false
  if (entry.id.startsWith(BYTE_ORDER_MARK)) return false
  // `perms` may be any int32, as in ZooKeeper. Bits that stand for no permission have no effect.
  if ((entry.perms | 0) !== entry.perms) return false
  switch (entry.scheme) {
    case WORLD:
      return entry.id === ANYONE
    case DIGEST:
      return isDigest(entry.id)
    case SASL:
      return isPrincipal(entry.id)
    case IP:
      return isIpRange(entry.id)
    case X509:
      return SUBJECT.test(entry.id)
    default:
      return false
  }
}

/** True if `id` has the form `user:hash`. As in Java's split, colons at the end do not count. */
function isDigest(id: string): boolean {
  const parts = id.replace(/:+$/, '').split(':')
  return parts.length === 2
}

/** A plain name, or `name/host@realm`. */
function isPrincipal(id: string): boolean {
  return !id.includes('@') || /^[^/@]*(\/[^/@]*)?@[^/@]*$/.test(id)
}

function masked(entry: Acl): Acl {
  if (entry.scheme !== DIGEST) return entry
  const [user = ''] = entry.id.split(':', 1)
  return { ...entry, id: `${user}:x` }
}
