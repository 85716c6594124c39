/** Sends the heartbeats of a worker: its memory, its delay, and the progress of its shutdown. */
import { truncated } from '../core/base/brief.js'
import { ignore } from '../app/api/ignored-errors.js'
import type { RunningWork } from '../app/session/lifecycle/supervision.js'
import { performance } from '../shell/time/real-time.js'
import { COMMAND, HEARTBEAT_MS } from './messages.js'
import type { Heartbeat, Message } from './messages.js'

/** The interval in which `tick` must be called. */
export const TICK_MS = 200
const DELAY_WINDOW_MS = 10_000
/** The last heartbeat must fit into the channel's buffer, because the process exits next. */
const NAMES_MAX = 20
const NAME_UNITS_MAX = 300

export class WorkerHeartbeat {
  #runsExitHooks = false
  /** Set when the shutdown begins. */
  #running: (() => RunningWork) | undefined
  #cutOffRequests = 0
  readonly #cutOffJobs = new Set<string>()
  /** By how much each recent tick was late. The first one, which waits for the imports, has 0. */
  #ticks: readonly { readonly at: number; readonly lateMs: number }[] = []
  #sentAt = 0

  tick(): void {
    const at = performance.now()
    const lateMs = at - (this.#ticks.at(-1)?.at ?? at) - TICK_MS
    this.#ticks = [...this.#ticks.filter((tick) => at - tick.at < DELAY_WINDOW_MS), { at, lateMs }]
    if (at - this.#sentAt > HEARTBEAT_MS - TICK_MS) this.send()
  }

  /** From now on, each heartbeat tells what is running. */
  beginShutdown(running: () => RunningWork): void {
    this.#running = running
    this.send()
  }

  announceExitHooks(): void {
    this.#runsExitHooks = true
    this.send()
  }

  /** Outside of a shutdown, it is the program's own decision to give work up. */
  cutOff({ requests, jobs }: RunningWork): void {
    if (this.#running === undefined) return
    this.#cutOffRequests = Math.max(this.#cutOffRequests, requests)
    for (const name of jobs) this.#cutOffJobs.add(name)
    this.send()
  }

  /** Whatever still runs ends with the process. */
  readonly onExit = (): void => {
    if (this.#running !== undefined) this.cutOff(this.#running())
  }

  send(): void {
    this.#sentAt = performance.now()
    const running = this.#running?.()
    const heartbeat: Heartbeat = {
      residentBytes: residentBytes(),
      delayMs: Math.round(Math.max(0, ...this.#ticks.map(({ lateMs }) => lateMs))),
      ...(running && {
        running: {
          requests: Math.max(running.requests - this.#cutOffRequests, 0),
          jobs: shortened(running.jobs.filter((name) => !this.#cutOffJobs.has(name))),
        },
        cutOff: { requests: this.#cutOffRequests, jobs: shortened([...this.#cutOffJobs]) },
      }),
      ...(this.#runsExitHooks && { runsExitHooks: true }),
    }
    const message: Message = { cmd: COMMAND, act: 'heartbeat', heartbeat }
    // The empty callback swallows the error of a channel that closes right now.
    if (process.connected) process.send?.(message, undefined, undefined, () => undefined)
  }
}

function shortened(names: readonly string[]): string[] {
  const first = names.slice(0, NAMES_MAX).map((name) => truncated(name, NAME_UNITS_MAX))
  return names.length > NAMES_MAX ? [...first, `${names.length - NAMES_MAX} more jobs`] : first
}

function residentBytes(): number | undefined {
  try {
    return process.memoryUsage.rss()
  } catch (error) {
    ignore(error, 'measure the memory', 'EMFILE', 'ENOENT')
    return undefined
  }
}
