/** The requests of one socket.io server that wait for the answers of other servers. */
// The timeouts belong to socket.io, so they run in its time. A session may have another time.
import timers from 'node:timers'
import { TYPE } from './packet-text.js'
import type { Message } from './packet-text.js'

interface Request {
  /** For each server, the number of answers that it still owes. */
  readonly owed: Map<string, number>
  readonly onAnswer: (answer: Message) => void
  readonly end: () => void
}

export class Requests {
  readonly #open = new Map<string, Request>()

  /**
   * Passes on the answers of these servers. Other servers may answer too, because they subscribe before they are members.
   *
   * @returns The number of servers that have not answered in time.
   */
  wait(
    requestId: string,
    uids: readonly string[],
    timeoutMs: number | undefined,
    onAnswer: (answer: Message) => void,
  ): Promise<number> {
    return new Promise((resolve) => {
      const owed = new Map(uids.map((uid) => [uid, 1]))
      const end = (): void => {
        timers.clearTimeout(timer)
        this.#open.delete(requestId)
        resolve(owed.size)
      }
      const timer = timers.setTimeout(end, timeoutMs)
      this.#open.set(requestId, { owed, onAnswer, end })
      if (owed.size === 0) end()
    })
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
    // A server counts the clients that got a broadcast, and then passes on the acknowledgement of each.
    const rest = type === TYPE.gone ? 0 : before - 1 + (data.clientCount ?? 0)
    if (rest > 0) request.owed.set(uid, rest)
    else request.owed.delete(uid)
    if (request.owed.size === 0) request.end()
    request.onAnswer(answer)
  }
}
