/**
 * The unsettled requests of this replica's Views, in the order of each session. A request is kept
 * until the txn that answers it is applied here.
 *
 * The replica, never the View, sends a request again to each newly established leader. The
 * replicated session table makes each request take effect exactly once (P3 in
 * docs/reference/promises.md): a leader ignores requests that it has seen, and requests that the
 * table answers are not sent again.
 *
 * A session is an orphan if its View has ended (for example, when its worker thread exits) while
 * its replica lives on. Only this replica can end such a session. So it adds a closeSession after
 * all other requests of the session.
 */
import { assert } from '../base/assert.js'
import { Fifo } from '../base/fifo.js'
import type {
  CreateSessionRequest,
  Request,
  SessionId,
  SessionRequest,
} from '../protocol/request.js'
import type { Zxid } from '../protocol/zxid.js'
import type { SnapshotTail } from '../tree/record.js'
import type { Tree } from '../tree/tree.js'
import type { Txn } from '../tree/txn.js'
import { originKey } from '../tree/session-state.js'
import type { SessionState } from '../tree/session-state.js'

interface CreatedSession {
  readonly zxid: Zxid
  readonly request: CreateSessionRequest
}

export class PendingRequests {
  /** Requests to open or attach a session, by origin. */
  readonly #creations = new Map<string, CreateSessionRequest>()
  readonly #requests = new Map<SessionId, Fifo<SessionRequest>>()
  /**
   * Sessions whose creation was applied here, but not yet confirmed by their View. By View,
   * ascending by zxid.
   */
  readonly #created = new Map<number, CreatedSession[]>()
  /** The end of the last snapshot that each View got, and the sessions in it. */
  readonly #snapshots = new Map<number, { readonly end: Zxid; readonly sessions: Set<SessionId> }>()
  /** Requests since the last `takeNew`, in the order of arrival. */
  #fresh: Request[] = []
  readonly #copies = new Set<Request>()
  #viewOfCopies: number | undefined
  readonly #isOrphan: (session: SessionState) => boolean

  constructor(isOrphan: (session: SessionState) => boolean) {
    this.#isOrphan = isOrphan
  }

