/** Reports the state of the replicas of one worker to the primary process. */
import { inspect } from 'node:util'
import type { ReplicaMessage } from '../app/join/join.js'
import type { OpenReplica } from '../app/join/replica-handle.js'
import type { Session } from '../app/session/session.js'
import { warnOnce } from '../app/api/warning.js'
import { reasonOf } from '../core/base/kind.js'
import { messageOf, NO_REPLICA, reportOf } from './report.js'
import type { Coordinator } from '../app/session/coordinator.js'

/** The exception's text must fit into the channel's buffer, because the process exits next. */
const EXCEPTION_UNITS_MAX = 4000

/** The message of `vivarium:client`: `open` has made this process a client. */
export interface ClientMessage {
  readonly session: Coordinator
}

export class WorkerReporter {
  #sessions: Session[] = []
  #clients: Coordinator[] = []
  #failure: string | undefined
  #serves: true | undefined
  #directories: readonly string[] | undefined
  #excessiveBytes: number | undefined
  #exception: string | undefined
  #isPinged = false
  #haveRequestsEnded: true | undefined
  #reported = JSON.stringify(messageOf({ ...NO_REPLICA, isPinged: false }))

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
    const { directory } = replica as Partial<OpenReplica>
    if (directory) this.#directories = [...new Set(this.#directories).add(directory)]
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

  requestsEnded(): void {
    this.#haveRequestsEnded = true
    this.report()
  }

  pinged(): void {
    this.#isPinged = true
    this.report()
  }

  /** Reports once that the process has more resident memory than `bytesMax`. */
  checkMemory(bytesMax: number): void {
    try {
      const bytes = process.memoryUsage.rss()
      if (bytes > bytesMax) this.#excessiveBytes ??= bytes
    } catch (error) {
      // Node reads /proc for it, which fails if the process has no descriptor left.
      warnOnce(`this worker cannot check its memory limit: ${reasonOf(error)}`)
    }
  }

  /** Reports an uncaught exception, unless the program handles it. */
  readonly onException = (error: unknown): void => {
    if (process.listenerCount('uncaughtException') > 0) return
    if (process.hasUncaughtExceptionCaptureCallback()) return
    this.#exception = inspect(error, { customInspect: false }).slice(0, EXCEPTION_UNITS_MAX)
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
    const message = messageOf({
      ...report,
      failure: this.#failure,
      serves: this.#serves,
      directories: this.#directories,
      excessiveBytes: this.#excessiveBytes,
      exception: this.#exception,
      isPinged: this.#isPinged,
      haveRequestsEnded: this.#haveRequestsEnded,
    })
    const text = JSON.stringify(message)
    if (text === this.#reported || !process.connected) return
    this.#reported = text
    // The empty callback swallows the error if the IPC channel closes right now. Without a
    // callback, Node would emit an `error` event on the application's `process`.
    process.send?.(message, undefined, undefined, () => undefined)
  }
}
