/**
 * A member as the explorer drives it. It takes one input at a time, and returns its outputs as
 * plain data.
 */
import type { Member } from '../../../lib/core/protocol/member.js'
import type { Zxid } from '../../../lib/core/protocol/zxid.js'
import type { Write } from '../../../lib/core/replica/effect.js'
import type { Entry, Meta } from '../../../lib/core/zab/entry.js'
import type { ZabWrite } from '../../../lib/core/zab/journal.js'
import type { ZabCounter } from '../../../lib/core/zab/member.js'
import { MEMBERS } from './row.js'

/** A message on a link. Each kind of machine defines its own messages. */
export interface Carried {
  readonly kind: string
}

export type AnyWrite = Write | ZabWrite<unknown>

/** The content of a disk. Each transaction replaces it as a whole. */
export interface Image {
  readonly meta: Meta
  /** How often this database has been opened. */
  readonly incarnation: number
  readonly base: Zxid
  readonly entries: readonly Entry<unknown>[]
  /** True if the entries differ from the decided ones. The member detects that at every start. */
  readonly needsSnapshot?: boolean | undefined
  /** The content of the snapshot, for machines whose snapshots have more than a position. */
  readonly snapshot?: object | undefined
}

export type MachineInput =
  | { readonly kind: 'up'; readonly link: number; readonly member: Member }
  | { readonly kind: 'down'; readonly link: number }
  | { readonly kind: 'message'; readonly link: number; readonly message: Carried }
  /** The oldest write is on the disk. */
  | { readonly kind: 'persisted' }
  /** Time goes by, and nothing happens. */
  | { readonly kind: 'pass'; readonly ms: number }
  /** Time advances to the next deadline, and the timer fires. */
  | { readonly kind: 'timeout' }
  /** Time advances without messages until every timeout has passed. */
  | { readonly kind: 'stall' }
  /** Replaces an election: the member begins to lead. */
  | { readonly kind: 'lead' }
  /** Replaces an election: the member follows the peer of that link. */
  | { readonly kind: 'follow'; readonly link: number }
  /** A client's request. */
  | { readonly kind: 'ask'; readonly request: string }

export type Output =
  | { readonly kind: 'send'; readonly link: number; readonly message: Carried }
  | { readonly kind: 'close'; readonly link: number }
  | { readonly kind: 'persist'; readonly writes: readonly AnyWrite[] }
  | { readonly kind: 'deliver'; readonly entries: readonly Entry<unknown>[] }
  /** It leads, and believes itself established. */
  | {
      readonly kind: 'established'
      readonly epoch: number
      readonly base: Zxid
      readonly entries: readonly Entry<unknown>[]
    }
  /** A correct member never has this output. */
  | { readonly kind: 'broken'; readonly what: string }

/** The properties of a member's state that the explorer needs. */
export interface Facts {
  readonly role: string
  readonly stage: string
  readonly epoch: number
  readonly established: boolean
  /** True if it serves, as a leader or a learner. */
  readonly serving: boolean
  readonly leader: number | undefined
  readonly voter: boolean
  /** The voters according to its own log. */
  readonly voterIds: readonly number[]
  /** May take part in the bootstrap of the cluster. */
  readonly empty: boolean
  readonly lastZxid: Zxid
  readonly committed: Zxid
  /** ms until the next deadline. */
  readonly dueMs: number
  /** True if a quorum has agreed, so that the election round is about to end. */
  readonly finalizing: boolean
  /** True if it leads and accepts requests. */
  readonly canAsk: boolean
  /** Newest link that is up to each member, 0 for none. */
  readonly links: readonly number[]
  /** Requests that are not settled. */
  readonly pending: number
}

export interface Machine {
  step(input: MachineInput): readonly Output[]
  canonical(): string
  facts(): Facts
  /** Counts of this member's rare events. */
  counters(): ReadonlyMap<ZabCounter, number>
}

export interface MachineKind {
  /** @param id  Starts at 1. */
  open(id: number, image: Image): { readonly machine: Machine; readonly outputs: readonly Output[] }
  /** Returns the disk after a transaction. */
  write(image: Image, writes: readonly AnyWrite[]): Image
}

export const MEMBER_IDS: readonly number[] = Array.from(
  { length: MEMBERS },
  (_, member) => member + 1,
)
/** The voters of most spaces. */
export const VOTER_IDS: readonly number[] = [1, 2, 3]

/** The key of an opening. In production it is random; here it is only unique. */
export function incarnationKeyOf(id: number, incarnation: number): number {
  return id * 100 + incarnation
}
