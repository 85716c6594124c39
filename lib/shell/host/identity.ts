/** Builds the identity that a replica presents in handshakes. */
import { ELECTION_TIMEOUT_MS_DEFAULT } from '../../core/base/time-budget.js'
import { OLDEST_PROTOCOL_VERSION, PROTOCOL_VERSION } from '../../core/protocol/member.js'
import type { Member } from '../../core/protocol/member.js'
import type { Recovered } from '../../core/replica/load.js'
import type { ReplicaOptions } from '../../core/replica/options.js'
import { configuredAddressesOf } from './known-voters.js'

/** The fields of a member's handshake identity that can change while its replica runs. */
export type DatabaseIdentity = Pick<Member, 'clusterId' | 'databaseId' | 'empty'>

/**
 * Where the replica runs: its address and, for an adopted slot, the id of the replica whose process
 * hosts it.
 */
export type ReplicaLocation = Pick<Member, 'address' | 'adopter'>

export function identityOf(
  { id, voterIds, process, instance, timing, addresses }: ReplicaOptions,
  location: ReplicaLocation,
  recovered: Recovered,
): Member {
  const { meta, incarnation, incarnationKey } = recovered
  const isListed = location.address !== undefined && instance === undefined
  return {
    protocol: PROTOCOL_VERSION,
    oldestProtocol: OLDEST_PROTOCOL_VERSION,
    clusterId: meta.clusterId,
    replicaId: id,
    voterIds,
    databaseId: meta.databaseId,
    incarnation,
    incarnationKey,
    role: voterIds.includes(id) ? 'voter' : 'observer',
    // A placeholder until the replica reports whether its database is empty. `false` is the safe
    // value, because an empty replica may link with members of any cluster.
    empty: false,
    process,
    ...location,
    ...(timing.silenceMs !== ELECTION_TIMEOUT_MS_DEFAULT && {
      electionTimeoutMs: timing.silenceMs,
    }),
    ...(isListed && { configuredAddresses: configuredAddressesOf(addresses, id) }),
    ...(instance && { service: instance.service }),
  }
}

/** Returns an object with only the fields of `DatabaseIdentity`. */
export function databaseIdentityOf(source: DatabaseIdentity): DatabaseIdentity {
  const { clusterId, databaseId, empty } = source
  return { clusterId, databaseId, empty }
}
