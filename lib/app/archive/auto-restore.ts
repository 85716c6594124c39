/**
 * Consults the archive before a replica starts in an empty directory. One machine restores the
 * newest backup. A listed member only learns whether the archive has data.
 */
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { throwIfAborted } from '../api/abort.js'
import { reasonOf } from '../../core/base/kind.js'
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'
import { RESCUED_BACKUP } from '../../core/replica/start-rule.js'
import { incompleteIn } from '../../shell/directory/ensemble-file.js'
import { rmSync } from '../../shell/platform/files.js'
import { SlotLock } from '../../shell/storage/slot-lock.js'
import { performance, setTimeout } from '../../shell/time/real-time.js'
import { warn } from '../api/warning.js'
import { restoreAs } from '../tools/restore.js'
import { toZooKeeperError } from '../tools/write-backup.js'
import { UNREACHABLE_MS_MAX } from './founder.js'
import type { Founder } from './founder.js'
import { Listing } from './listing.js'
import { exists } from '../../shell/platform/presence.js'

const POLL_MS = 500
const WARN_AFTER_MS = 3000

/**
 * Restores the newest backup if the directory has no data. A lock serializes processes that start
 * together, so the first one restores and the others find its data.
 *
 * @param download The path to which the founder downloads a backup.
 * @throws ZooKeeperError with the code of the founder's `fail` answer, if the archive cannot be
 *   used.
 */
export async function restoreIfEmpty(
  founder: Founder,
  { dir, download, size }: { dir: string; download: string; size: number },
  signal: AbortSignal | undefined,
): Promise<void> {
  const lock = new SlotLock(join(dir, 'archiving-restore.lock'))
  let isLocked = false
  let warnAt = performance.now() + WARN_AFTER_MS
  try {
    while (needsData(dir, download)) {
      throwIfAborted(signal)
      if (!isLocked && (isLocked = lock.tryAcquire())) continue
      const answer = isLocked ? await founder.answer(true) : undefined
      if (answer?.kind === 'empty') return
      if (answer?.kind === 'fail') throw new ZooKeeperError(answer.code, answer.reason)
      if (answer?.kind === 'restore') {
        const voterIds = Array.from({ length: size }, (_, index) => index + 1)
        await restoreAs(download, dir, answer, { voterIds, signal })
        rmSync(download, { force: true })
        return warn(answer.warning ?? `${dir} was empty, and now has the data of its archive`)
      }
      if (performance.now() >= warnAt) {
        warnAt = Infinity
        warn(
          `the replica in ${dir} waits for ${answer?.waitingFor ?? 'another process to restore'}`,
        )
      }
      await pause()
    }
  } catch (error) {
    throw toZooKeeperError(error)
  } finally {
    lock.release()
  }
}

/**
 * Returns the name of a file which shows that the service has had data; `undefined` if the archive
 * has none.
 *
 * @throws ZooKeeperError STORAGE if the archive stays unreachable.
 */
export async function traceIn(
  archive: { list(): Promise<readonly string[]> },
  signal: AbortSignal | undefined,
): Promise<string | undefined> {
  const endAt = performance.now() + UNREACHABLE_MS_MAX
  for (;;) {
    throwIfAborted(signal)
    try {
      const { names, files, newestBackup } = new Listing(await archive.list())
      return newestBackup?.name ?? names.find((name) => /\.backup$/i.test(name)) ?? files[0]?.name
    } catch (error) {
      const reason = `this member does not start empty, because it cannot use its archive: ${reasonOf(error)}`
      if (performance.now() >= endAt) throw new ZooKeeperError('STORAGE', reason)
    }
    await pause()
  }
}

function pause(): Promise<void> {
  return new Promise((resolve) => void setTimeout(resolve, POLL_MS))
}

/**
 * True if the directory has neither a database nor a rescued backup, or has an interrupted
 * automatic restore, which is recognized by its downloaded file. An operator's interrupted restore
 * must be repeated by hand. Only the files that start-rule.ts knows count as a database, because
 * the replica would start empty beside any other, such as `N.db.damaged`.
 */
export function needsData(dir: string, download: string): boolean {
  const hasData = readdirSync(dir).some(
    (name) => /^\d+\.db(-wal|\.witness)?$/.test(name) || RESCUED_BACKUP.test(name),
  )
  return incompleteIn(dir).length > 0 ? exists(download) : !hasData
}
