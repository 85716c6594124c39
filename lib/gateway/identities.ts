/** The identities that a client has proved on its connection. */
import { IDENTITIES_MAX } from '../core/base/limits.js'
import { QUOTA_EXEMPT } from '../core/protocol/acl.js'
import type { Identity } from '../core/protocol/acl.js'
import { authenticate, shownIdentity } from '../app/api/auth.js'

export function shown(identities: readonly Identity[]): { scheme: string; user: string }[] {
  return identities
    .filter((identity) => identity !== QUOTA_EXEMPT)
    .map(shownIdentity)
    .map(({ scheme, id }) => ({ scheme, user: id }))
}

/**
 * Returns `known` plus the identities that an `auth` request proves; `undefined` if authentication fails or there would
 * be too many identities.
 *
 * @param superDigest  `user:hash` of the superuser, who may do everything.
 */
export function proveMore(
  known: readonly Identity[],
  scheme: string,
  auth: Uint8Array | undefined,
  superDigest: string | undefined,
): readonly Identity[] | undefined {
  // As in ZooKeeper, these schemes need no proof, because the address and the certificate of the client are known.
  if (scheme === 'ip') return known
  if (scheme === 'x509') return known.some((each) => each.scheme === scheme) ? known : undefined
  const proved = auth === undefined ? undefined : authenticate(scheme, auth, superDigest)
  return proved && withMore(known, proved)
}

/** @returns `undefined` if there would be too many identities. */
export function withMore(
  known: readonly Identity[],
  proved: readonly Identity[],
): readonly Identity[] | undefined {
  const more = [...known, ...proved.filter((identity) => !isKnown(known, identity))]
  return more.length > IDENTITIES_MAX ? undefined : more
}

function isKnown(known: readonly Identity[], { scheme, id }: Identity): boolean {
  return known.some((other) => other.scheme === scheme && other.id === id)
}
