/**
 * Finds links whose other end has gone without closing its sockets. Zab notices that only between a
 * leader and its learners, and TCP's keep-alive does not notice a process that hangs.
 *
 * The watch counts checks and not time. So a pause of this process or of the whole machine counts
 * as one check.
 */

const CHECK_MS = 2000
/** After this many checks without bytes, the peer gets a keep-alive question. */
const ASK_AT_MISSES = 2

export interface SilenceEvents {
  /** The peer has sent nothing for about 4 s. */
  quiet(): void
  /** The peer has sent nothing for about `timeoutMs`. The watch has stopped. */
  silent(): void
}

/** All watches of a thread share one timer, so that an idle thread wakes seldom. */
const watches = new Set<SilenceWatch>()
let timer: NodeJS.Timeout | undefined

export class SilenceWatch {
  readonly #events: SilenceEvents
  readonly #missesMax: number
  #misses = 0
  #wasHeard = true

  constructor(timeoutMs: number, events: SilenceEvents) {
    this.#missesMax = Math.ceil(timeoutMs / CHECK_MS)
    this.#events = events
    watches.add(this)
    timer ??= setInterval(() => {
      for (const watch of watches) watch.#check()
    }, CHECK_MS)
  }

  heard(): void {
    this.#wasHeard = true
  }

  stop(): void {
    watches.delete(this)
    if (watches.size > 0) return
    clearInterval(timer)
    timer = undefined
  }

  #check(): void {
    this.#misses = this.#wasHeard ? 0 : this.#misses + 1
    this.#wasHeard = false
    if (this.#misses === ASK_AT_MISSES) this.#events.quiet()
    if (this.#misses < this.#missesMax) return
    this.stop()
    this.#events.silent()
  }
}
