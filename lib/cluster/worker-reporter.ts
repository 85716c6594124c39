/** Reports the state of the replicas of one worker to the primary process. */
import type { ReplicaMessage } from '../app/join/join.js'
import type { Session } from '../app/session/session.js'
import { messageOf, NO_REPLICA, reportOf } from './report.js'
import type { Coordinator } from '../app/session/coordinator.js'

/** The message of `vivarium:client`: `open` has made this process a client. */
export interface ClientMessage {
  readonly session: Coordinator
}

export class WorkerReporter {
  #sessions: Session[] = []
  #clients: Coordinator[] = []
  #failure: string | undefined
  #serves: true | undefined
  #reported = JSON.stringify(messageOf(NO_REPLICA))

  /** The sessions of this worker's replicas that were open at the last report. */
  get sessions(): readonly Session[] {
    return this.#sessions
  }

  /** The sessions of this worker's clients that were open at the last report. */
  get clients(): readonly Coordinator[] {
    return this.#clients
  }

  joined({ replica, session }: ReplicaMessage): void {
    this.#sessions.push(session)
    // The program has called `join` again, so forget the failure of its previous replica.
    this.#failure = undefined
    session.on('state', (state, error) => {
      if (state !== 'failed') return
      this.#failure = replica.status().error?.message ?? String(error)
      this.report()
    })
    // Several sessions can share one replica.
    replica.off('quorum', this.#onQuorum).on('quorum', this.#onQuorum)
    this.report()
  }

  connected({ session }: ClientMessage): void {
    this.#clients.push(session)
    this.report()
  }

  readonly #onQuorum = (): void => this.report()

  /** Called when the program has called `ready`. */
  serves(): void {
    this.#serves = true
    this.report()
  }

  report(): void {
    this.#sessions = this.#sessions.filter(({ state }) => state !== 'closed' && state !== 'failed')
    const newest = this.#sessions.at(-1)
    this.#clients = this.#clients.filter(({ endReason }) => endReason === undefined)
    const report =
      newest === undefined
        ? { ...NO_REPLICA, inSync: this.#clients.at(-1)?.state === 'connected' }
        : reportOf(newest.replica.status())
    const message = messageOf({ ...report, failure: this.#failure, serves: this.#serves })
    const text = JSON.stringify(message)
    if (text === this.#reported || !process.connected) return
    this.#reported = text
    // The empty callback swallows the error if the IPC channel closes right now. Without a callback, Node would emit an
    // `error` event on the application's `process`.
    process.send?.(message, undefined, undefined, () => undefined)
  }
}
