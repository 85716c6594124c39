/**
 * All snapshots of one replica and their durations: those that it takes of its own state, those
 * that it sends as a leader, and the one that it may be receiving.
 */
import { assert } from '../../base/assert.js'
import { LOG_BYTES_PINNED_MAX } from '../../base/limits.js'
import type { Random } from '../../base/random.js'
import type { Zxid } from '../../protocol/zxid.js'
import type { Tree } from '../../tree/tree.js'
import type { Txn } from '../../tree/txn.js'
import { Following } from '../../zab/following.js'
import type { Journal, Ticket } from '../../zab/journal.js'
import { Leading } from '../../zab/leading.js'
import type { LinkNumber } from '../../zab/links.js'
import type { ZabMember } from '../../zab/member.js'
import type { Write } from '../effect.js'
import type { Instant } from '../input.js'
import type { Preload, Recovered } from '../load.js'
import type { Message, SnapEndMessage, SnapNodesMessage } from '../message.js'
import { writesOf } from '../instance/archive-gate.js'
import type { RestoredState } from '../instance/events.js'
import type { ReplicaBounds } from '../options.js'
import { SnapshotReceiver } from './snapshot-receiver.js'
import { SnapshotSender } from './snapshot-sender.js'
import { SnapshotTaker } from './snapshot-taker.js'
import type { Traces } from '../traces.js'
import type { SnapshotTrace } from '../view-message.js'

interface Sending {
  readonly sender: SnapshotSender
  readonly since: Instant
}

export class Snapshots {
  readonly #zab: ZabMember<Txn>
  readonly #journal: Journal<Write>
  readonly #traces: Traces
  readonly #sliceBytes: number
  readonly #taker: SnapshotTaker
  readonly #send: (link: LinkNumber, message: Message) => void
  #takingSince: Instant | undefined
  readonly #sending = new Map<LinkNumber, Sending>()
  #receiving: { readonly receiver: SnapshotReceiver; readonly since: Instant } | undefined

