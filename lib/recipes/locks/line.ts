/**
 * The contenders of one queue in their order, and which of them have their turn. Each arrival and departure takes constant
 * time. All waiting calls of a session share one line. A replica fills it from its tree (local-line.ts), and a client from
 * the listings of its server (listed-line.ts).
 */
import { Fifo } from '../../core/base/fifo.js'
import type { Contender } from '../common/contenders.js'
import type { OwnContender, EnterOptions } from '../common/entry.js'

/** Says which contenders may have their turn together. */
export interface Rule {
  /** Equal for equal rules. */
  readonly name: string
  /** The labels (name parts such as `lock-`) of the znodes that belong to the queue. */
  readonly labels: readonly string[]
  /** True if a contender can be replaced by another one in the same place. */
  readonly hasDowngrade?: boolean
  /** True if `next` may join the `count` contenders that have their turn. `latest` was the last to get it. */
  admits(next: Contender, count: number, latest: Contender): boolean
  /** Returns a few of the contenders before a waiting one. It cannot have its turn while all of these stay. */
  blockers(before: readonly Contender[], waiting: Contender): readonly Contender[]
}

/** The rule of a queue in which one contender at a time has its turn. */
export function oneAtATime(...labels: readonly string[]): Rule {
  return { name: String(labels), labels, admits: () => false, blockers: (all) => all.slice(-1) }
}

/** A contender and its queue. Its session must not resume, because it owns the contender's znode. */
export interface ContendOptions extends EnterOptions {
  readonly rule: Rule
  /** Gets the data of the queue's znode. Throws if this contender must not enter the queue. Needs `queueData`. */
  readonly check?: ((data: string) => void) | undefined
}

/** `gone`: the contender's own znode was deleted by another client. */
export type TurnState = 'turn' | 'wait' | 'gone'

/** What one call sees of its queue. Only a client has the optional methods, because it must ask a server. */
export interface ContenderView {
  /** The create of the call's znode was just sent. A listing behind it saves a round trip. */
  onEnter?(): void
  /** Resolves when `isTaken` has a new answer, or when `turnOf` has one for that contender. */
  refresh?(own?: OwnContender): Promise<void>
  /** @throws The error of a read or of `ContendOptions.check`. */
  turnOf(own: OwnContender): TurnState
  /** Like `Line.onTurn`. */
  onTurn(own: OwnContender, wake: () => void): () => void
  /** True if a new contender would have to wait, as far as this process knows. */
  isTaken(): boolean
  end(): void
}

/** A line drops its departed contenders when it has this many more of them than present ones. */
const DEPARTED_MAX = 64

/** Call `advance` after each change, and before the next read. */
export class Line {
  /** The contenders by name, in their order. */
  readonly present: Map<string, Contender> = new Map()
  /** The waiting calls by the names of their contenders. */
  readonly wakers: Map<string, () => void> = new Map()
  readonly #rule: Rule
  /** The names of the contenders that have their turn. */
  readonly #admitted = new Set<string>()
  #latest: Contender | undefined
  /** The other contenders in their order, among them departed ones. */
  readonly #waiting = new Fifo<Contender>()
  #sequenceMax = -1

  constructor(rule: Rule) {
    this.#rule = rule
  }

  /** The name of the contender that came first. */
  get first(): string | undefined {
    return this.#admitted.values().next().value
  }

  hasTurn(name: string): boolean {
    return this.#admitted.has(name)
  }

  /** True if a new contender with that label would have its turn at once. */
  isOpenTo(label: string): boolean {
    const newcomer = { path: '', name: '', label, sequence: this.#sequenceMax + 1 }
    return this.#admitted.size === this.present.size && this.#admits(newcomer)
  }

  /**
   * Calls `wake` when that contender may have its turn or its znode may be gone.
   *
   * @returns The function that ends these calls.
   */
  onTurn(name: string, wake: () => void): () => void {
    this.wakers.set(name, wake)
    return () => {
      if (this.wakers.get(name) === wake) this.wakers.delete(name)
    }
  }

  replace(contenders: readonly Contender[]): void {
    this.present.clear()
    this.#admitted.clear()
    this.#waiting.clear()
    for (const contender of contenders) this.append(contender)
    this.#sequenceMax = contenders.at(-1)?.sequence ?? -1
  }

  /** False if the contender belongs before one that the line has had. */
  isLast({ sequence }: Contender): boolean {
    return sequence > this.#sequenceMax
  }

  append(contender: Contender): void {
    this.present.set(contender.name, contender)
    this.#waiting.push(contender)
    this.#sequenceMax = contender.sequence
  }

  remove(name: string): void {
    this.present.delete(name)
    this.#admitted.delete(name)
    if (this.#waiting.length > 2 * this.present.size + DEPARTED_MAX)
      this.replace([...this.present.values()])
  }

  /** Gives the turn to the first waiting contenders, as far as the rule allows. Wakes their calls, and those of `others`. */
  advance(others: Iterable<string>): void {
    const names = [...others]
    for (let next; (next = this.#waiting.first) !== undefined; this.#waiting.shift()) {
      if (this.present.get(next.name) !== next) continue
      if (!this.#admits(next)) break
      this.#admitted.add(next.name)
      this.#latest = next
      names.push(next.name)
    }
    for (const name of names) this.wakers.get(name)?.()
  }

  #admits(next: Contender): boolean {
    const count = this.#admitted.size
    return count === 0 || this.#latest === undefined || this.#rule.admits(next, count, this.#latest)
  }
}
