/** Creates database ids, and checks that a database belongs to this replica. */
import { StorageError } from './storage-error.js'
import type { StorageIdentity } from './storage.js'

/** A random id of 128 bits, as hex. */
export function mintDatabaseId(random: () => number): string {
  return Array.from({ length: 4 }, () => random().toString(16).padStart(8, '0')).join('')
}

/**
 * @param isChanged True if the voters may have changed since the database was created. Then their
 *   ids may differ.
 * @param isNew True if the database has no log and no vote, and replaces no damaged one. It changes
 *   only the advice in the message.
 * @throws StorageError FOREIGN_REPLICA if the replica ids differ, or the voter ids differ and
 *   `isChanged` is false.
 */
export function checkIdentity(
  path: string,
  expected: StorageIdentity,
  found: StorageIdentity,
  isChanged: boolean,
  isNew: boolean = false,
): void {
  if (found.replicaId !== expected.replicaId) {
    throw new StorageError(
      'FOREIGN_REPLICA',
      `${path} belongs to another replica: expected id ${expected.replicaId}, found ${found.replicaId}`,
    )
  }
  if (isChanged) return
  const voters = expected.voterIds.join(', ')
  const foundVoters = found.voterIds.join(', ')
  if (foundVoters === voters) return
  const advice = isNew
    ? '. This database is empty. If the options are right, and `vivarium inspect` shows neither a log nor a snapshot on any member, move the directory aside, and start again'
    : ''
  throw new StorageError(
    'FOREIGN_REPLICA',
    `${path} belongs to another ensemble: expected voters ${voters}, found ${foundVoters} (use \`vivarium member\` to change the members of a running ensemble)${advice}`,
  )
}
