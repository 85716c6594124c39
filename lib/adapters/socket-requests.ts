/** The requests of one socket.io server that wait for the answers of other servers. */
// The timeouts belong to socket.io, so they use Node's timers. The session's clock may be a virtual
// one.
import timers from 'node:timers'
import { Deferred } from '../app/api/deferred.js'
import { TYPE } from './packet-text.js'
import type { Message } from './packet-text.js'

/**
 * The longest time that a shutdown waits for answers. Acknowledgements of clients may have a
 * timeout of minutes.
 */
const WAIT_MS_MAX = 2000

interface Request {
  /** For each server, the number of answers that it still owes. */
  readonly owed: Map<string, number>
  readonly onAnswer: (answer: Message) => void
  readonly end: () => void
  readonly ended: Promise<number>
}

export class Requests {
  readonly #open = new Map<string, Request>()

  /**
   * Passes the answers of the servers `uids` to `onAnswer`. Other answers are ignored: a starting
   * server subscribes to the topic before it joins the group, so it may answer without having been
   * counted.
   *
   * @returns The number of servers that have not answered in time.
   */
  wait(
    requestId: string,
    uids: readonly string[],
    timeoutMs: number | undefined,
    onAnswer: (answer: Message) => void,
  ): Promise<number> {
    const owed = new Map(uids.map((uid) => [uid, 1]))
    const ending = new Deferred<number>()
    const end = (): void => {
      timers.clearTimeout(timer)
      this.#open.delete(requestId)
      ending.resolve(owed.size)
    }
    const timer = timers.setTimeout(end, timeoutMs)
    this.#open.set(requestId, { owed, onAnswer, end, ended: ending.promise })
    if (owed.size === 0) end()
    return ending.promise
  }

  /** Resolves when the requests that are open now have ended, or after `WAIT_MS_MAX`. */
  async whenIdle(): Promise<void> {
    const late = new Deferred<void>()
    const timer = timers.setTimeout(() => late.resolve(), WAIT_MS_MAX)
    await Promise.race([
      Promise.all([...this.#open.values()].map(({ ended }) => ended)),
      late.promise,
    ])
    timers.clearTimeout(timer)
  }

  /** The ids of the requests that wait for this server. */
  waitingFor(uid: string): string[] {
    return [...this.#open].flatMap(([requestId, { owed }]) => (owed.has(uid) ? requestId : []))
  }

  onAnswer(answer: Message): void {
    const { uid, type, data } = answer
    const request = this.#open.get(data.requestId)
    const before = request?.owed.get(uid)
    if (request === undefined || before === undefined) return
    // A server counts the clients that got a broadcast, and then passes on the acknowledgement of
    // each.
    const rest = type === TYPE.gone ? 0 : before - 1 + (data.clientCount ?? 0)
    if (rest > 0) request.owed.set(uid, rest)
    else request.owed.delete(uid)
    if (request.owed.size === 0) request.end()
    request.onAnswer(answer)
  }
}
