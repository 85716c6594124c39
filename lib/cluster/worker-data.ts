/**
 * Records the data that a worker opens, and keeps a new process on the data of its service: it must
 * open that of its predecessor before any other. The process itself checks this, because it could
 * accept requests and writes before the primary learns of the mistake.
 */
import { existsSync } from 'node:fs'
import type { ReplicaMessage } from '../app/join/join.js'
import type { OpenReplica } from '../app/join/replica-handle.js'
import type { Coordinator } from '../app/session/coordinator.js'
import type { Session } from '../app/session/session.js'
import { ZooKeeperError } from '../core/protocol/zookeeper-error.js'
import { hasDatabase } from '../shell/directory/directory-link.js'
import type { DataGuard } from './messages.js'
import { dataBeyond } from './offers.js'
import type { OpenedData } from './offers.js'
import { realPathOf } from './release-links.js'
import { NO_REPLICA, reportOf } from './report.js'
import type { Report } from './report.js'

/** The message of `vivarium:client`: `open` has made this process a client. */
export interface ClientMessage {
  readonly session: Coordinator
  readonly data: Omit<OpenedData, 'isDirectory'>
}

export class WorkerData {
  opened: readonly OpenedData[] = []
  readonly #guard: DataGuard
  readonly #refuse: (error: ZooKeeperError) => void
  /** A directory counts from the beginning of its `join`, because joins end in any order. */
  readonly #begun = new Set<string>()
  readonly #watched = new WeakSet<object>()
  #sessions: Session[] = []
  #clients: Coordinator[] = []
  #failure: string | undefined

  /** @param refuse Ends the process. */
  constructor(guard: DataGuard, refuse: (error: ZooKeeperError) => void) {
    this.#guard = guard
    this.#refuse = refuse
  }

  /** The open sessions of this worker's replicas and clients. */
  get sessions(): Coordinator[] {
    this.#forgetEnded()
    return [...this.#sessions, ...this.#clients]
  }

  /** The state of the newest replica, or else of the newest client. */
  report(): Report {
    this.#forgetEnded()
    const newest = this.#sessions.at(-1)
    if (newest !== undefined)
      return { ...reportOf(newest.replica.status()), failure: this.#failure }
    const inSync = this.#clients.at(-1)?.state === 'connected'
    return { ...NO_REPLICA, inSync, failure: this.#failure }
  }

  /** Lets the replicas rescue deleted files at once. */
  beginDrain(): void {
    for (const { replica } of this.#sessions) (replica as OpenReplica).beginDrain()
  }

  beforeJoin(dir: string, mayFound: boolean): void {
    const place = realPathOf(dir)
    if (mayFound && !(existsSync(place) && hasDatabase(place))) {
      const action = `it would start with empty data in ${place}`
      // A running replica puts its deleted files back.
      if (this.#guard.inUse.includes(place))
        this.#stop(`${action}, whereas other processes still have that directory's data`)
      this.#check({ place, id: undefined, isDirectory: true }, action)
    }
    this.#begun.add(place)
  }

  joined({ replica, session }: ReplicaMessage, onChange: () => void): void {
    const place = (replica as OpenReplica).directory
    this.#add({ place, id: replica.status().clusterId || undefined, isDirectory: true })
    this.#sessions.push(session)
    // The program has called `join` again, so forget the failure of its previous replica.
    this.#failure = undefined
    session.on('state', (state, error) => {
      if (state !== 'failed') return
      this.#failure = replica.status().error?.message ?? String(error)
      onChange()
    })
    // Several sessions can share one replica.
    if (!this.#watched.has(replica)) replica.on('quorum', onChange)
    this.#watched.add(replica)
  }

  connected({ session, data }: ClientMessage): void {
    this.#add({ ...data, isDirectory: false })
    this.#clients.push(session)
  }

  #add(data: OpenedData): void {
    if (dataBeyond([data], this.opened).length === 0) return
    if (data.isDirectory || this.#guard.mayMove !== true)
      this.#check(data, `it has opened ${data.place}`)
    this.opened = [...this.opened, data]
  }

  #check(data: OpenedData, action: string): void {
    // A directory may have been moved, and replaced by a link.
    const former = this.#guard.former.map((each) =>
      each.isDirectory ? { ...each, place: realPathOf(each.place) } : each,
    )
    const [missing] = dataBeyond(former, this.opened).filter(({ place }) => !this.#begun.has(place))
    if (missing === undefined || dataBeyond([data], former).length === 0) return
    const advice = data.isDirectory
      ? 'To move to another directory on purpose, restart the service'
      : 'To move to another server on purpose, reload with --force. That needs a program that calls ready()'
    this.#stop(
      `${action}, whereas its predecessor had ${missing.place}. Check the directory and the variables that the program gives to open. To add further data, open the former data first. ${advice}`,
    )
  }

  #stop(reason: string): void {
    this.#refuse(new ZooKeeperError('FOREIGN_CLUSTER', `this worker is stopped, because ${reason}`))
  }

  #forgetEnded(): void {
    this.#sessions = this.#sessions.filter(({ state }) => state !== 'closed' && state !== 'failed')
    this.#clients = this.#clients.filter(({ endReason }) => endReason === undefined)
  }
}
