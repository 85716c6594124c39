/** Brings a running replica up to date with its leader, before a tool copies its state. */
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'
import type { Zxid } from '../../core/protocol/zxid.js'
import { performance, setTimeout } from '../../shell/time/real-time.js'
import { throwIfAborted } from '../api/abort.js'
import { REPORT_AFTER_MS, TIMEOUT_MS_DEFAULT } from './query-client.js'
import type { Patience, QueryClient } from './query-client.js'

const POLL_MS = 20

/**
 * Resolves when the replica's state has every write that the ensemble acknowledged before the call.
 *
 * @throws ZooKeeperError CONNECTION_LOSS if the replica has no leader, or does not answer.
 */
export async function syncReplica(
  client: QueryClient,
  { timeout = TIMEOUT_MS_DEFAULT, onWait }: Patience = {},
  signal?: AbortSignal,
): Promise<void> {
  const since = performance.now()
  let isReported = false
  for (;;) {
    const [sync, answer] = await Promise.all([
      client.ask({ ask: 'sync' }),
      client.ask({ ask: 'status' }),
    ])
    const goal: Zxid | null = 'synced' in sync ? sync.synced : null
    const status = 'status' in answer ? answer.status : undefined
    if (goal !== null && (status?.state?.zxid ?? -1) >= goal) return
    const waitedMs = performance.now() - since
    if (waitedMs > timeout) {
      const reason = status?.waitingFor === undefined ? '' : ` (${status.waitingFor})`
      const message = `replica ${client.id} could not sync with a leader within ${timeout} ms${reason}, so it may lack acknowledged writes. Use a member that has a leader. To copy what this one has on disk, stop it first`
      throw new ZooKeeperError('CONNECTION_LOSS', message)
    }
    if (!isReported && waitedMs > REPORT_AFTER_MS) {
      isReported = true
      onWait?.(`replica ${client.id} to sync with a leader`)
    }
    await new Promise((resolve) => setTimeout(resolve, POLL_MS))
    throwIfAborted(signal)
  }
}
