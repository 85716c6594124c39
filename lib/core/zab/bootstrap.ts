/** The first step of a new ensemble. */
import { assert } from '../base/assert.js'
import type { RegistryRow } from './entry.js'
import type { Learner } from './learners.js'
import type { ZabMember } from './member.js'

/**
 * Forms a new ensemble: chooses its cluster id and registers each voter's database. Every voter
 * must be connected, be empty, and have promised the epoch.
 *
 * Each database stores its right to vote together with NEWLEADER. If a crash interrupts this, the
 * databases still count as empty, and the next attempt overwrites the id and the registry.
 */
export function bootstrapCluster<T>(zab: ZabMember<T>, learners: readonly Learner[]): void {
  const { history, options, random, voterIds } = zab
  assert(history.isEmpty, 'a leader that forms a new cluster must have an empty database')
  const own = { ...zab.incarnation(), replicaId: options.id }
  const voters = [own, ...learners.map((learner) => learner.link.member)]
    .filter((member) => voterIds.includes(member.replicaId))
    .map(({ replicaId, databaseId, incarnation, incarnationKey }): RegistryRow => {
      return { replica: replicaId, databaseId, incarnation, incarnationKey }
    })
    .sort((a, b) => a.replica - b.replica)
  assert(voters.length === voterIds.length, 'all voters must take part in forming a cluster')
  const clusterId = [0, 0, 0, 0].map(() => random.uint32().toString(16).padStart(8, '0')).join('')
  // With `discover`, the options name no voters, so the registry must record the founders.
  const listed = options.voterIds.length === 0 ? { voterIds } : {}
  const registry = { asOf: history.lastZxid, voters, ...listed }
  history.setMeta({ clusterId, voter: true, registry })
  zab.count('formations')
}
