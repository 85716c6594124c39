/**
 * Limits the requests that a leader takes in one step. A step sends nothing before it ends, so a
 * slow leader that took a whole burst would be silent for seconds, as in an outage. The rest waits
 * here in its order. It waits only for the next step, not for an ack, so a distant quorum does not
 * lower the throughput.
 */
import { Fifo } from '../base/fifo.js'
import type { Request } from '../protocol/request.js'
import { sizeOfRequest } from '../tree/size.js'
import type { LinkNumber } from './input.js'

type Source = LinkNumber | 'self'

interface Entry {
  readonly work: Request | (() => void)
  readonly source: Source
}

function isAttach(request: Request): boolean {
  return request.kind === 'createSession' && request.attach !== undefined
}

export class Backlog {
  /** The time for the next step; `Infinity` while no request waits. */
  deadline: number = Infinity
  readonly #stepBytes: number
  readonly #waiting = new Fifo<Entry>()
  #takenBytes = 0

  constructor(stepBytes: number) {
    this.#stepBytes = stepBytes
  }

  /** Queues the requests, and returns the oldest ones that fit into this step. */
  admit(requests: readonly Request[], source: Source): Request[] {
    for (const work of requests) this.#waiting.push({ work, source })
    const taken = this.#take()
    if (this.#waiting.length === 0 || !requests.some(isAttach)) return taken
    // A client that reconnects has little time before its session expires.
    return [...taken, ...this.#remove(({ work }) => typeof work !== 'function' && isAttach(work))]
  }

  /** Calls `run` once the present requests are taken. A sync must not overtake them. */
  afterRequests(source: Source, run: () => void): void {
    if (this.#waiting.length === 0) run()
    else this.#waiting.push({ work: run, source })
  }

  /** Returns the last requests of this step. */
  endStep(now: number): Request[] {
    const taken = this.#take()
    this.#takenBytes = 0
    this.deadline = this.#waiting.length > 0 ? now : Infinity
    return taken
  }

  /** For a source that is gone: returns all its requests, regardless of the limit. */
  takeAllOf(source: Source): Request[] {
    return this.#remove((entry) => entry.source === source)
  }

  #remove(matches: (entry: Entry) => boolean): Request[] {
    const taken: Request[] = []
    for (let left = this.#waiting.length; left > 0; left--) {
      const entry = this.#waiting.shift()!
      if (!matches(entry)) this.#waiting.push(entry)
      else if (typeof entry.work !== 'function') taken.push(entry.work)
    }
    return taken
  }

  /** Call it when the leadership ends. Each replica resends its requests to the next leader. */
  clear(): void {
    this.#waiting.clear()
  }

  #take(): Request[] {
    const taken: Request[] = []
    while (this.#waiting.length > 0 && this.#takenBytes < this.#stepBytes) {
      const { work } = this.#waiting.shift()!
      if (typeof work === 'function') work()
      else {
        this.#takenBytes += sizeOfRequest(work)
        taken.push(work)
      }
    }
    return taken
  }
}
