/**
 * Decides whether a database file, its WAL and its witness belong together, before SQLite opens
 * them. SQLite replays any WAL over any database, even one that an earlier copy has left behind.
 *
 * Each condition here is one that no crash or power cut can produce. Read the argument in
 * docs/internals/mixed-files.md before you change one.
 */
import { hasWal } from './database-file.js'
import { readFirstPages } from './first-pages.js'
import type { FirstPages, Rows } from './first-pages.js'
import {
  contradictsWitness,
  isFirstOfOpening,
  isLaterInOpening,
  isWitnessed,
} from './generation.js'
import type { WalFinding } from './wal-check.js'

/** The end of each `mismatch`. */
export const MIXED = 'are from different moments'

export interface FileMatch {
  readonly wal: WalFinding
  /** The rows with which the database would open; `undefined` if they are damaged. */
  readonly rows: Rows | undefined
  /** The database file has all that the WAL has, and more. It must be opened without the WAL. */
  readonly isWalStale?: boolean
  /** The WAL does not change the position, so only a check of all pages shows that it fits. */
  readonly isWalUndated?: boolean
  /** Why the files must not be opened. */
  readonly mismatch?: string
}

/** This process must not have the database open, because it would lose its file locks. */
export function matchFiles(path: string): FileMatch {
  const pages = readFirstPages(path)
  const { wal, alone, replayed: rows } = pages
  if (wal.damage !== undefined || rows === undefined) return { wal, rows: undefined }
  // A power cut may tear a page of the database file, which the WAL then repairs.
  const isComparable = wal.frames > 0 && alone !== undefined
  if (isComparable && !(metaFits(alone, rows, pages) && positionFits(alone, rows, pages))) {
    return isWitnessed(path, alone.generation) && includes(alone, rows)
      ? { wal, rows: alone, isWalStale: true }
      : { wal, rows, mismatch: `it and its WAL ${MIXED}` }
  }
  // `lossOf` decides about a database that needs a WAL and has none.
  if ((rows.meta.clean || hasWal(path)) && contradictsWitness(path, rows.generation))
    return { wal, rows, mismatch: `it and its witness ${MIXED}` }
  return { wal, rows, isWalUndated: isComparable && alone.positionText === rows.positionText }
}

function metaFits({ meta, metaPage }: Rows, { meta: next }: Rows, pages: FirstPages): boolean {
  if (meta.meta.databaseId !== next.meta.databaseId) return false
  if (meta.incarnation !== next.incarnation) return meta.incarnation < next.incarnation
  return !meta.clean || (next.clean && pages.written.has(metaPage))
}

function positionFits(alone: Rows, replayed: Rows, { checkpointed }: FirstPages): boolean {
  const { generation } = replayed
  if (generation === 0 || alone.positionText === replayed.positionText) return true
  if (isFirstOfOpening(generation)) return !isLaterInOpening(alone.generation, generation)
  return alone.generation === generation - 1 || checkpointed.has(alone.positionPage)
}

/** True if the replay shows nothing that is newer than the database file. */
function includes(alone: Rows, replayed: Rows): boolean {
  const [own, other] = [alone.meta.meta, replayed.meta.meta]
  return (
    own.databaseId === other.databaseId &&
    own.acceptedEpoch >= other.acceptedEpoch &&
    own.currentEpoch >= other.currentEpoch &&
    alone.meta.incarnation >= replayed.meta.incarnation &&
    alone.position.last >= replayed.position.last &&
    !isLaterInOpening(replayed.generation, alone.generation)
  )
}
