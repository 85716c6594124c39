/**
 * Learner: receives a snapshot from the leader. It writes the slices to disk under a new snapshot
 * number, which recovery ignores until the snapshot is complete. One transaction then makes the
 * snapshot the state, and also stores the epoch and the log after it. So neither memory nor disk
 * ever has half a snapshot (ZOOKEEPER-3642, -2872).
 */
import { InvariantError, assert } from '../../base/assert.js'
import type { Zxid } from '../../protocol/zxid.js'
import type { SessionRecord, SnapshotTail } from '../../tree/record.js'
import { DivergenceError } from '../../tree/divergence-error.js'
import { Tree } from '../../tree/tree.js'
import type { Txn } from '../../tree/txn.js'
import type { History } from '../../zab/history.js'
import type { JournalWriter, Ticket } from '../../zab/journal.js'
import type { LinkNumber } from '../../zab/links.js'
import type { Write } from '../effect.js'
import { replayFuzzy } from '../load.js'
import type { Preload } from '../load.js'
import type { Message, SnapNodesMessage } from '../message.js'
import { joinSessions } from './session-slices.js'

export class SnapshotReceiver {
  readonly link: LinkNumber
  readonly #start: Zxid
  readonly #number: number
  readonly #journal: JournalWriter<Write>
  readonly #preload: Preload | undefined
  readonly #tree = new Tree()
  /** Slices not on disk yet, oldest first. */
  #pending: { readonly slice: number; readonly ticket: Ticket }[] = []
  #slices = 0
  readonly #sessions: SessionRecord[] = []
  #tail: SnapshotTail | undefined
  /** True after an invalid part. Then all later parts are refused. */
  #isRefused = false

  constructor(
    link: LinkNumber,
    start: Zxid,
    number: number,
    journal: JournalWriter<Write>,
    preload: Preload | undefined,
  ) {
    this.link = link
    this.#start = start
    this.#number = number
    this.#journal = journal
    this.#preload = preload
    preload?.({ kind: 'snapshotBegin' })
  }

  /** False if the slice is not the next one or is invalid: the link must be closed. */
  onNodes({ slice, nodes, sessions }: SnapNodesMessage): boolean {
    const isNext = slice === this.#slices && this.#tail === undefined
    this.#isRefused ||= !isNext
    if (this.#isRefused) return false
    this.#slices += 1
    this.#isRefused = !isSound(() => {
      this.#tree.load(nodes)
      joinSessions(this.#sessions, sessions)
    })
    if (this.#isRefused) return false
    this.#preload?.({ kind: 'snapshotNodes', nodes })
    const ticket = this.#journal.write({ kind: 'snapshotNodes', snapshot: this.#number, nodes })
    this.#pending.push({ slice, ticket })
    return true
  }

  onEnd(end: SnapshotTail): boolean {
    const tail = { ...end, sessions: this.#sessions }
    const isEnd = tail.start === this.#start && tail.end >= tail.start && this.#tail === undefined
    this.#isRefused ||= !isEnd || !isSound(() => this.#tree.loadTail(tail))
    if (this.#isRefused) return false
    this.#tail = tail
    return true
  }

  /** The acknowledgements for slices that have become durable. */
  onPersisted(): Message[] {
    const acks: Message[] = []
    while (this.#pending[0] !== undefined && this.#journal.isDurable(this.#pending[0].ticket)) {
      acks.push({ kind: 'snapAck', slice: this.#pending[0].slice })
      this.#pending.shift()
    }
    return acks
  }

  /** Installs the snapshot once NEWLEADER has arrived, and replays the log up to its end. */
  install(history: History<Txn>): { readonly tree: Tree; readonly tail: SnapshotTail } {
    const tail = this.#tail
    assert(tail !== undefined, 'a snapshot must be complete before it is installed')
    this.#journal.write({ kind: 'snapshotComplete', snapshot: this.#number, tail })
    replayFuzzy(this.#tree, tail, history.between(tail.start, tail.end), this.#preload)
    return { tree: this.#tree, tail }
  }

  discard(): void {
    this.#journal.write({ kind: 'snapshotAbort', snapshot: this.#number })
  }
}

/**
 * Runs `load`, and returns false if the rows are invalid or give a wrong digest. Then the sender is
 * wrong. This replica's own state is not affected, so the error is not rethrown.
 */
function isSound(load: () => void): boolean {
  try {
    load()
    return true
  } catch (error) {
    if (error instanceof InvariantError || error instanceof DivergenceError) return false
    throw error
  }
}
