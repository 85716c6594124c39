/**
 * The retention policy: chooses the files that an archive no longer needs. listing.ts explains
 * generations and claims.
 */
import { Listing } from './listing.js'
import type { ArchivedFile, Claim } from './listing.js'

const HOUR_MS = 3_600_000

/**
 * Each rule divides the backups into groups, and keeps the newest backup of that many groups.
 * Groups are counted and not measured by age, so a wrong clock or a long pause deletes nothing
 * more.
 */
const RETENTION_RULES: readonly (readonly [
  count: number,
  groupOf: (file: ArchivedFile) => unknown,
])[] = [
  [5, ({ generation, zxid }) => `${generation} ${zxid}`],
  [6, ({ time }) => Math.floor(time / HOUR_MS)],
  [7, ({ time }) => Math.floor(time / (24 * HOUR_MS))],
  [3, ({ generation }) => generation],
]

/**
 * Returns the backups that former owners have uploaded after this claim's takeover, oldest first.
 * The new owner lacks their last writes.
 */
export function lateBackups(
  listing: Listing,
  ownGeneration: number,
  { after }: Claim,
): ArchivedFile[] {
  const last = new Listing([after ?? '']).newestBackup
  if (last === undefined) return []
  return listing.files.filter(({ kind, generation, zxid }) => {
    const isNewer = generation === last.generation ? zxid > last.zxid : generation > last.generation
    return kind === 'backup' && generation < ownGeneration && isNewer
  })
}

/**
 * Returns the files to delete, each claim after the other files of its generation. Call this
 * function only after a backup of the owner's generation was read back.
 */
export function prunableFiles(listing: Listing, ownGeneration: number): ArchivedFile[] {
  const files = listing.files.filter(({ generation }) => generation <= ownGeneration)
  const backups = files.filter(({ kind }) => kind === 'backup')
  const kept = RETENTION_RULES.flatMap(([count, groupOf]) =>
    [...new Map(backups.map((file) => [groupOf(file), file])).values()].slice(-count),
  )
  return files.filter((file) => {
    if (file.kind === 'backup') return !kept.includes(file)
    if (file.generation === ownGeneration) return false
    return file.kind !== 'claim' || !kept.some(({ generation }) => generation === file.generation)
  })
}
