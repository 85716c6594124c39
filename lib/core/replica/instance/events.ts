/** The options, inputs and effects that only the replica of an instance has. */
import type { Card } from '../../protocol/card.js'
import type { ErrorCode } from '../../protocol/error-code.js'
import type { Epoch } from '../../protocol/zxid.js'
import type { Tree } from '../../tree/tree.js'

export interface InstanceOptions {
  readonly service: string
  /** True if `service` is the option `name`, and does not come from a host name. */
  readonly isNamed?: boolean | undefined
  /** The address at which others dial and probe this replica. */
  readonly address: string
  /** Empty if there is none. */
  readonly zone: string
  /** The number of voters that this replica keeps while it leads. */
  readonly size: number
  /** The least number of empty instances that found an ensemble; 0 forbids founding. */
  readonly founders: number
  /** The id of the main slot of this replica's directory. Other slots neither found nor get a vote. */
  readonly mainId: number
  /** The address of that slot. The others of its directory probe it, because the list may lack it. */
  readonly mainAddress?: string | undefined
  /** True if a running process adopts this slot. It then need not look for a twin first. */
  readonly isResident?: boolean | undefined
  /** The directory, for the command that a warning names. */
  readonly dir?: string | undefined
  /** True if a voter that ends saves its data outside of its directory. */
  readonly hasArchive?: boolean | undefined
}

/** How a restored ensemble begins. */
interface Beginning {
  readonly clusterId: string
  readonly epoch: Epoch
  /** Set if writes may be lost. */
  readonly warning: string | undefined
}

export interface RestoredState extends Beginning {
  readonly kind: 'restored'
  /** It has no sessions. */
  readonly tree: Tree
}

/** `empty` permits an empty ensemble. */
type WithoutBackup =
  | { readonly kind: 'empty' }
  | { readonly kind: 'wait'; readonly waitingFor: string }

/** What the application's thread tells the host. The host fails, or makes a verdict of it. */
export type ArchiveAnswer =
  | WithoutBackup
  | (Beginning & { readonly kind: 'restore'; readonly file: string })
  | { readonly kind: 'fail'; readonly code: ErrorCode; readonly reason: string }

export type ArchiveVerdict = WithoutBackup | RestoredState

export type InstanceInput =
  /** Answers `lookUp`. With a `failure`, `addresses` is empty. */
  | {
      readonly kind: 'listed'
      readonly addresses: readonly string[]
      readonly failure?: string | undefined
    }
  /** Answers `probe`. Without a card, `failure` says why. */
  | {
      readonly kind: 'card'
      readonly address: string
      readonly card: Card | undefined
      readonly failure?: string | undefined
    }
  /** That incarnation has probed this replica, and has got `Replica.card`. */
  | { readonly kind: 'probed'; readonly address: string; readonly incarnationKey: number }
  /** Answers `askArchive`. */
  | { readonly kind: 'archive'; readonly verdict: ArchiveVerdict }
  /** The instance is about to end. `left` follows. */
  | { readonly kind: 'leave' }
  /** An operator says that the majority is gone for good. `revived` follows. */
  | { readonly kind: 'revive' }

export type InstanceEffect =
  /** Ask for the list of addresses. The host must answer with one `listed`. */
  | { readonly kind: 'lookUp' }
  /** Ask an address for its card. The host must answer with one `card`. */
  | { readonly kind: 'probe'; readonly address: string }
  /** This instance could found now. The host must answer with one `archive`, or fail. */
  | { readonly kind: 'askArchive'; readonly isFirst: boolean }
  /** The members to dial from now on, with their addresses. Links to others stay. */
  | { readonly kind: 'dial'; readonly peers: ReadonlyMap<number, string> }
  | { readonly kind: 'warn'; readonly text: string }
  /** Nothing is left to hand over, or there is nobody to take it. */
  | { readonly kind: 'left' }
  /** Answers `revive`. Without a `refusal`, this replica is now the only voter, also on its disk. */
  | { readonly kind: 'revived'; readonly refusal: string | undefined }
