/**
 * The contenders of one queue as a session sees them, and which of them have their turn.
 *
 * All waiting calls of the session share one line. It reads the contenders once, and then follows them by a watch. So
 * each arrival and departure takes constant time, and wakes only the calls whose turn has come.
 */
import { Fifo } from '../../core/base/fifo.js'
import { codeOf } from '../../core/base/kind.js'
import { nameOf, parentOf } from '../../core/protocol/path.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { contendersOf, isLabelled, parseContender } from '../common/contenders.js'
import type { Contender } from '../common/contenders.js'
import { observe } from '../common/persistent-watch.js'
import type { Stat, WatchEvent } from '../common/persistent-watch.js'
import { PerPath } from '../common/per-path.js'
import type { Rule } from './turn-rules.js'

/** The line is read again if it keeps this many more departed contenders than present ones. */
const DEPARTED_MAX = 64

type News = Pick<WatchEvent, 'type' | 'path'>

const lines = new PerPath<Line>()

export class Line {
  readonly #session: Coordinator
  readonly #path: string
  readonly #rule: Rule
  readonly #stops: (() => void)[]
  #users = 0
  /** The stat of the queue's znode for which the fields below are right; `undefined` if they must be read again. */
  #seen: Stat | null | undefined
  #present = new Map<string, Contender>()
  /** The names of the contenders that have their turn. */
  readonly #admitted = new Set<string>()
  #latest: Contender | undefined
  /** The other contenders in their order, among them departed ones. */
  readonly #waiting = new Fifo<Contender>()
  #sequenceMax = -1
  readonly #wakers = new Map<string, () => void>()

  private constructor(session: Coordinator, path: string, rule: Rule) {
    this.#session = session
    this.#path = path
    this.#rule = rule
    const onEvent = (event: WatchEvent): void => this.#follow(event)
    // The repair of a diverged replica can change the contenders without changing the stat of the queue.
    const onState = (): void => {
      this.#seen = undefined
      this.#follow(undefined)
    }
    // The second mode also reports a contender whose ACL hides it from the first.
    const modes = ['persistentRecursive', 'persistent'] as const
    this.#stops = [
      observe(session, path, modes, { onEvent, onState, onEnd: () => undefined }),
      lines.set(session, path, this, rule.name),
    ]
  }

  /** Returns the session's line of that queue. Call `release` when it is not needed any more. */
  static use(session: Coordinator, path: string, rule: Rule): Line {
    const line = lines.get(session, path, rule.name) ?? new Line(session, path, rule)
    line.#users += 1
    return line
  }

  release(): void {
    this.#users -= 1
    if (this.#users === 0) for (const stop of this.#stops) stop()
  }

  /** @throws The error of a Sync method, if the session refuses reads. */
  hasTurn(name: string): boolean {
    this.#update(undefined)
    return this.#admitted.has(name)
  }

  /** True if a new contender with that label would have its turn at once. Throws like `hasTurn`. */
  isOpenTo(label: string): boolean {
    this.#update(undefined)
    const newcomer = { path: '', name: '', label, sequence: this.#sequenceMax + 1 }
    return this.#admitted.size === this.#present.size && this.#admits(newcomer)
  }

  /** Returns the contender that came first. Throws like `hasTurn`. */
  first(): string | undefined {
    this.#update(undefined)
    return this.#admitted.values().next().value
  }

  /**
   * Calls `wake` when that contender has its turn or its znode is gone.
   *
   * @returns The function that ends these calls.
   */
  onTurn(name: string, wake: () => void): () => void {
    this.#wakers.set(name, wake)
    return () => this.#wakers.delete(name)
  }

  #follow(event: WatchEvent | undefined): void {
    try {
      this.#update(event)
    } catch (error) {
      // CONNECTION_LOSS: the replica has diverged, and a `state` event follows. Other errors reach the waiting calls
      // when they read the line.
      if (codeOf(error) !== 'CONNECTION_LOSS') this.#wake([...this.#wakers.keys()])
    }
  }

  /** `cversion` counts the creations and deletions of children. So it shows whether the event is the only news. */
  #update(event: WatchEvent | undefined): void {
    const stat = this.#session.local.existsSync(this.#path)
    const seen = this.#seen
    const isSameQueue = seen !== undefined && seen?.czxid === stat?.czxid
    const changes = isSameQueue ? (stat?.cversion ?? 0) - (seen?.cversion ?? 0) : Infinity
    if (changes === 0) return
    const applied = changes === 1 ? this.#apply(event ?? this.#comingEvent()) : undefined
    const gone = applied ?? this.#read(stat)
    this.#seen = stat
    this.#wake([...gone, ...this.#admit()])
  }

  /** Another watch of the same txn may read the line before the line has got its own event. */
  #comingEvent(): News | undefined {
    const { scope } = this.#session
    const queue = scope.toTreePath(this.#path)
    const change = this.#session
      .mirror(this.#path, 'children')
      .firing?.find(({ kind, parent }) => kind !== 'data' && parent === queue)
    if (change === undefined) return undefined
    const type = change.kind === 'created' ? 'NodeCreated' : 'NodeDeleted'
    return { type, path: scope.toClientPath(change.path) }
  }

  /** @returns The names of the contenders that have left; `undefined` if the line must be read again. */
  #apply(event: News | undefined): string[] | undefined {
    if (event === undefined || parentOf(event.path) !== this.#path) return undefined
    if (this.#waiting.length > 2 * this.#present.size + DEPARTED_MAX) return undefined
    const name = nameOf(event.path)
    if (event.type === 'NodeDeleted') {
      this.#present.delete(name)
      this.#admitted.delete(name)
      return [name]
    }
    if (event.type !== 'NodeCreated') return undefined
    const contender = parseContender(this.#path, name)
    if (contender === undefined || !isLabelled(contender, this.#rule.labels)) return []
    if (contender.sequence <= this.#sequenceMax) return undefined
    this.#append(contender)
    return []
  }

  /** @returns The names of the waiting calls whose znodes are gone. */
  #read(stat: Stat | null): string[] {
    const contenders =
      stat === null ? [] : contendersOf(this.#session, this.#path, this.#rule.labels)
    this.#present = new Map()
    this.#admitted.clear()
    this.#waiting.clear()
    this.#sequenceMax = -1
    for (const contender of contenders) this.#append(contender)
    return [...this.#wakers.keys()].filter((name) => !this.#present.has(name))
  }

  #append(contender: Contender): void {
    this.#present.set(contender.name, contender)
    this.#waiting.push(contender)
    this.#sequenceMax = contender.sequence
  }

  /** Gives the turn to the first waiting contenders, as far as the rule allows. Returns their names. */
  #admit(): string[] {
    const names: string[] = []
    for (let next; (next = this.#waiting.first) !== undefined; this.#waiting.shift()) {
      if (this.#present.get(next.name) !== next) continue
      if (!this.#admits(next)) break
      this.#admitted.add(next.name)
      this.#latest = next
      names.push(next.name)
    }
    return names
  }

  #admits(next: Contender): boolean {
    const count = this.#admitted.size
    return count === 0 || this.#latest === undefined || this.#rule.admits(next, count, this.#latest)
  }

  #wake(names: readonly string[]): void {
    for (const name of names) this.#wakers.get(name)?.()
  }
}
