/**
 * The interface of a member's roles. Each change of the role creates a new object, so no state of
 * the old one remains.
 */
import type { LinkState } from './links.js'
import type { MemberState, NotificationMessage, ZabMessage } from './message.js'

export interface Role<T> {
  readonly state: MemberState
  /** Monotonic time at which `onTimeout` is due. */
  readonly deadline: number
  /** Called once, right after the role became current. */
  enter(): void
  /** Called once, right before another role becomes current. */
  leave(): void
  onTimeout(): void
  onLinkUp(link: LinkState): void
  onLinkDown(link: LinkState): void
  onMessage(link: LinkState, message: ZabMessage<T>): void
  /** More writes have become durable. */
  onPersisted(): void
  /** The message that tells a looking member this member's state. */
  notification(): NotificationMessage
  /** A text for users: the members or events for which this member waits. */
  waitingFor(): string | undefined
}
