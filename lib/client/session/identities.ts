/** The credentials of a client. Unlike a replica, a client keeps passwords, because each new connection needs them. */
import { isBytes } from '../../core/base/kind.js'
import type { Identity } from '../../core/protocol/acl.js'
import { badArguments, describe } from '../../app/api/arguments.js'
import { withProof } from '../../app/api/auth.js'
import type { Credential } from '../link/credentials.js'

/**
 * Checks and copies a credential. Only a server can judge a scheme other than `digest`.
 *
 * @throws ZooKeeperError `AUTH_FAILED` if a digest is not `user:password`.
 */
export function checkCredential(scheme: unknown, auth: unknown): Credential {
  if (typeof scheme !== 'string')
    throw badArguments(`the scheme of a credential must be a string, not ${describe(scheme)}`)
  if (typeof auth !== 'string' && !isBytes(auth))
    throw badArguments('the proof of a credential must be a string or bytes')
  const credential = { scheme, auth: Buffer.from(auth) }
  withCredential([], credential)
  return credential
}

/** Adds the identity that the credential proves, if the client can know it. */
export function withCredential(
  identities: readonly Identity[],
  { scheme, auth }: Credential,
): readonly Identity[] {
  return scheme === 'digest' ? withProof(identities, scheme, auth, undefined) : identities
}
