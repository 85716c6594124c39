/**
 * Tells whether the voters' databases in a directory belong to this replica's ensemble, or to one
 * that has started there after a deletion. A database that another process has open cannot be read,
 * so it is recognized by its file.
 *
 * It belongs to this ensemble if it is the file that was there before the deletion, or if the
 * process that has put it back has recorded the new file and the cluster id in `N.db.rescued`.
 */
import { join } from 'node:path'
import { readText, renameSync } from '../platform/files.js'
import { fileIdentityOf, isAt } from '../storage/file-identity.js'
import type { FileIdentity } from '../storage/file-identity.js'
import { UNREADABLE, isOneOf } from '../logging/ignored-errors.js'
import { writeJson } from './ensemble-file.js'

interface RescueRecord {
  readonly clusterId: string
  readonly database: FileIdentity | undefined
}

/**
 * `own`: at least one database belongs to this ensemble. `unknown`: there are databases, but none
 * is known to belong to it.
 */
export type VoterDatabasesFinding = 'own' | 'unknown' | 'none'

export class VoterDatabases {
  #known = new Map<number, FileIdentity>()

  /** False until a database of a voter has been seen. */
  get hasSeenAny(): boolean {
    return this.#known.size > 0
  }

  /** Records the present databases of these voters as those of this ensemble. */
  remember(dir: string, ids: readonly number[]): void {
    const found = ids.flatMap((id) => {
      const identity = fileIdentityOf(join(dir, `${id}.db`))
      return identity === undefined ? [] : [[id, identity] as const]
    })
    // The files may have been deleted since the last check. The old entries are kept then, so that
    // the next check notices the loss.
    if (found.length > 0) this.#known = new Map(found)
  }

  find(dir: string, ids: readonly number[], clusterId: string): VoterDatabasesFinding {
    let finding: VoterDatabasesFinding = 'none'
    for (const id of ids) {
      const path = join(dir, `${id}.db`)
      if (isAt(path, this.#known.get(id))) return 'own'
      if (fileIdentityOf(path) === undefined) continue
      const record = readRecord(path)
      if (record?.clusterId === clusterId && isAt(path, record.database)) return 'own'
      finding = 'unknown'
    }
    return finding
  }
}

/** Records that the file `copy` is about to become the database at `path`. */
export function recordRescue(path: string, copy: string, clusterId: string): void {
  const record: RescueRecord = { clusterId, database: fileIdentityOf(copy) }
  writeJson(`${path}.rescued`, record, renameSync)
}

function readRecord(path: string): RescueRecord | undefined {
  try {
    return JSON.parse(readText(`${path}.rescued`)) as RescueRecord
  } catch (error) {
    // Without a readable record, the database is unknown.
    if (isOneOf(error, UNREADABLE, 'SyntaxError')) return undefined
    throw error
  }
}
