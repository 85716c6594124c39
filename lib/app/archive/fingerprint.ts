/** The file by which an archive shows the secret of its owner, so that a founder notices the archive of another environment. */
import { createHash } from 'node:crypto'
import { tidyText } from '../api/typed-text.js'
import type { Surroundings } from './surroundings.js'

const FINGERPRINT = /^fingerprint-([\da-f]{4}|none)$/
const NONE = 'fingerprint-none'

/** A name has only 16 bits of the hash, so that nobody can find a secret by trying passwords against it. */
export function fingerprintsOf(
  secret: Uint8Array | undefined,
  others: readonly Uint8Array[] = [],
): Surroundings['fingerprints'] {
  const nameOf = (bytes: Uint8Array): string => {
    const hash = createHash('sha256').update('vivarium archive\n').update(tidyText(bytes))
    return `fingerprint-${hash.digest('hex').slice(0, 4)}`
  }
  return secret === undefined ? [NONE] : [nameOf(secret), ...others.map(nameOf)]
}

/** For the owner: makes its own fingerprint the only one. */
export async function leaveFingerprint(
  { files, fingerprints: [own] }: Surroundings,
  names: readonly string[],
): Promise<void> {
  if (!names.includes(own)) await files.create(own, '')
  for (const name of names) if (name !== own && FINGERPRINT.test(name)) await files.delete(name)
}

/** False if the archive has no fingerprint, as when release 0.4.0 has written it. */
export function hasOtherSecret({ fingerprints }: Surroundings, names: readonly string[]): boolean {
  const found = names.filter((name) => FINGERPRINT.test(name) && name !== NONE)
  return found.length > 0 && !found.some((name) => fingerprints.includes(name))
}