  constructor(
    zab: ZabMember<Txn>,
    journal: Journal<Write>,
    random: Random,
    bounds: ReplicaBounds,
    recovered: Recovered,
    traces: Traces,
    send: (link: LinkNumber, message: Message) => void,
  ) {
    this.#zab = zab
    this.#journal = journal
    this.#traces = traces
    this.#sliceBytes = bounds.snapshotSliceBytes
    const lastStart = recovered.snapshot?.tail.start ?? 0
    this.#taker = new SnapshotTaker(
      journal,
      random,
      bounds,
      recovered.nextSnapshot,
      lastStart,
      recovered.snapshot?.batches,
    )
    this.#send = send
  }

  /** The number of completed snapshots of this replica's own state. */
  get taken(): number {
    return this.#taker.taken
  }

  get isReceiving(): boolean {
    return this.#receiving !== undefined
  }

  /**
   * Takes a snapshot if it is due, or continues the running one, and trims the log before it.
   *
   * @param pinned The log after this zxid must be kept for learners and Views.
   * @param sent The slowest View lacks the txns after this zxid.
   */
  advance(now: Instant, tree: Tree, pinned: Zxid, sent: Zxid): void {
    const { history } = this.#zab
    if (history.needsSnapshot) return
    const { taken } = this.#taker
    const needed = Math.min(pinned, this.#pinnedBySenders())
    this.#taker.advance(now.mono, tree, history, needed, sent)
    if (this.#taker.isRunning) this.#takingSince ??= now
    if (this.#taker.taken === taken) return
    assert(this.#takingSince !== undefined, 'a finished snapshot must have a start time')
    this.#report(this.#takingSince, now, 'taken', undefined, tree)
    this.#takingSince = undefined
  }

  store(restored: RestoredState): Ticket {
    assert(this.#zab.history.lastZxid === 0, 'only an empty database may restore a backup')
    const writes = writesOf(restored, this.#zab, this.#taker.reserve())
    return Array.from(writes, (write) => this.#journal.write(write))[0]!
  }

  /** Begins to send a snapshot to a learner. */
  send(now: Instant, link: LinkNumber, tree: Tree, start: Zxid): void {
    const sending = { sender: new SnapshotSender(tree, start, this.#sliceBytes), since: now }
    this.#sending.set(link, sending)
    this.#sendSlices(now, link, tree, sending)
  }

  stopSending(link: LinkNumber): void {
    this.#sending.delete(link)
  }

  onAck(now: Instant, link: LinkNumber, slice: number, tree: Tree): void {
    const { role } = this.#zab
    if (role instanceof Leading) role.progressed(link)
    const sending = this.#sending.get(link)
    if (sending === undefined) return
    sending.sender.ack(slice)
    this.#sendSlices(now, link, tree, sending)
  }

  /** Begins to receive a snapshot from the leader. */
  receive(now: Instant, link: LinkNumber, start: Zxid, preload: Preload | undefined): void {
    assert(this.#receiving === undefined, 'only one snapshot may be received at a time')
    const receiver = new SnapshotReceiver(
      link,
      start,
      this.#taker.reserve(),
      this.#journal,
      preload,
    )
    this.#receiving = { receiver, since: now }
  }

  /** False if the part is out of order or the digest is wrong: the link must be closed. */
  onPart(link: LinkNumber, message: SnapNodesMessage | SnapEndMessage): boolean {
    const receiver = this.#receiving?.receiver
    // Parts of an abandoned synchronization are ignored.
    if (receiver?.link !== link) return true
    if (message.kind === 'snapNodes') return receiver.onNodes(message)
    if (!receiver.onEnd(message.tail)) return false
    const { role } = this.#zab
    assert(role instanceof Following, 'only a follower or observer may receive a snapshot')
    role.snapshotReceived(message.tail.end)
    return true
  }

  onPersisted(): void {
    const receiver = this.#receiving?.receiver
    if (receiver === undefined) return
    for (const ack of receiver.onPersisted()) this.#send(receiver.link, ack)
  }

  /**
   * Drops a running snapshot of this replica's own state, because that state is about to be
   * replaced.
   */
  abandonOwn(): void {
    this.#taker.abandon(this.#zab.history.committed)
    this.#takingSince = undefined
  }

  discard(): void {
    this.#receiving?.receiver.discard()
    this.#receiving = undefined
  }

  /** Installs the received snapshot, and returns the tree that replaces the old one. */
  install(now: Instant): Tree {
    const receiving = this.#receiving
    assert(receiving !== undefined, 'a snapshot must be received before it is installed')
    const { tree, tail } = receiving.receiver.install(this.#zab.history)
    this.#report(receiving.since, now, 'received', receiving.receiver.link, tree)
    this.#receiving = undefined
    this.#taker.abandon(tail.start)
    this.#takingSince = undefined
    return tree
  }

  /**
   * The log after this zxid must be kept for learners that are being sent a snapshot. A learner
   * that would pin more than `LOG_BYTES_PINNED_MAX` is ignored, so that it cannot block trimming.
   * It may have to start again.
   */
  #pinnedBySenders(): Zxid {
    const { history } = this.#zab
    let pinned = Infinity
    for (const { sender } of this.#sending.values()) {
      const { start } = sender
      const held = start < history.base ? Infinity : history.bytesBetween(start, history.lastZxid)
      if (held <= LOG_BYTES_PINNED_MAX) pinned = Math.min(pinned, start)
    }
    return pinned
  }

  /**
   * Sends the slices that may be sent now. After the last one, the leader continues the
   * synchronization.
   */
  #sendSlices(now: Instant, link: LinkNumber, tree: Tree, { sender, since }: Sending): void {
    for (const message of sender.next()) this.#send(link, message)
    if (!sender.hasEnded) return
    this.#sending.delete(link)
    this.#report(since, now, 'sent', link, tree)
    const { role } = this.#zab
    if (role instanceof Leading) role.snapshotSent(link, sender.start)
  }

  #report(
    since: Instant,
    now: Instant,
    action: SnapshotTrace['action'],
    link: LinkNumber | undefined,
    { bytes, size: znodes, lastZxid: zxid }: Tree,
  ): void {
    const peer = link === undefined ? undefined : this.#zab.links.get(link)?.member.replicaId
    this.#traces.ended(since, now, { kind: 'snapshot', action, peer, bytes, znodes, zxid })
  }
}
