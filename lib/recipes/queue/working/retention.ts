/** Implements `keepDead` and `keepCompleted`: removes the oldest jobs beyond their bounds. */
import { INTERRUPTED, ignoring } from '../../../app/api/ignored-errors.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import { sleep } from '../../common/wait-for.js'
import type { KeepDead } from '../options/keep-options.js'
import type { OpenQueue } from '../stored/open-queue.js'
import { COMPLETED_MS_MIN, TRIM_LIMIT } from '../stored/result-eviction.js'
import type { Trim } from '../table/commands.js'
import { isExcess } from '../table/job-rules.js'

/** The intervals while the log has batches, and while the queue is idle. */
const CHECK_MS = 250
const IDLE_CHECK_MS = 1000

/** Runs until the signal is aborted or the session ends, and then rejects. */
export async function keepTrimming(
  session: Coordinator,
  queue: OpenQueue,
  state: 'dead' | 'completed',
  { count = Infinity, age = Infinity }: KeepDead,
  signal: AbortSignal,
): Promise<never> {
  for (;;) {
    await sleep(session, queue.copy.logBytes > 0 ? CHECK_MS : IDLE_CHECK_MS, signal)
    const bounds = [stored(age), stored(count), null] as const
    const trim: Trim = ['trim', state, TRIM_LIMIT, COMPLETED_MS_MIN, ...bounds]
    while (!signal.aborted && isDue(queue, trim)) {
      const what = 'remove old jobs'
      const removed = await queue.writes
        .send(trim)
        .catch(ignoring(what, 'QUOTA_EXCEEDED', INTERRUPTED))
      if (removed !== TRIM_LIMIT) break
    }
  }
}

function isDue({ table, copy }: OpenQueue, trim: Trim): boolean {
  const [oldest] = table?.[trim[1]] ?? []
  return oldest !== undefined && isExcess(table!, oldest, trim, copy.now())
}

function stored(bound: number): number | null {
  return bound === Infinity ? null : bound
}
