/**
 * The options, inputs and effects that a replica has only as an *instance*: with the option
 * `discover`.
 */
import type { NodeDescriptor } from '../../protocol/descriptor.js'
import type { ErrorCode } from '../../protocol/error-code.js'
import type { Epoch } from '../../protocol/zxid.js'
import type { Tree } from '../../tree/tree.js'

export interface InstanceOptions {
  readonly service: string
  /** True if `service` is the option `name`, and does not come from a host name. */
  readonly isNamed?: boolean | undefined
  /** The address at which others dial and probe this replica. */
  readonly address: string
  /** True if `address` was derived from `discover`, because no option names it. */
  readonly isAddressDerived?: boolean | undefined
  /**
   * The failure domain, such as an availability zone. The leader spreads the voters over zones.
   * Empty if there is none.
   */
  readonly zone: string
  /** The number of voters that this replica maintains while it leads. */
  readonly size: number
  /**
   * The number of empty instances that are needed to found (bootstrap) an ensemble; 0 forbids
   * founding.
   */
  readonly founders: number
  /**
   * The id of the main slot: the first replica id of this directory. Other slots neither found an
   * ensemble nor get a vote.
   */
  readonly mainId: number
  /**
   * The address of the main slot. The directory's other processes probe it, because the discovered
   * list may lack it.
   */
  readonly mainAddress?: string | undefined
  /**
   * True if a running process adopts this slot. The replica then skips the startup check for
   * another instance with its id.
   */
  readonly isResident?: boolean | undefined
  /** The directory, for the command that a warning names. */
  readonly dir?: string | undefined
  /** True if a voter that shuts down saves its data to an archive outside of its directory. */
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
  /** The restored tree. It has no sessions. */
  readonly tree: Tree
}

/**
 * The answers that restore nothing. `empty`: the archive has no data, so an empty ensemble may be
 * founded. `wait`: ask again later.
 */
type WithoutBackup =
  | { readonly kind: 'empty' }
  | { readonly kind: 'wait'; readonly waitingFor: string }

/**
 * The answer of the application's thread to `askArchive`. The host either fails the replica, or
 * converts it to an `ArchiveVerdict`.
 */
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
  /** Answers `probe`. Without a node descriptor, `failure` says why. */
  | {
      readonly kind: 'descriptor'
      readonly address: string
      readonly descriptor: NodeDescriptor | undefined
      readonly failure?: string | undefined
    }
  /** That incarnation has probed this replica, and has got `Replica.descriptor`. */
  | { readonly kind: 'probed'; readonly address: string; readonly incarnationKey: number }
  /** Answers `askArchive`. */
  | { readonly kind: 'archive'; readonly verdict: ArchiveVerdict }
  /** The instance is about to shut down. The effect `left` follows. */
  | { readonly kind: 'leave' }
  /** An operator says that the majority is permanently lost. `revived` follows. */
  | { readonly kind: 'revive' }

export type InstanceEffect =
  /** Ask for the list of addresses. The host must answer with one `listed`. */
  | { readonly kind: 'lookUp' }
  /** Ask an address for its node descriptor. The host must answer with one `descriptor`. */
  | { readonly kind: 'probe'; readonly address: string }
  /**
   * This instance could found an ensemble now. The host must answer with one `archive`, or fail.
   */
  | { readonly kind: 'askArchive'; readonly isFirst: boolean }
  /** The members to dial from now on, with their addresses. Links to others stay. */
  | { readonly kind: 'dial'; readonly peers: ReadonlyMap<number, string> }
  | { readonly kind: 'warn'; readonly text: string }
  /**
   * Answers `leave`: the instance has no vote left to hand over, or no other instance can take it.
   */
  | { readonly kind: 'left' }
  /**
   * Answers `revive`. Without a `refusal`, this replica is now the only voter, also on its disk.
   */
  | { readonly kind: 'revived'; readonly refusal: string | undefined }
