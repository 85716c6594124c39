/** What decides whose turn it is in a queue, and what a waiting call sees of that queue. */
import type { Contender } from '../common/contenders.js'
import type { Entry, EntryOptions } from '../common/entry.js'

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

/** A queue, and the contender that enters it. Its session must not resume, because it owns the contender's znode. */
export interface TurnRules extends EntryOptions {
  readonly rule: Rule
  /** Gets the data of the queue's znode. Throws if this contender must not enter the queue. Needs `queueData`. */
  readonly check?: ((data: string) => void) | undefined
}

/** `gone`: the contender's own znode was deleted by another client. */
export type TurnState = 'turn' | 'wait' | 'gone'

/** What one call sees of its queue. Only a client has the optional methods, because it must ask a server. */
export interface Outlook {
  /** The create of the call's znode was just sent. A listing behind it saves a round trip. */
  onEnter?(): void
  /** Resolves when `isTaken` has a new answer, or when `turnOf` has one for that entry. */
  look?(entry?: Entry): Promise<void>
  /** @throws The error of a read or of `TurnRules.check`. */
  turnOf(entry: Entry): TurnState
  /**
   * Calls `wake` when that contender may have its turn or its znode may be gone.
   *
   * @returns The function that ends these calls.
   */
  onTurn(entry: Entry, wake: () => void): () => void
  /** True if a new contender would have to wait, as far as this process knows. */
  isTaken(): boolean
  end(): void
}
