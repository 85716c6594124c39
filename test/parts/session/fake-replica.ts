/**
 * An ensemble of one member behind the port of a View, without consensus, disk or threads. The real
 * state machine prepares and commits the requests. The test decides when requests are committed,
 * when their txns arrive, and whether there is a leader.
 */
import { View } from '../../../lib/app/view/view.js'
import type { ViewOptions } from '../../../lib/app/view/view-options.js'
import type { ReplicaHandle, Session } from '../../../lib/app/session/session.js'
import type { SessionOptions } from '../../../lib/app/session/calls/origin.js'
import type { ViewPort } from '../../../lib/app/session/lifecycle/port.js'
import type { Request, SessionId } from '../../../lib/core/protocol/request.js'
import { makeZxid } from '../../../lib/core/protocol/zxid.js'
import type {
  ReplicaStatus,
  ViewInput,
  ViewOutput,
} from '../../../lib/core/replica/view-message.js'
import { Overlay } from '../../../lib/core/tree/leader/overlay.js'
import {
  isDuplicate,
  prepare,
  prepareCloseSession,
  prepareCreateSession,
  prepareRegister,
} from '../../../lib/core/tree/leader/prepare.js'
import { Tree } from '../../../lib/core/tree/tree.js'
import type { Txn } from '../../../lib/core/tree/txn.js'
import type { Entry } from '../../../lib/core/zab/entry.js'
import { VirtualClock } from './virtual-clock.js'

export const INCARNATION_KEY = 77

export class FakeReplica implements ViewPort {
  readonly tree: Tree = new Tree()
  readonly #overlay = new Overlay(this.tree)
  /** All outputs of the View. */
  readonly outputs: ViewOutput[] = []
  /** If true, requests wait for `commit`, and syncs for `answerSyncs`. */
  holdsRequests = false
  /** If true, txns wait for `deliver`. */
  holdsTxns = false
  isClosed = false
  /** The newest round of syncs that has no answer. */
  #round: number | undefined
  readonly #waiting: Request[] = []
  #undelivered: Entry<Txn>[] = []
  #established = false
  #counter = 0
  #newestHeartbeat = 0
  readonly #clock: VirtualClock
  #handler: (inputs: readonly ViewInput[]) => void = () => undefined

  constructor(clock: VirtualClock) {
    this.#clock = clock
  }

  get requests(): Request[] {
    return this.outputs.flatMap((output) => (output.kind === 'requests' ? output.requests : []))
  }

