/**
 * What the brokers agree on. Only this is in znodes; the messages are in the brokers' own files.
 *
 *   /broker/members/<name>    ephemeral: a living broker and its port
 *   /broker/controller/…      the election of the controller
 *   /broker/epoch             its version is the epoch of the newest controller
 *   /broker/partitions/<n>    a `PartitionState`, which changes only by version
 */
import type { Session } from 'vivarium'
import type { GroupMembership } from 'vivarium/recipes'

export const ROOT = '/broker'
export const MEMBERS: string = `${ROOT}/members`
export const ELECTION: string = `${ROOT}/controller`
export const EPOCH: string = `${ROOT}/epoch`
export const PARTITIONS: readonly number[] = [0, 1, 2]

export interface PartitionState {
  /** The brokers that keep the partition. The first one that can lead does. */
  readonly replicas: readonly string[]
  /** The in-sync replicas: each has every acknowledged message. Never empty. */
  readonly inSync: readonly string[]
  /** `null` while no in-sync replica lives. */
  readonly leader: string | null
  /** Grows with each change of the leader. */
  readonly leaderEpoch: number
}

export function pathOf(partition: number): string {
  return `${ROOT}/partitions/${partition}`
}

/** Reads this process's memory, so it may be asked for every message. */
export function stateOf(zk: Session, partition: number): [PartitionState, version: number] {
  const { data, stat } = zk.getDataSync(pathOf(partition), { encoding: 'json' })
  return [data as PartitionState, stat.version]
}

export function portOf(group: GroupMembership, broker: string | null): number {
  const member = group.members.get(broker ?? '')
  if (member === undefined) throw new Error(`broker ${broker} is not a member`)
  return (member.metadata as { port: number }).port
}

/** Creates the znodes. Each broker is the first replica of some partitions. */
export async function createTopic(zk: Session, brokers: readonly string[]): Promise<void> {
  await zk.createPath(EPOCH)
  for (const partition of PARTITIONS) {
    const first = partition % brokers.length
    const replicas = [...brokers.slice(first), ...brokers.slice(0, first)]
    const state: PartitionState = { replicas, inSync: replicas, leader: null, leaderEpoch: 0 }
    await zk.createPath(pathOf(partition), JSON.stringify(state))
  }
}
