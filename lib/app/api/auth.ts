/**
 * The schemes by which a client proves an identity, as in ZooKeeper.
 *
 * Passwords are hashed here and not kept. The hash is ZooKeeper's: an unsalted SHA-1. It separates
 * users, but does not protect against attackers who can read the ACLs.
 *
 * @see org.apache.zookeeper.server.auth.DigestAuthenticationProvider
 */
import type * as Crypto from 'node:crypto'
import { createRequire } from 'node:module'
import { TextDecoder } from 'node:util'
import { isBytes } from '../../core/base/kind.js'
import { IDENTITIES_MAX, IDENTITY_UNITS_MAX } from '../../core/base/limits.js'
import type { Identity } from '../../core/protocol/acl.js'
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'
import { badArguments, describe } from './arguments.js'
import { warnOnce } from './warning.js'
import { ignore } from './ignored-errors.js'

const COLON = 0x3a
const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })

/** The identity of a superuser, who may do everything. */
export const SUPERUSER: Identity = Object.freeze({ scheme: 'super', id: '' })

/**
 * Returns the identity of a user with that password as it appears in ACLs:
 * `user:base64(sha1(user:password))`.
 *
 * @throws TypeError (`BAD_ARGUMENTS`) if the name contains a colon, because a colon separates the
 *   name from the hash.
 */
export function digestIdentity(user: string, password: string): Identity {
  if (typeof user !== 'string' || user.includes(':')) {
    throw badArguments('the user name of a digest ACL must be a string without a colon')
  }
  if (typeof password !== 'string')
    throw badArguments('the password of a digest ACL must be a string')
  return identityOf(user, Buffer.from(`${user}:${password}`))
}

/**
 * Returns the identities that `auth` proves. For `digest`, `auth` is `user:password`.
 *
 * @param superDigest `user:hash` of the superuser, like ZooKeeper's property of that name. A client
 *   that proves this identity is also the superuser.
 * @returns `undefined` if nothing is proved (AUTH_FAILED). Clients cannot claim `world` and `ip`,
 *   and other schemes do not exist.
 */
export function authenticate(
  scheme: string,
  auth: Uint8Array,
  superDigest: string | undefined,
): readonly Identity[] | undefined {
  if (scheme !== 'digest') return undefined
  const colon = auth.indexOf(COLON)
  // If `auth` has no colon, the whole text is both the user name and the password, as in ZooKeeper.
  const user = textOf(colon < 0 ? auth : auth.subarray(0, colon))
  // An ACL id cannot begin with a byte order mark, so no user has such a name.
  if (user === undefined || user.startsWith('\ufeff')) return undefined
  const identity = identityOf(user, auth)
  if (identity.id.length > IDENTITY_UNITS_MAX) return undefined
  return identity.id === superDigest ? [SUPERUSER, identity] : [identity]
}

/** Adds the proved identity to the session's identities, unless it is there already. */
export function withIdentity(
  identities: readonly Identity[],
  scheme: unknown,
  auth: unknown,
  superDigest: string | undefined,
): readonly Identity[] {
  if (typeof scheme !== 'string')
    throw badArguments(`the scheme for addAuth must be a string, not ${describe(scheme)}`)
  const proof = typeof auth === 'string' ? Buffer.from(auth) : auth
  // The error does not describe the value, because it contains a password.
  if (!isBytes(proof)) throw badArguments('the credentials for addAuth must be a string or bytes')
  // Without a colon, ZooKeeper uses the text as the user's name and as the password. Here a missing
  // colon is an error, because the application has probably forgotten the name.
  const isNamed = scheme !== 'digest' || proof.includes(COLON)
  const proved = isNamed ? authenticate(scheme, proof, superDigest) : undefined
  if (proved === undefined) {
    throw new ZooKeeperError(
      'AUTH_FAILED',
      `addAuth does not accept these credentials with scheme ${describe(scheme)}; use scheme 'digest' with 'user:password'`,
    )
  }
  if (/^digest:.*:/is.test(textOf(proof) ?? '')) {
    warnOnce(
      "these credentials prove a user named 'digest': auth, VIVARIUM_AUTH and addAuth take 'user:password'. Only the command's --auth begins with the scheme",
    )
  }
  const added = proved.filter(({ scheme: own, id }) => {
    return !identities.some((known) => known.scheme === own && known.id === id)
  })
  if (identities.length + added.length <= IDENTITIES_MAX) return [...identities, ...added]
  throw new ZooKeeperError(
    'OVERLOADED',
    `addAuth would exceed the limit of ${IDENTITIES_MAX} identities per session`,
  )
}

/** Removes the hash of the password from a digest identity, as ZooKeeper's whoAmI does. */
export function shownIdentity({ scheme, id }: Identity): Identity {
  return { scheme, id: scheme === 'digest' ? id.slice(0, id.indexOf(':')) : id }
}

function identityOf(user: string, proof: Uint8Array): Identity {
  // Loaded lazily, because `node:crypto` takes 5 ms and 2 MB, and most clients have no credentials.
  const { createHash } = createRequire('/any.js')('node:crypto') as typeof Crypto
  const hash = createHash('sha1').update(proof).digest('base64')
  return Object.freeze({ scheme: 'digest', id: `${user}:${hash}` })
}

function textOf(bytes: Uint8Array): string | undefined {
  try {
    return decoder.decode(bytes)
  } catch (error) {
    ignore(error, 'decode a credential', 'ERR_ENCODING_INVALID_ENCODED_DATA')
    return undefined
  }
}
