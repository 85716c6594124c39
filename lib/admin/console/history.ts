/**
 * Records the writes per second and the lag of each member for the last few minutes. They are
 * measured all the time, so a console also shows the minutes before it was opened.
 */
import { counterOf, epochOf } from '../../core/protocol/zxid.js'
import type { ReplicaHandle } from '../../app/session/session.js'
import type { Status } from '../../app/session/handle.js'
import { clearInterval, performance, setInterval, wallMs } from '../../shell/time/real-time.js'
import type { Timer } from '../../shell/time/real-time.js'
import { hostsLeader } from '../directory.js'
import type { Directory } from '../directory.js'
import { sessionMembersOf } from './processes.js'

const INTERVAL_MS = 2000
const SAMPLES_MAX = 150

export interface MemberSample {
  /**
   * The txns per second that the member has acknowledged; `undefined` if this replica does not know
   * its acks.
   */
  readonly writesPerSecond: number | undefined
  /** The number of txns by which the member is behind the leader's log. */
  readonly lagTxns: number | undefined
}

export interface Sample {
  /** Time in ms since 1970. */
  readonly at: number
  /**
   * The txns per second that were applied in this process. These are writes, syncs, and the
   * openings and ends of sessions.
   */
  readonly writesPerSecond: number
  readonly established: boolean
  readonly members: Readonly<Record<string, MemberSample>>
}

/**
 * The newest zxids at the time of a sample. The next sample computes its rates from the increase
 * since then.
 */
interface Positions {
  readonly at: number
  readonly applied: number
  readonly acked: ReadonlyMap<number, number>
}

export class History {
  /** When each member was last seen with a session or a link, within the time of the samples. */
  readonly seenAt: Map<number, number> = new Map()
  readonly #replica: ReplicaHandle
  readonly #directory: Directory
  readonly #timer: Timer
  readonly #samples: Sample[] = []
  #before: Positions | undefined
  #readAt: number = -Infinity

  constructor(replica: ReplicaHandle, directory: Directory) {
    this.#directory = directory
    this.#replica = replica
    this.#timer = setInterval(() => this.#onTimer(), INTERVAL_MS).unref()
  }

  close(): void {
    clearInterval(this.#timer)
  }

  /**
   * Returns the samples, oldest first.
   *
   * @param after Only samples after this time in ms since 1970.
   */
  since(after: number): { readonly intervalMs: number; readonly samples: readonly Sample[] } {
    this.#readAt = performance.now()
    return {
      intervalMs: INTERVAL_MS,
      samples: this.#samples.filter(({ at }) => at > after),
    }
  }

  /**
   * Takes a sample. Only the leader knows the lag of the other members. To save queries, this
   * process asks the leader only if it has adopted the leader's replica, or if a console has read
   * the samples in the last five minutes.
   */
  #onTimer(): void {
    const own = this.#replica.status()
    const isRead = performance.now() - this.#readAt < INTERVAL_MS * SAMPLES_MAX
    const asks = hostsLeader(own) || (isRead && own.leader !== own.id)
    if (asks) void this.#directory.status().then((status) => this.#sample(status))
    else this.#sample(own)
  }

  #see(peers: Status['peers']): void {
    const now = wallMs()
    const linked = peers.flatMap(({ id, connected }) => (connected ? id : []))
    for (const id of [...linked, ...sessionMembersOf(this.#replica)]) this.seenAt.set(id, now)
    for (const [id, at] of this.seenAt)
      if (now - at > INTERVAL_MS * SAMPLES_MAX) this.seenAt.delete(id)
  }

  #sample({ lastZxid: applied, peers, established }: Status): void {
    this.#see(peers)
    const acked = new Map(
      peers.flatMap(({ id, acked: to }) => (to === undefined ? [] : [[id, to]])),
    )
    const now = { at: performance.now(), applied, acked }
    const before = this.#before
    this.#before = now
    if (before === undefined) return
    const seconds = (now.at - before.at) / 1000
    const rate = (from: number | undefined, to: number | undefined): number | undefined => {
      if (from === undefined || to === undefined) return undefined
      return Math.round((txnsBetween(from, to) / seconds) * 10) / 10
    }
    const members = peers.map(({ id, lagTxns }): [number, MemberSample] => {
      return [id, { writesPerSecond: rate(before.acked.get(id), acked.get(id)), lagTxns }]
    })
    this.#samples.push({
      at: wallMs(),
      writesPerSecond: rate(before.applied, applied) ?? 0,
      established,
      members: Object.fromEntries(members),
    })
    if (this.#samples.length > SAMPLES_MAX) this.#samples.shift()
  }
}

/**
 * Returns the number of txns between two zxids. If their epochs differ, counts only the txns in the
 * epoch of `to`.
 */
function txnsBetween(from: number, to: number): number {
  const isSameEpoch = epochOf(from) === epochOf(to)
  return isSameEpoch ? Math.max(0, to - from) : counterOf(to)
}
