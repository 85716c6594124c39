/**
 * The file `restored.json` records the epoch with which a restored or recovered ensemble has
 * started in a directory. The automatic restore from an archive has no operator who could name a
 * fencing token, so it looks for such files nearby to detect an archive that was rolled back.
 *
 * Ensembles that descend from the same data are a *family*: their cluster ids have the same last
 * digits.
 */
import { createHash, randomBytes } from 'node:crypto'
import { closeSync, readdirSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { Epoch, Zxid } from '../../core/protocol/zxid.js'
import { RESTORE_RECORD } from '../../shell/directory/settings-files.js'
import { openNewFile } from '../../shell/storage/file-access.js'
import { readText, rmSync } from '../../shell/platform/files.js'
import { unreadable } from '../../shell/platform/presence.js'
import { HOST_FAULTS, ignore, isOneOf } from '../api/ignored-errors.js'

const RECORD_BYTES_MAX = 1000
const ID_DIGITS = 32
const FAMILY_DIGITS = 8

/** Returns a new cluster id in the family of `clusterId`. */
export function successorIdOf(clusterId: string): string {
  return randomBytes((ID_DIGITS - FAMILY_DIGITS) / 2).toString('hex') + familyOf(clusterId)
}

/** The state from which a restore has begun. */
export interface Source {
  readonly clusterId: string
  readonly zxid: Zxid
}

export function recordRestore(dir: string, clusterId: string, epoch: Epoch, source?: Source): void {
  const path = join(dir, RESTORE_RECORD)
  rmSync(path, { force: true })
  const file = openNewFile(path)
  try {
    writeFileSync(file, `${JSON.stringify({ clusterId, epoch, source })}\n`, { flush: true })
  } finally {
    closeSync(file)
  }
}

/**
 * Returns the state from which the ensemble `clusterId` was restored into `dir`, if the record has
 * it.
 */
export function recordedSource(dir: string, clusterId: string): Source | undefined {
  try {
    const record = JSON.parse(readText(join(dir, RESTORE_RECORD))) as Record<string, unknown>
    return record['clusterId'] === clusterId ? (record['source'] as Source | undefined) : undefined
  } catch (error) {
    if (isOneOf(error, HOST_FAULTS)) throw error
    ignore(error, 'read the record of a restore', 'ENOENT')
    return undefined
  }
}

/**
 * Returns the greatest recorded epoch of the family in `dir`, and in the directories in it and
 * beside it; else 0.
 */
export function recordedEpochNear(dir: string, clusterId: string): Epoch {
  const family = familyOf(clusterId)
  let greatest = 0
  for (const candidate of [dir, ...entriesOf(dir), ...entriesOf(dirname(dir))])
    greatest = Math.max(greatest, epochIn(join(candidate, RESTORE_RECORD), family))
  return greatest
}

export function familyOf(clusterId: string): string {
  // A backup that was converted from other files may have any text as its cluster id.
  const isOwn = clusterId.length === ID_DIGITS && /^[\da-f]+$/.test(clusterId)
  const digits = isOwn ? clusterId : createHash('sha256').update(clusterId).digest('hex')
  return digits.slice(-FAMILY_DIGITS)
}

function entriesOf(dir: string): string[] {
  try {
    return readdirSync(dir).map((name) => join(dir, name))
  } catch (error) {
    if (isOneOf(error, HOST_FAULTS)) throw unreadable(dir, error)
    // This user may not list the directory.
    ignore(error, 'list a directory nearby', 'EACCES', 'EPERM', 'ENOENT')
    return []
  }
}

function epochIn(path: string, family: string): Epoch {
  try {
    const found = statSync(path, { throwIfNoEntry: false })
    if (found?.isFile() !== true || found.size > RECORD_BYTES_MAX) return 0
    const { clusterId, epoch } = JSON.parse(readText(path)) as Record<string, unknown>
    const isRelated = typeof clusterId === 'string' && familyOf(clusterId) === family
    return isRelated && Number.isSafeInteger(epoch) ? Number(epoch) : 0
  } catch (error) {
    if (isOneOf(error, HOST_FAULTS)) throw unreadable(path, error)
    // The file belongs to another program or user.
    ignore(
      error,
      'read the record of a restore nearby',
      'EACCES',
      'EPERM',
      'ENOTDIR',
      'SyntaxError',
    )
    return 0
  }
}
