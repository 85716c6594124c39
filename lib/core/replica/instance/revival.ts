/**
 * *Revival* (`vivarium revive`) recovers from the permanent loss of a majority: one surviving
 * instance becomes the only voter, like etcd's `--force-new-cluster`. This file decides whether a
 * survivor may do that, and performs the change. docs/internals/discovery.md has the rules.
 */
import { EPOCH_MAX } from '../../protocol/zxid.js'
import type { NodeDescriptor } from '../../protocol/descriptor.js'
import { majorityOf } from '../../zab/election.js'
import type { Ticket } from '../../zab/journal.js'
import type { ZabMember } from '../../zab/member.js'
import { comparePositions, revivalOf, revivedClusterId } from './lineage.js'

/**
 * One failed probe must not let a second survivor revive. So a reason against reviving holds this
 * long after it was last seen.
 */
const OBJECTION_MS = 6000
/** The lost voters may have held this many elections that no survivor has heard of. */
const SKIPPED_EPOCHS = 100

export class Revival {
  #objection: { readonly text: string; readonly at: number } | undefined

  /**
   * Records any reason against reviving that the descriptors of the others show. Call it while
   * there is no leader.
   */
  see(
    now: number,
    own: NodeDescriptor,
    descriptors: readonly NodeDescriptor[],
    voterIds: readonly number[],
  ): void {
    const text = objectionIn(own, descriptors, voterIds)
    if (text !== undefined) this.#objection = { text, at: now }
  }

  /**
   * Says why this instance must not revive the ensemble now; `undefined` if it may.
   *
   * @param leaseMs  How long a lock that this survivor does not know may still be held.
   */
  refusal(
    now: number,
    own: NodeDescriptor,
    leaderlessSince: number | undefined,
    leaseMs: number,
  ): string | undefined {
    if (leaderlessSince === undefined) return 'the ensemble has a leader'
    if (own.zxid === 0) return 'this instance has no data'
    if (this.#objection !== undefined && now - this.#objection.at < OBJECTION_MS)
      return this.#objection.text
    return now - leaderlessSince < leaseMs
      ? `the locks of the lost leader may hold for ${leaseMs} ms after its end`
      : undefined
  }
}

function objectionIn(
  own: NodeDescriptor,
  descriptors: readonly NodeDescriptor[],
  voterIds: readonly number[],
): string | undefined {
  const revived = descriptors.find(
    ({ clusterId }) => revivalOf(clusterId, own.clusterId) !== undefined,
  )
  if (revived !== undefined) return `the instance at ${revived.address} has been revived already`
  const survivors = [own, ...descriptors.filter(({ clusterId }) => clusterId === own.clusterId)]
  const led = survivors.find(({ leader }) => leader !== undefined)
  if (led !== undefined) return `the instance at ${led.address} has a leader`
  const voters = survivors.filter(({ id, voter }) => voter && voterIds.includes(id))
  if (voters.length >= majorityOf(voterIds.length)) return 'a majority of the voters answers'
  const [best = own] = survivors.sort((a, b) => comparePositions(b, a) || a.id - b.id)
  return best === own
    ? undefined
    : `the replica at ${best.address} has the newest state, so only its instance can`
}

/**
 * Makes the member the only voter of a new ensemble with its whole log. It can lead once the ticket
 * is durable.
 */
export function revive<T>(zab: ZabMember<T>, own: NodeDescriptor): Ticket {
  const { history, random } = zab
  const hex = [0, 0].map(() => random.uint32().toString(16).padStart(8, '0')).join('')
  const row = { replica: own.id, ...zab.incarnation() }
  const spareEpochs = Math.floor((EPOCH_MAX - 1 - history.meta.acceptedEpoch) / 2)
  const ticket = history.setMeta({
    clusterId: revivedClusterId(hex, own),
    voter: true,
    acceptedEpoch: history.meta.acceptedEpoch + Math.min(SKIPPED_EPOCHS, spareEpochs),
    registry: { asOf: history.lastZxid, voters: [row], voterIds: [own.id] },
  })
  // The current epoch belongs to the former leader, which may have txns that this member lacks.
  zab.prefersLastEpoch = false
  zab.restart('the ensemble is being revived')
  return ticket
}
