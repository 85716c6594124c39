/** Effects that the consensus core asks its replica to execute, in the given order. */
import type { Zxid } from '../protocol/zxid.js'
import type { Entry } from './entry.js'
import type { Ticket } from './journal.js'
import type { LinkNumber } from './links.js'
import type { ZabMessage } from './message.js'

export type ZabEffect<T> =
  | { readonly kind: 'send'; readonly link: LinkNumber; readonly message: ZabMessage<T> }
  | { readonly kind: 'closeLink'; readonly link: LinkNumber; readonly reason: string }
  /** These entries are decided. They follow directly after those delivered before. */
  | { readonly kind: 'deliver'; readonly entries: readonly Entry<T>[] }
  /**
   * Leader: undecided log entries are about to be sent. The replica first applies them to an
   * overlay (`verifyUnappliedLog`). If an entry cannot be applied or gives a wrong digest,
   * `verifyUnappliedLog` throws, and nothing is sent.
   */
  | { readonly kind: 'logCheckWanted' }
  /**
   * Leader: this learner needs a snapshot. The replica calls `snapshotSent` after it has put the
   * last part on the link.
   */
  | { readonly kind: 'snapshotWanted'; readonly link: LinkNumber; readonly start: Zxid }
  /**
   * Leader: the learner on this link was dropped. A snapshot that is being sent to it must be
   * stopped.
   */
  | { readonly kind: 'learnerGone'; readonly link: LinkNumber }
  /** Learner: a snapshot from this leader begins. */
  | { readonly kind: 'snapshotBegins'; readonly link: LinkNumber; readonly start: Zxid }
  /**
   * Learner: the received snapshot becomes the state, in the same transaction as the log that
   * follows it.
   */
  | { readonly kind: 'snapshotInstalled' }
  /** Learner: the part of a snapshot that was received must be dropped. */
  | { readonly kind: 'snapshotVoid' }
  /** Everything decided is delivered, and this member leads or is up to date with its leader. */
  | { readonly kind: 'serving'; readonly leader: number }
  /**
   * This member was removed from the voters. `ticket` is the write that records the loss of its
   * vote.
   */
  | { readonly kind: 'removed'; readonly ticket: Ticket }
  /** This member has stopped serving: it has lost its leader or its own leadership. */
  | { readonly kind: 'suspended' }
  /** Leader: a learner is up to date and may forward requests. */
  | { readonly kind: 'learnerServing'; readonly link: LinkNumber }
  /** Leader: a quorum of voters has answered this ping or a later one. */
  | { readonly kind: 'pingQuorum'; readonly number: number }