  send(outputs: readonly ViewOutput[]): void {
    for (const output of outputs) {
      this.outputs.push(output)
      if (output.kind === 'requests') this.#waiting.push(...output.requests)
      if (output.kind === 'sync') this.#round = output.round
      if (output.kind === 'heartbeat') this.#newestHeartbeat = output.heartbeat
    }
    queueMicrotask(() => this.#pump())
  }

  receive(handler: (inputs: readonly ViewInput[]) => void): void {
    this.#handler = handler
  }

  close(): void {
    this.isClosed = true
  }

  give(...inputs: ViewInput[]): void {
    if (!this.isClosed) this.#handler(inputs)
  }

  attach(): void {
    this.give({ kind: 'attached', replica: 1, incarnationKey: INCARNATION_KEY, view: 1 })
    this.#status()
  }

  /** A leader serves from now on. */
  lead(): void {
    this.#established = true
    this.#status()
    this.#pump()
  }

  /** There is no leader from now on. */
  look(): void {
    this.#established = false
    this.#status()
  }

  /** The replica's process has ended, and the waiting requests are lost. */
  forgetRequests(): void {
    this.#waiting.length = 0
  }

  /** Commits the waiting requests, at most `count`. */
  commit(count: number = Infinity): void {
    for (let n = 0; n < count; n++) {
      const request = this.#waiting.shift()
      if (request === undefined) return
      if (isDuplicate(this.#overlay, request)) continue
      const zxid = this.#nextZxid()
      const wall = this.#clock.wall()
      const txn =
        request.kind === 'createSession'
          ? prepareCreateSession(this.#overlay, request, zxid, wall)
          : prepare(this.#overlay, request, zxid, wall)
      this.#apply({ zxid, txn })
    }
  }

  /** Commits a request of another session, which has no View here. */
  commitAsOther(
    session: SessionId,
    cxid: number,
    body: Extract<Request, { kind: 'request' }>['body'],
  ): void {
    const zxid = this.#nextZxid()
    const request = { kind: 'request', session, cxid, settled: cxid - 1, body } as const
    this.#apply({ zxid, txn: prepare(this.#overlay, request, zxid, this.#clock.wall()) })
  }

  /** Expires the session. */
  expire(session: SessionId): void {
    const zxid = this.#nextZxid()
    this.#apply({
      zxid,
      txn: prepareCloseSession(this.#overlay, session, zxid, this.#clock.wall()),
    })
  }

  /** Commits the txn that names this replica's incarnation. */
  register(): void {
    const zxid = this.#nextZxid()
    const incarnation = { databaseId: 'd', incarnation: 1, incarnationKey: INCARNATION_KEY }
    const record = { replica: 1, incarnation, process: undefined }
    this.#apply({ zxid, txn: prepareRegister(this.#overlay, record, false, zxid, 0) })
  }

  /** Opens a session of another process, and returns its id. */
  otherSession(): SessionId {
    const zxid = this.#nextZxid()
    const origin = { replica: 2, incarnationKey: 5, view: 1, number: this.#counter }
    const request = { kind: 'createSession', origin, timeoutMs: 10_000 } as const
    this.#apply({
      zxid,
      txn: prepareCreateSession(this.#overlay, request, zxid, this.#clock.wall()),
    })
    return zxid
  }

  /** Sends the committed txns to the View as one batch. */
  deliver(count: number = Infinity): void {
    const entries = this.#undelivered.splice(0, count)
    if (entries.length > 0) this.give({ kind: 'txns', entries })
  }

  /** Tells the View that its syncs must wait for all committed txns. */
  answerSyncs(): void {
    const round = this.#round
    this.#round = undefined
    if (round !== undefined) this.give({ kind: 'synced', round, zxid: this.tree.lastZxid })
  }

  /** Sends the next txn with another digest than the leader's. */
  deliverCorrupted(): void {
    const [entry] = this.#undelivered.splice(0, 1)
    if (entry === undefined) throw new Error('no txn to corrupt')
    const txn = { ...entry.txn, digest: (entry.txn.digest + 1) % 2 ** 52 }
    this.give({ kind: 'txns', entries: [{ zxid: entry.zxid, txn }] })
  }

  /** Sends a snapshot of the committed state to the View instead of txns. */
  snapshot(): void {
    this.#undelivered = []
    const start = this.tree.lastZxid
    const nodes = this.tree.walk(start).next(Infinity)
    this.give({ kind: 'snapshotBegin' }, { kind: 'snapshotNodes', nodes })
    this.give({ kind: 'snapshotEnd', tail: this.tree.tail(start), entries: [] })
  }

  /** Like `snapshot`, but txns are committed while the snapshot is taken. */
  fuzzySnapshot(commitMeanwhile: () => void): void {
    const start = this.tree.lastZxid
    const walk = this.tree.walk(start)
    this.#undelivered = []
    const first = walk.next(1)
    commitMeanwhile()
    const rest = walk.next(Infinity)
    this.give({ kind: 'snapshotBegin' }, { kind: 'snapshotNodes', nodes: first })
    this.give({ kind: 'snapshotNodes', nodes: rest })
    this.give({ kind: 'snapshotEnd', tail: this.tree.tail(start), entries: this.#undelivered })
    this.#undelivered = []
  }

  /** Confirms the newest heartbeat, or an older one, for these sessions. */
  confirm(sessions: readonly SessionId[], heartbeat: number = this.#newestHeartbeat): void {
    this.give({ kind: 'lease', sessions: sessions.map((id) => [id, heartbeat] as const) })
  }

  #nextZxid(): number {
    this.#counter += 1
    return makeZxid(1, this.#counter)
  }

  #apply(entry: Entry<Txn>): void {
    this.tree.apply(entry, 'strict')
    this.#overlay.prune(entry.zxid)
    this.#undelivered.push(entry)
  }

  #pump(): void {
    if (!this.#established || this.isClosed) return
    if (!this.holdsRequests) this.commit()
    if (!this.holdsTxns) this.deliver()
    if (!this.holdsRequests) this.answerSyncs()
  }

  #status(): void {
    const status: ReplicaStatus = {
      id: 1,
      role: this.#established ? 'leading' : 'looking',
      epoch: 1,
      leader: this.#established ? 1 : undefined,
      established: this.#established,
      voter: true,
      lastLogged: this.tree.lastZxid,
      lastCommitted: this.tree.lastZxid,
      connected: [],
      peers: [],
      voters: [1],
      clusterId: 'c',
      waitingFor: undefined,
      counters: {},
    }
    this.give({ kind: 'status', status })
  }
}

/** The part of a replica's handle that sessions need. */
class FakeHandle implements ReplicaHandle {
  readonly #view: View

  constructor(view: View) {
    this.#view = view
  }

  status(): ReturnType<View['status']> {
    return this.#view.status()
  }

  metrics(): Readonly<Record<string, number>> {
    return {}
  }

  openSession(options?: SessionOptions): Promise<Session> {
    return this.#view.openSession(options, { replica: this })
  }

  attach(): never {
    throw new Error('it has no thread')
  }

  reconfigure(): Promise<never> {
    return Promise.reject(new Error('not here'))
  }

  close(): Promise<void> {
    this.#view.close()
    return Promise.resolve()
  }

  on(): this {
    return this
  }

  off(): this {
    return this
  }
}

export interface Scene {
  readonly clock: VirtualClock
  readonly replica: FakeReplica
  readonly view: View
  readonly handle: ReplicaHandle
  /** The View's failures, in order. */
  readonly failures: Error[]
}

/** A View that is attached to its replica, without a leader. */
export function scene(options: Partial<ViewOptions> = {}): Scene {
  const clock = new VirtualClock()
  const replica = new FakeReplica(clock)
  const failures: Error[] = []
  const onFailure = (error: Error): void => void failures.push(error)
  const view = new View({ port: replica, clock, onFailure, ...options })
  replica.attach()
  return { clock, replica, view, handle: new FakeHandle(view), failures }
}

export interface OpenScene extends Scene {
  readonly session: Session
}

/** A View with a leader and one session. */
export async function openScene(
  options: Partial<ViewOptions> = {},
  sessionOptions?: SessionOptions,
): Promise<OpenScene> {
  const opened = scene(options)
  opened.replica.lead()
  const session = await opened.handle.openSession(sessionOptions)
  return { ...opened, session }
}

/** Resolves after everything that can run now has run. */
export function tick(): Promise<void> {
  return new Promise((resolve) => {
    setImmediate(resolve)
  })
}
