/**
 * The *fingerprint* is an empty file in the archive whose name has a short hash of the owner's
 * secret. An instance that restores compares it with its own secret, to notice that the archive may
 * belong to another environment.
 */
import { createHash } from 'node:crypto'
import { trimLines } from '../api/user-text.js'
import type { ArchiveEnv } from './archive-env.js'

const FINGERPRINT = /^fingerprint-([\da-f]{4}|none)$/
const NONE = 'fingerprint-none'

/**
 * Returns the file names for the secrets. A name has only 16 bits of the hash, so that nobody can
 * find a secret by trying passwords against it.
 */
export function fingerprintsOf(
  secret: Uint8Array | undefined,
  others: readonly Uint8Array[] = [],
): ArchiveEnv['fingerprints'] {
  const nameOf = (bytes: Uint8Array): string => {
    // The stored name is that of the trimmed text, even if the secret is not UTF-8.
    const text = trimLines(Buffer.from(bytes).toString())
    const hash = createHash('sha256').update('vivarium archive\n').update(text)
    return `fingerprint-${hash.digest('hex').slice(0, 4)}`
  }
  return secret === undefined ? [NONE] : [nameOf(secret), ...others.map(nameOf)]
}

/**
 * Writes this member's fingerprint, and deletes all others. Only the archive's owner may call this
 * function.
 */
export async function writeFingerprint(
  { files, fingerprints: [own] }: ArchiveEnv,
  names: readonly string[],
): Promise<void> {
  if (!names.includes(own)) await files.create(own, '')
  for (const name of names) if (name !== own && FINGERPRINT.test(name)) await files.delete(name)
}

/**
 * True if the archive has a fingerprint of a secret that this member lacks. False if it has none.
 */
export function hasOtherSecret({ fingerprints }: ArchiveEnv, names: readonly string[]): boolean {
  const found = names.filter((name) => FINGERPRINT.test(name) && name !== NONE)
  return found.length > 0 && !found.some((name) => fingerprints.includes(name))
}
