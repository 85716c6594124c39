/**
 * The messages of a *direct link*: a connection between the View of an observer and a leader in the
 * same directory. It carries the View's requests and the txns that the View waits for, so a write
 * does not wake the observer's own replica. docs/internals/direct-link.md has the design.
 */
import type { SessionRequest } from '../protocol/request.js'
import type { Zxid } from '../protocol/zxid.js'
import type { Txn } from '../tree/txn.js'
import type { Entry } from '../zab/entry.js'

/** A random number, which the leader's host gives to each connection. */
export type DirectLinkId = number

/** View → leader. */
export interface DirectBatch {
  /** The View has applied the txns up to this zxid. */
  readonly position: Zxid
  readonly requests: readonly SessionRequest[]
  /** A round of syncs, which comes after the requests. */
  readonly round: number | undefined
}

/** Leader → View. */
export type DirectReply =
  /** The View's replica has named the link, so the View may use it. */
  | { readonly kind: 'opened' }
  /** Committed txns. They follow directly after a txn that the View has or was sent. */
  | { readonly kind: 'txns'; readonly entries: readonly Entry<Txn>[] }
  | { readonly kind: 'synced'; readonly round: number; readonly zxid: Zxid }

/**
 * The View's end of a link. None of its methods throws for a fault of the link, or calls an event
 * before it returns.
 */
export interface DirectConnection {
  /** False while earlier bytes have not left this thread. */
  readonly isWritable: boolean
  send(batch: DirectBatch): void
  /** Called before the View sends requests to its replica, which then needs none of the link's. */
  forgetRequests(): void
  /** No event follows. */
  close(): void
}

export interface DirectEvents {
  /**
   * The leader has accepted the connection. It ignores it until the View's replica names the id.
   */
  onAccepted(id: DirectLinkId): void
  onReplies(replies: readonly DirectReply[]): void
  /** Any of the last batches may be lost. */
  onClose(reason: string): void
}

/** Connects to the replica with that id. Returns `undefined` if that is impossible now. */
export type DialDirectly = (leader: number, events: DirectEvents) => DirectConnection | undefined
