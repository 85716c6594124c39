/**
 * Resets the sequence numbers of a wait queue (the sequential children of a lock's or an election's
 * znode) on Apache ZooKeeper, where they end at 2³¹ − 1. The counter belongs to the parent znode.
 * So one multi deletes that znode while it has no children, and creates it again with the same data
 * and ACL.
 */
import { codeOf } from '../../core/base/kind.js'
import { joinPath } from '../../core/protocol/path.js'
import { ZOOKEEPER_SEQUENCE_HIGH, nextNumberOf } from '../../core/protocol/sequence.js'
import { op } from '../../app/api/op.js'
import { warnOnce } from '../../app/api/warning.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { maskedAclError } from './inherited-acl.js'
import { sequenceExhausted } from './contenders.js'
import { fetchChildren, fetchStat } from './reads.js'
import { sleep } from './wait-for.js'

/**
 * The outcome of a reset. `occupied`: contenders must leave first. `impossible`: a persistent child
 * or an ACL prevents it.
 */
export type ResetOutcome = 'done' | 'occupied' | 'impossible'

const PAUSE_MS_MIN = 10
const PAUSE_MS_MAX = 1000
const WARNING_MS = 10_000
const CHILDREN_MAX = 8

/**
 * Makes one attempt. Resolves with `done` also if another process has reset the numbers, or the
 * znode is gone.
 */
export async function resetSequence(session: Coordinator, path: string): Promise<ResetOutcome> {
  const { patient } = session
  try {
    const [{ data, stat }, { acl }] = await Promise.all([
      patient.getData(path),
      patient.getACL(path),
    ])
    if (nextNumberOf(stat) < ZOOKEEPER_SEQUENCE_HIGH) return 'done'
    if (maskedAclError(path, acl) !== undefined || path === '/') return 'impossible'
    if (stat.numChildren > 0) return (await mayEmpty(session, path)) ? 'occupied' : 'impossible'
    // A client cannot see whether the znode is a container. So the new one is persistent, which
    // loses nothing.
    await patient.multi([op.delete(path, stat.version), op.create(path, data, { acl })])
    return 'done'
  } catch (error) {
    const code = codeOf(error)
    if (code === 'NO_NODE') return 'done'
    if (code === 'NO_AUTH') return 'impossible'
    if (code === 'NOT_EMPTY' || code === 'BAD_VERSION' || code === 'OUTCOME_UNKNOWN')
      return 'occupied'
    throw error
  }
}

/**
 * Retries with backoff until the contenders have left and the numbers are reset. Creates no
 * contender meanwhile, so that the wait queue can become empty.
 *
 * @throws ZooKeeperError `OVERLOADED` if a reset is impossible.
 */
export async function awaitSequenceReset(
  session: Coordinator,
  path: string,
  signal: AbortSignal | undefined,
): Promise<void> {
  const warnAt = session.clock.mono() + WARNING_MS
  for (let pauseMs = PAUSE_MS_MIN; ; pauseMs = Math.min(2 * pauseMs, PAUSE_MS_MAX)) {
    const outcome = await resetSequence(session, path)
    if (outcome === 'done') return
    if (outcome === 'impossible') throw sequenceExhausted(path)
    if (session.clock.mono() >= warnAt) {
      warnOnce(
        `the server has no more sequence numbers for ${path}, so new calls wait until all its present holders have released it`,
      )
    }
    await sleep(session, pauseMs, signal)
  }
}

/** False if a sample of the children has a persistent znode, which would never leave. */
async function mayEmpty(session: Coordinator, path: string): Promise<boolean> {
  // The contenders become fewer, so a persistent child is soon in the sample.
  const names = (await fetchChildren(session, path)).slice(0, CHILDREN_MAX)
  const stats = await Promise.all(names.map((name) => fetchStat(session, joinPath(path, name))))
  return stats.every((stat) => stat?.ephemeralOwner !== 0)
}
