/**
 * The file in which all workers note what they did. A line is written at once, so it outlives a
 * kill.
 */
import { appendFileSync, readFileSync } from 'node:fs'

/** A span of time in which the worker certainly held something. */
export interface Hold {
  readonly kind: 'hold'
  readonly path: string
  /** The part of the whole that this holder takes: 1 for a lock, 1/2 for one of two permits. */
  readonly share: number
  readonly fromMs: number
  readonly toMs: number
}

/** Something that has happened once, such as the end of an item or a scheduled run. */
export interface Fact {
  readonly kind: 'sum' | 'put' | 'done' | 'time' | 'resume' | 'warning'
  readonly value: string
  readonly atMs: number
}

export type Line = Hold | Fact

/** The monotonic clock, which all processes of a machine share. */
export function nowMs(): number {
  return Number(process.hrtime.bigint()) / 1e6
}

export class Journal {
  readonly #file: string

  constructor(file: string) {
    this.#file = file
  }

  note(kind: Fact['kind'], value: string | number): void {
    this.#append({ kind, value: String(value), atMs: nowMs() })
  }

  /**
   * Runs `work`. Notes its span if the owner still holds afterwards, because a lost owner stays
   * lost.
   */
  async hold(
    path: string,
    share: number,
    isHeld: () => boolean,
    work: () => Promise<unknown>,
  ): Promise<void> {
    const fromMs = nowMs()
    await work()
    const toMs = nowMs()
    if (isHeld()) this.#append({ kind: 'hold', path, share, fromMs, toMs })
  }

  read(): Line[] {
    const lines = readFileSync(this.#file, 'utf8').split('\n').slice(0, -1)
    return lines.map((line) => JSON.parse(line) as Line)
  }

  #append(line: Line): void {
    appendFileSync(this.#file, `${JSON.stringify(line)}\n`)
  }
}
