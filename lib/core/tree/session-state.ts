/**
 * One session in the replicated state: its last request, and the outcomes that its View has not
 * confirmed. Whether the session is alive is not part of the state: the leader decides that by its
 * clock.
 */
import { assert } from '../base/assert.js'
import type { Outcome, SessionId, SessionOrigin, SessionRequest } from '../protocol/request.js'
import type { Zxid } from '../protocol/zxid.js'
import {
  addDigest,
  hashOutcome,
  hashRemote,
  hashSession,
  hashSessionIdentity,
  subtractDigest,
} from './digest.js'
import { KeptOutcomes } from './kept-outcomes.js'
import type { KeptOutcome, SessionRecord } from './record.js'
import type { SessionSlot } from './store.js'
import type { Digest } from './txn.js'

export class SessionState implements SessionSlot {
  readonly id: SessionId
  readonly timeoutMs: number
  /**
   * Set for a remote session (of a gateway's client). With the password, the client can move it to
   * another View.
   */
  readonly password: Uint8Array | undefined
  /** Paths of the ephemerals that the session owns. */
  readonly ephemerals: Set<string> = new Set()
  lastCxid: number = 0
  /** Outcomes up to this cxid have been dropped. */
  settled: number = 0
  /** Sum of the hashes of the kept outcomes. */
  outcomesDigest: Digest = 0
  #kept = new KeptOutcomes()

  #origin: SessionOrigin
  #attached: Zxid
  #identity: Digest

  constructor(
    id: SessionId,
    timeoutMs: number,
    origin: SessionOrigin,
    password?: Uint8Array,
    attached: Zxid = id,
  ) {
    assert(
      password !== undefined || attached === id,
      'a session that has moved to another View must have a password',
    )
    this.id = id
    this.timeoutMs = timeoutMs
    this.password = password
    this.#origin = origin
    this.#attached = attached
    this.#identity = identityOf(id, timeoutMs, origin, password, attached)
  }

  /**
   * The View to which the session belongs, and the request of that View that created or attached
   * the session.
   */
  get origin(): SessionOrigin {
    return this.#origin
  }

  /** zxid of the txn that gave the session to its current View. */
  get attached(): Zxid {
    return this.#attached
  }

  get isRemote(): boolean {
    return this.password !== undefined
  }

  get identity(): Digest {
    return this.#identity
  }

  /** Outcomes of requests whose receipt the View has not confirmed yet, ascending by cxid. */
  get outcomes(): readonly KeptOutcome[] {
    return this.#kept.toArray()
  }

  get hash(): Digest {
    return addDigest(hashSession(this.#identity, this.lastCxid), this.outcomesDigest)
  }

  /**
   * Moves the session to another View. The session's cxids restart at 1, and its stored outcomes
   * are dropped.
   */
  attach(origin: SessionOrigin, zxid: Zxid): void {
    assert(zxid > this.#attached, 'a session’s moves between Views must be in zxid order')
    this.#origin = origin
    this.#attached = zxid
    this.#identity = identityOf(this.id, this.timeoutMs, origin, this.password, zxid)
    this.lastCxid = 0
    this.settled = 0
    this.outcomesDigest = 0
    this.#kept = new KeptOutcomes()
  }

  keep(cxid: number, _zxid: Zxid, outcome: Outcome): void {
    assert(cxid > this.lastCxid, 'a session’s requests must be applied in cxid order')
    this.lastCxid = cxid
    const hash = hashOutcome(this.id, cxid, outcome)
    this.#kept.push(cxid, hash, outcome)
    this.outcomesDigest = addDigest(this.outcomesDigest, hash)
  }

  forget(settled: number): void {
    if (settled <= this.settled) return
    const kept = this.#kept
    while (kept.length > 0 && kept.cxidAt(0) <= settled) {
      this.outcomesDigest = subtractDigest(this.outcomesDigest, kept.hashAt(0))
      kept.shift()
    }
    this.settled = settled
  }

  /** Sum of the hashes of the kept outcomes with a cxid in (`after`, `upTo`]. */
  digestBetween(after: number, upTo: number): Digest {
    let sum = 0
    for (let index = this.#firstAbove(after); index < this.#kept.length; index++) {
      if (this.#kept.cxidAt(index) > upTo) break
      sum = addDigest(sum, this.#kept.hashAt(index))
    }
    return sum
  }

  /** Index of the first kept outcome with a cxid above `cxid`. */
  #firstAbove(cxid: number): number {
    let from = 0
    let to = this.#kept.length
    while (from < to) {
      const middle = (from + to) >>> 1
      if (this.#kept.cxidAt(middle) <= cxid) from = middle + 1
      else to = middle
    }
    return from
  }

  toRecord(): SessionRecord {
    return {
      id: this.id,
      timeoutMs: this.timeoutMs,
      origin: this.origin,
      lastCxid: this.lastCxid,
      password: this.password,
      attached: this.#attached === this.id ? undefined : this.#attached,
      outcomes: this.outcomes,
    }
  }
}

/** Restores a session from a snapshot, without its ephemerals: the znode rows name their owners. */
export function sessionFromRecord(record: SessionRecord): SessionState {
  const { id, timeoutMs, origin, password, attached } = record
  const session = new SessionState(id, timeoutMs, origin, password, attached)
  for (const { cxid, outcome } of record.outcomes) session.keep(cxid, outcome.zxid, outcome)
  assert(
    record.lastCxid >= session.lastCxid,
    'an outcome’s cxid must not exceed its session’s last cxid',
  )
  session.lastCxid = record.lastCxid
  const oldest = record.outcomes[0]
  session.settled = oldest === undefined ? record.lastCxid : oldest.cxid - 1
  return session
}

/** Hash of the session fields that change only when the session moves to another View. */
export function identityOf(
  id: SessionId,
  timeoutMs: number,
  origin: SessionOrigin,
  password: Uint8Array | undefined,
  attached: Zxid,
): Digest {
  const identity = hashSessionIdentity(id, timeoutMs, origin)
  return password === undefined ? identity : hashRemote(identity, attached, password)
}

/**
 * True if the request was applied, or if leaders ignore it because its session has ended or moved
 * to another View.
 *
 * @param sessions Must be new enough to have seen the start of the session.
 */
export function isSettled(
  { session, attached = session, cxid }: Pick<SessionRequest, 'session' | 'attached' | 'cxid'>,
  sessions: ReadonlyMap<SessionId, SessionState>,
): boolean {
  const known = sessions.get(session)
  return known === undefined || known.attached !== attached || known.lastCxid >= cxid
}

/** A unique string for each origin, used as a map key to find the origin's session. */
export function originKey(origin: SessionOrigin): string {
  return `${origin.replica} ${origin.incarnationKey} ${origin.view} ${origin.number}`
}
