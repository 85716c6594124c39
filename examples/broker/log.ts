/**
 * One broker's copy of a partition, in a file. It survives a kill; against a power loss it would
 * need fsync.
 */
import { appendFileSync, readFileSync } from 'node:fs'

/** The messages of a leader's log from the offset `from` on. */
export interface Batch {
  readonly leaderEpoch: number
  readonly from: number
  readonly messages: readonly string[]
}

export class Log {
  readonly messages: string[] = []
  readonly #file: string
  #leaderEpoch = 0

  constructor(file: string) {
    this.#file = file
    const lines = readFileSync(file, { encoding: 'utf8', flag: 'a+' }).split('\n')
    for (const line of lines.slice(0, -1)) this.#apply(JSON.parse(line) as Batch)
  }

  /**
   * A newer leader replaces what the log has from `from` on. A former leader is refused, and so
   * cannot acknowledge anything.
   */
  write(batch: Batch): void {
    const { leaderEpoch, from, messages } = batch
    if (leaderEpoch < this.#leaderEpoch) throw new Error(`leader epoch ${leaderEpoch} is over`)
    if (from > this.messages.length) throw new Error(`the log ends before offset ${from}`)
    // A request that comes late must not shorten the log.
    if (leaderEpoch === this.#leaderEpoch && from + messages.length <= this.messages.length) return
    appendFileSync(this.#file, `${JSON.stringify(batch)}\n`)
    this.#apply(batch)
  }

  #apply({ leaderEpoch, from, messages }: Batch): void {
    this.#leaderEpoch = leaderEpoch
    this.messages.length = from
    for (const message of messages) this.messages.push(message)
  }
}
