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

export class Backlog {
  /** The time for the next step; `Infinity` while no request waits. */
  deadline: number = Infinity
  readonly #stepBytes: number
  readonly #waiting = new Fifo<{ readonly request: Request; readonly source: Source }>()
  #takenBytes = 0

  constructor(stepBytes: number) {
    this.#stepBytes = stepBytes
  }

  /** Queues the requests, and returns the oldest ones that fit into this step. */
  admit(requests: readonly Request[], source: Source): Request[] {
    for (const request of requests) this.#waiting.push({ request, source })
    return this.#take()
  }

  /** Returns the last requests of this step. */
  endStep(now: number): Request[] {
    const taken = this.#take()
    this.#takenBytes = 0
    this.deadline = this.#waiting.length > 0 ? now : Infinity
    return taken
  }

  /** Removes and returns all requests of one source, regardless of the limit. */
  takeAllOf(source: Source): Request[] {
    const taken: Request[] = []
    for (let left = this.#waiting.length; left > 0; left--) {
      const entry = this.#waiting.shift()!
      if (entry.source === source) taken.push(entry.request)
      else this.#waiting.push(entry)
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
      const { request } = this.#waiting.shift()!
      this.#takenBytes += sizeOfRequest(request)
      taken.push(request)
    }
    return taken
  }
}
