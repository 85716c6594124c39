/** The controller: one elected broker that chooses the leader of each partition. */
import { op, ZooKeeperError } from 'vivarium'
import type { Session } from 'vivarium'
import { LeaderElection } from 'vivarium/recipes'
import type { GroupMembership, Leadership } from 'vivarium/recipes'
import { ELECTION, EPOCH, PARTITIONS, ROOT, pathOf, stateOf } from './metadata.js'
import type { PartitionState } from './metadata.js'

export interface Candidate {
  readonly zk: Session
  readonly name: string
  readonly group: GroupMembership
  /** Called between a decision and its write, where a pause does the most harm. */
  readonly beforeWrite: () => void
  /** Called when a write was refused because a newer controller exists. */
  readonly onFenced: (epoch: number) => void
}

/** Stands for election again and again, and is the controller whenever it wins. */
export async function runController(candidate: Candidate): Promise<never> {
  const election = new LeaderElection(candidate.zk, ELECTION)
  for (;;) {
    await using leadership = await election.campaign({ data: candidate.name })
    try {
      await control(candidate, leadership)
    } catch (error) {
      if (!leadership.signal.aborted) throw error
    }
  }
}

async function control(candidate: Candidate, { session, signal }: Leadership): Promise<void> {
  // This write fences off all former controllers. `session` refuses it if the election is long
  // past.
  const { version: epoch } = await session.setData(EPOCH, candidate.name)
  const changes = candidate.zk.watch(ROOT, { recursive: true, signal })
  try {
    do {
      for (const partition of PARTITIONS) {
        if ((await repair(candidate, epoch, partition)) === 'fenced')
          return candidate.onFenced(epoch)
      }
    } while ((await changes.next()).done !== true)
  } finally {
    await changes.return?.()
  }
}

async function repair(
  { zk, group, beforeWrite }: Candidate,
  epoch: number,
  partition: number,
): Promise<'fenced' | 'done'> {
  const [state, version] = stateOf(zk, partition)
  const next = JSON.stringify(decide(state, new Set(group.members.keys())))
  if (next === JSON.stringify(state)) return 'done'
  beforeWrite()
  try {
    // No check of a clock can exclude a pause right here. The check of the epoch is part of the
    // txn, so it needs none.
    await zk.multi([op.check(EPOCH, epoch), op.setData(pathOf(partition), next, version)])
  } catch (error) {
    if (!(error instanceof ZooKeeperError) || error.code !== 'BAD_VERSION') throw error
    if (error.index === 0) return 'fenced'
    // The partition's leader has changed the list meanwhile. That change brings another round.
  }
  return 'done'
}

/**
 * Only an in-sync replica may lead. If none lives, the list stays, and the partition waits for one
 * of them.
 */
function decide(state: PartitionState, living: ReadonlySet<string>): PartitionState {
  const able = state.replicas.filter((name) => state.inSync.includes(name) && living.has(name))
  const leader = able[0] ?? null
  return {
    replicas: state.replicas,
    inSync: leader === null ? state.inSync : able,
    leader,
    leaderEpoch: state.leaderEpoch + (leader === state.leader ? 0 : 1),
  }
}
