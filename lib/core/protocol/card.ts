/** What an instance tells about itself when it is probed. docs/internals/discovery.md says how cards are used. */
import type { Epoch, Zxid } from './zxid.js'

/** The ids of instances begin here, above those of listed members and of the processes beside them. */
export const INSTANCE_ID_MIN: number = 2 ** 24

/** Each directory has this many ids. The first is that of its main slot. */
export const INSTANCE_BLOCK_IDS = 256

/** The greatest number of other addresses on a card. */
export const CARD_ADDRESSES_MAX = 16

export interface Card {
  /** The option `name`. Instances of different services never link. */
  readonly service: string
  /** True if `name` was given. Otherwise `service` comes from the host name in `discover`. 0.3.0 does not tell. */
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
