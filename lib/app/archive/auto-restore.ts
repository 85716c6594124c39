/**
 * The option `autoRestore`: fills the empty directory of one machine from its archive, before a
 * replica starts there.
 */
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { throwIfAborted } from '../api/abort.js'
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'
import { RESCUED_BACKUP } from '../../core/replica/start-rule.js'
import { incompleteIn } from '../../shell/directory/ensemble-file.js'
import { rmSync } from '../../shell/platform/files.js'
import { SlotLock } from '../../shell/storage/slot-lock.js'
import { performance, setTimeout } from '../../shell/time/real-time.js'
import { warn } from '../api/warning.js'
import { restoreAs } from '../tools/restore.js'
import { toZooKeeperError } from '../tools/write-backup.js'
import type { Founder } from './founder.js'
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
      await new Promise((resolve) => void setTimeout(resolve, POLL_MS))
    }
  } catch (error) {
    throw toZooKeeperError(error)
  } finally {
    lock.release()
  }
}

/**
 * True if the directory has neither a database nor a rescued backup, or has an interrupted
 * automatic restore, which is recognized by its downloaded file. An operator's interrupted restore
 * must be repeated by hand.
 */
function needsData(dir: string, download: string): boolean {
  const hasData = readdirSync(dir).some(
    (name) => /^\d+\.db/.test(name) || RESCUED_BACKUP.test(name),
  )
  return incompleteIn(dir).length > 0 ? exists(download) : !hasData
}
