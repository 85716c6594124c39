/** Summarizes a stopped database for the start rule, without a lock and without a write. */
import { Log } from '../logging/log.js'
import type { DatabaseSummary } from '../../core/replica/start-rule.js'
import { isOneOf } from '../logging/ignored-errors.js'
import { hasWal, inspectHeader } from './database-file.js'
import { matchFiles } from './file-match.js'
import { isWitnessed } from './generation.js'
import { storageErrorOf } from './storage-error.js'

const log = new Log('slots')

/**
 * Returns `undefined` if the database is damaged, replaces a damaged one, or cannot be read. Its
 * opening reports why. This process must not have it open, because it would lose its file locks.
 *
 * @throws StorageError if this process lacks descriptors or memory, which says nothing of the file.
 */
export function summaryOf(path: string): DatabaseSummary | undefined {
  try {
    if (inspectHeader(path) === 'damaged') return undefined
    const { rows, mismatch } = matchFiles(path)
    if (rows === undefined) return undefined
    const { meta: row, position } = rows
    const { last, decided, generation } = position
    const isComplete = row.clean || hasWal(path) || isWitnessed(path, generation)
    if (!isComplete || (last === 0 && row.damage !== undefined)) return undefined
    const { clusterId, voter: hasVote } = row.meta
    return { clusterId, hasVote, voterIds: row.voterIds, last, decided, mismatch }
  } catch (error) {
    if (isOneOf(error, 'EMFILE', 'ENFILE', 'ENOMEM')) throw storageErrorOf(path, error)
    log.failure(error, '%s cannot be summarized', path)
    return undefined
  }
}
