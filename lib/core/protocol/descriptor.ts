/**
 * An *instance* is a member that finds the others by the option `discover`. It *probes* their
 * addresses, and each instance answers with its *node descriptor*: its identity, how recent its
 * data is, and its leader. docs/internals/discovery.md says how descriptors are used.
 */
import type { Epoch, Zxid } from './zxid.js'

/**
 * The lowest replica id of an instance. All processes that use the option `peers` have lower ids.
 */
export const INSTANCE_ID_MIN: number = 2 ** 24

/**
 * The directory of an instance has this many replica ids for its processes. Only the first, its
 * main slot, may vote.
 */
export const INSTANCE_BLOCK_IDS = 256

/**
 * An instance passes on at most this many addresses of other instances when it answers a probe
 * (`NodeDescriptor.known`).
 */
export const DESCRIPTOR_ADDRESSES_MAX = 16

/**
 * An instance's answer to a probe. It is sent as JSON, so the property names are part of the wire
 * format.
 */
export interface NodeDescriptor {
  /** The option `name`. Instances of different services never link. */
  readonly service: string
  /** True if `service` comes from the option `name`, and not from the host name in `discover`. */
  readonly isNamed?: boolean | undefined
  readonly id: number
  /** Tells apart two processes that use one id. */
  readonly incarnationKey: number
  /** The address at which the instance wants to be dialled. It may differ from the probed one. */
  readonly address: string
  /** Empty while the database belongs to no ensemble. */
  readonly clusterId: string
  /** True if the database has a txn, or has lost its txns to damage. */
  readonly hasData: boolean
  /** The epoch of the last leader whose history the database has adopted. */
  readonly epoch: Epoch
  /** The last zxid in the database's log. */
  readonly zxid: Zxid
  /** True if the database has the right to vote. */
  readonly voter: boolean
  /** The established leader that serves the instance, which may be itself. */
  readonly leader: number | undefined
  /** Set if the instance may found an ensemble: the ids with which it would do so now, or none. */
  readonly founders: readonly number[] | undefined
  /** Addresses of the same service that have answered this instance. */
  readonly known: readonly string[]
}