  get size(): number {
    let size = this.#creations.size
    for (const requests of this.#requests.values()) size += requests.length
    return size
  }

  add(request: Request): void {
    if (request.kind === 'createSession') {
      this.#creations.set(originKey(request.origin), request)
    } else {
      if (!this.#addRequest(request)) return
    }
    this.#fresh.push(request)
  }

  /**
   * Adds copies of the requests that a View has sent on its direct link, in place of the earlier
   * copies.
   */
  setCopies(view: number, requests: readonly SessionRequest[]): void {
    this.#viewOfCopies = view
    this.dropCopies(view)
    for (const request of requests) {
      if (request.cxid <= (this.#requests.get(request.session)?.last?.cxid ?? 0)) continue
      this.#copies.add(request)
      this.add(request)
    }
  }

  /** Called before a View's own requests, which begin with all unsettled ones of its link. */
  dropCopies(view: number): void {
    const copies = this.#copies
    if (copies.size === 0 || view !== this.#viewOfCopies) return
    this.#fresh = this.#fresh.filter((request) => !copies.has(request))
    for (const [session, requests] of this.#requests) {
      const kept = requests.toArray().filter((request) => !copies.has(request))
      requests.clear()
      for (const request of kept) requests.push(request)
      if (kept.length === 0) this.#requests.delete(session)
    }
    copies.clear()
  }

  /**
   * Returns false, and drops the request, if the session has been attached again since the request
   * was made.
   */
  #addRequest(request: SessionRequest): boolean {
    const requests = this.#requests.get(request.session)
    const newest = requests?.last
    if (requests === undefined || newest === undefined || ownerOf(newest) < ownerOf(request)) {
      const first = new Fifo<SessionRequest>()
      first.push(request)
      this.#requests.set(request.session, first)
      return true
    }
    if (ownerOf(newest) > ownerOf(request)) return false
    assert(newest.cxid < request.cxid, 'the cxids of a session must ascend')
    requests.push(request)
    return true
  }

  /**
   * Drops the pending requests that this txn answers. After a reload from disk, old txns are
   * applied again. A txn that answers a session's former View must not settle requests of the
   * session's present View.
   */
  applied(zxid: Zxid, txn: Txn, tree: Tree): void {
    const { body, origin } = txn
    if (origin !== undefined) this.#answered(origin.session, origin.cxid, tree)
    if (body.kind === 'createSession') {
      this.#onCreated(zxid, originKey(body.origin))
      this.#endOrphan(tree.sessions.get(zxid))
    }
    if (body.kind === 'attachSession') {
      this.#onCreated(zxid, originKey(body.origin))
      // The session has moved to another View. Leaders now ignore the former View's requests and
      // all older attach requests for the session, so these requests are dropped.
      this.#ended(body.session, zxid)
    }
    if (body.kind === 'closeSession') this.#ended(body.session, Infinity)
    if (body.kind === 'register')
      for (const { session } of body.closed) this.#ended(session, Infinity)
    assert(zxid > 0, 'the zxid of a txn must be positive')
  }

  /** Called when that View has applied everything up to `zxid`. */
  confirm(view: number, zxid: Zxid): void {
    const created = this.#created.get(view)
    if (created === undefined) return
    const rest = created.filter((session) => session.zxid > zxid)
    if (rest.length > 0) this.#created.set(view, rest)
    else this.#created.delete(view)
  }

  /**
   * Called when that View gets the end of a snapshot. If a session was created and has ended since
   * the View's last txn, the snapshot does not contain it, and the caller that opened it would wait
   * forever. So the createSession request is sent again.
   */
  reopen(view: number, { end, sessions }: SnapshotTail): void {
    this.#snapshots.set(view, { end, sessions: new Set(sessions.map(({ id }) => id)) })
    for (const created of this.#created.get(view) ?? []) this.#repeatIfMissed(created)
    this.confirm(view, end)
  }

  /**
   * Returns true if the View's last snapshot has passed the session without showing it, so that it
   * is requested again.
   */
  #repeatIfMissed({ zxid, request }: CreatedSession): boolean {
    const snapshot = this.#snapshots.get(request.origin.view)
    // A request to attach an existing session is not repeated. The View sees the result in its own
    // tree.
    if (snapshot === undefined || request.attach !== undefined) return false
    if (zxid > snapshot.end || snapshot.sessions.has(zxid)) return false
    this.add(request)
    return true
  }

  /**
   * Called when the View has ended. Drops its requests for new sessions, and ends the sessions that
   * it has.
   */
  detach(view: number, tree?: Tree): void {
    this.#created.delete(view)
    this.#snapshots.delete(view)
    for (const [key, { origin }] of this.#creations)
      if (origin.view === view) this.#creations.delete(key)
    for (const session of tree?.sessions.values() ?? []) this.#endOrphan(session)
  }

  /**
   * Drops the pending requests that the session table shows as done or obsolete. Call it only when
   * a leader is established and all earlier decided txns are applied. Until then, a reloaded tree
   * may lack live sessions.
   */
  reconcile(tree: Tree): void {
    for (const [session, { first: oldest }] of this.#requests) {
      const known = tree.sessions.get(session)
      // Drops the requests of a session that has ended or moved to another View. The requesting
      // View sees in its own tree what happened to the session.
      if (known === undefined || known.attached !== (oldest && ownerOf(oldest)))
        this.#requests.delete(session)
      else this.#settle(session, known.lastCxid)
    }
    for (const [key, { origin, attach }] of this.#creations) {
      const known = tree.sessionByOrigin(origin)
      if (known !== undefined) this.#onCreated(known.attached, key)
      else if (attach !== undefined && tree.sessions.get(attach.session)?.attached !== attach.from)
        this.#creations.delete(key)
    }
    // Closes the sessions whose View has ended. An earlier attempt may have been lost, if the tree
    // that was reloaded from disk did not contain the session yet.
    for (const session of tree.sessions.values()) this.#endOrphan(session)
  }

  /** All unsettled requests, each session's in order, for a newly established leader. */
  takeAll(): Request[] {
    const requests = Array.from(this.#requests.values(), (each) => each.toArray())
    this.#fresh = []
    return [...this.#creations.values(), ...requests.flat()]
  }

  takeNew(): Request[] {
    const fresh = this.#fresh
    if (fresh.length > 0) this.#fresh = []
    return fresh
  }

  /**
   * Drops the session's requests that predate the zxid `attached`: requests of its former Views,
   * and requests to attach the session. `Infinity` drops all of them.
   */
  #ended(session: SessionId, attached: Zxid): void {
    const oldest = this.#requests.get(session)?.first
    if (oldest !== undefined && ownerOf(oldest) < attached) this.#requests.delete(session)
    if (this.#creations.size === 0) return
    for (const [key, { attach }] of this.#creations) {
      if (attach?.session === session && attach.from < attached) this.#creations.delete(key)
    }
  }

  #endOrphan(session: SessionState | undefined): void {
    if (session === undefined || !this.#isOrphan(session)) return
    const newest = this.#requests.get(session.id)?.last
    if (newest?.body.kind === 'closeSession') return
    const cxid = (newest?.cxid ?? session.lastCxid) + 1
    const body = { kind: 'closeSession', isAbandoned: true } as const
    this.add({ kind: 'request', session: session.id, cxid, settled: 0, body })
  }

  #answered(session: SessionId, cxid: number, tree: Tree): void {
    const oldest = this.#requests.get(session)?.first
    if (oldest === undefined) return
    if (tree.sessions.get(session)?.attached === ownerOf(oldest)) this.#settle(session, cxid)
  }

  #onCreated(zxid: Zxid, key: string): void {
    const request = this.#creations.get(key)
    if (request === undefined) return
    this.#creations.delete(key)
    // A replica that is behind a shared tree may commit this txn after the snapshot was sent.
    if (this.#repeatIfMissed({ zxid, request })) return
    const created = this.#created.get(request.origin.view)
    if (created === undefined) this.#created.set(request.origin.view, [{ zxid, request }])
    else created.push({ zxid, request })
  }

  #settle(session: SessionId, cxid: number): void {
    const requests = this.#requests.get(session)
    if (requests === undefined) return
    while (requests.first !== undefined && requests.first.cxid <= cxid) requests.shift()
    if (requests.length === 0) this.#requests.delete(session)
  }
}

/** zxid of the txn that gave the session to the requesting View. */
function ownerOf({ session, attached }: SessionRequest): Zxid {
  return attached ?? session
}
