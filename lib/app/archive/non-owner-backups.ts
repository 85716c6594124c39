/**
 * Saves the backups of a history (sequence of committed txns) that does not own the archive and may
 * not take it over, such as a restore drill. These backups have names of their own, so the owner
 * never prunes them, and empty instances never restore them. They sort before all other backups.
 * ownership.ts decides who owns the archive.
 */
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'
import type { Zxid } from '../../core/protocol/zxid.js'
import { nameOf } from './listing.js'
import type { ArchiveFiles } from './listing.js'

const BACKUPS_MAX = 3

/** The error that says that another history remains the owner of the archive. */
export class TakeoverRefusal extends ZooKeeperError {
  /**
   * The suffix of the names under which this history saves instead; `undefined` if its data is
   * unrelated to the archive's.
   */
  readonly suffix: `other-${string}.backup` | undefined

  /** @param history Letters and digits that tell this history from others. */
  constructor(reason: string, history?: string) {
    const suffix = history === undefined ? undefined : (`other-${history}.backup` as const)
    const instead =
      suffix &&
      `. Until then, its backups are named *.${suffix}, and are never restored automatically`
    super('FOREIGN_CLUSTER', reason + (instead ?? ''))
    this.suffix = suffix
  }
}

/**
 * Uploads the backup unless one with its zxid exists, and then deletes the older ones of the same
 * history.
 */
export async function saveAsNonOwner(
  files: ArchiveFiles,
  suffix: `other-${string}.backup`,
  backup: { readonly zxid: Zxid; upload(name: string): Promise<void> },
  time: number,
): Promise<void> {
  const own = (await files.list()).filter((name) => name.endsWith(`.${suffix}`)).sort()
  if (own.some((name) => Number(name.split('-')[1]) === backup.zxid)) return
  await backup.upload(nameOf(0, backup.zxid, time, suffix))
  for (const name of own.slice(0, 1 - BACKUPS_MAX)) await files.delete(name)
}
