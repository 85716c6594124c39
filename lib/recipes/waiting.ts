/**
 * Makes a contender (for a lock, a permit or leadership) wait for its turn. The contender reads the local state, which
 * contains all earlier contenders. It sets one-shot watches only on the contenders that block it. A watch fires before
 * any read can see the change. So a contender wakes only if its situation may have changed, and waiting sends no
 * requests to the ensemble.
 */
import { codeOf } from '../base/kind.js'
import { onAbort } from '../session/abort.js'
import { abortable } from './requests.js'
import { contendersOf } from './contenders.js'
import type { Contender } from './contenders.js'
import { enter, leave } from './entry.js'
import type { EntryOptions, Entry } from './entry.js'
import { endOf, onAliveChange } from './life.js'

/** The rules by which contenders (for a lock, a permit or leadership) get their turn. */
export interface Queue extends EntryOptions {
  /** The labels (name parts such as `lock-`) of the znodes in this queue. Default: only `label`. */
  readonly labels?: readonly string[]
  /**
   * Returns the contenders that `contenders[index]` must watch; an empty list if it may proceed. Only the deletion of a
   * watched contender wakes it. So the list must be such that it cannot proceed before one of them is deleted.
   */
  blockers(contenders: readonly Contender[], index: number): readonly Contender[]
  /** Throws if this contender must not enter the queue. */
  check?(): void
}

type TurnState =
  | { readonly kind: 'turn' }
  | { readonly kind: 'wait'; readonly for: readonly Contender[] }
  /** The contender's own znode was deleted by another client. */
  | { readonly kind: 'gone' }

type Outcome<T> = { readonly kind: 'taken'; readonly value: T } | { readonly kind: 'gone' }

/**
 * Adds a contender to the queue and waits for its turn, without a time limit. If the contender's znode is deleted
 * meanwhile, a new znode is created at the end of the queue. A call that rejects removes its watches and its znode.
 *
 * @param take Called at the moment when the contender has its turn and the session's lease is valid. Must not throw.
 * @throws `signal.reason` if the signal is aborted.
 * @throws The error that ended the session, if it ends first.
 * @throws The error of `queue.check`, if it throws.
 */
export async function contend<T>(
  queue: Queue,
  signal: AbortSignal | undefined,
  take: (entry: Entry) => T,
): Promise<T> {
  for (;;) {
    const entry = await enter(queue, signal)
    try {
      const outcome = await new Waiting(queue, entry, take).end(signal)
      if (outcome.kind === 'taken') return outcome.value
    } catch (error) {
      leaveQuietly(queue, entry)
      throw error
    }
  }
}

/** Like `contend`, but if it would have to wait, it leaves the queue and resolves with `undefined`. */
export async function contendNow<T>(
  queue: Queue,
  signal: AbortSignal | undefined,
  take: (entry: Entry) => T,
): Promise<T | undefined> {
  if (isTaken(queue)) {
    // The local state may be stale. Check with a sync, not by entering the queue: a new znode could block others.
    await queue.session.sync('/', { signal })
    if (isTaken(queue)) return undefined
  }
  const entry = await enter(queue, signal)
  try {
    if (turnOf(queue, entry).kind === 'turn' && queue.session.alive) return take(entry)
  } catch (error) {
    leaveQuietly(queue, entry)
    throw error
  }
  await abortable(leave(queue.session, entry.path), signal, () => undefined)
  return undefined
}

class Waiting<T> {
  readonly #queue: Queue
  readonly #entry: Entry
  readonly #take: (entry: Entry) => T
  /** The paths with a watch of this object. */
  readonly #watched = new Set<string>()
  readonly #promise: Promise<Outcome<T>>
  #resolve: (outcome: Outcome<T>) => void = () => undefined
  #reject: (error: unknown) => void = () => undefined
  #isOver = false
  #stopLife: (() => void) | undefined
  #stopAbort: (() => void) | undefined

  constructor(queue: Queue, entry: Entry, take: (entry: Entry) => T) {
    this.#queue = queue
    this.#entry = entry
    this.#take = take
    this.#promise = new Promise((resolve, reject) => {
      this.#resolve = resolve
      this.#reject = reject
    })
  }

  /** Resolves when it is the contender's turn or its znode was deleted. Call it once. */
  end(signal: AbortSignal | undefined): Promise<Outcome<T>> {
    this.#stopLife = onAliveChange(this.#queue.session, this.#check)
    this.#stopAbort = signal && onAbort(signal, () => this.#fail(signal.reason))
    if (signal?.aborted === true) this.#fail(signal.reason)
    this.#check()
    return this.#promise
  }

  /**
   * Checks whether the contender's turn has come. This function is also the listener of the watches. Registering the
   * same function again on a path adds no second watch.
   */
  readonly #check = (): void => {
    if (this.#isOver) return
    try {
      const state = turnOf(this.#queue, this.#entry)
      if (state.kind === 'wait') return this.#watch(state.for)
      if (state.kind === 'gone') return this.#finish(() => this.#resolve({ kind: 'gone' }))
      // A session whose lease has lapsed cannot own anything. The next change of its state calls this function again.
      if (!this.#queue.session.alive) return
      this.#finish(() => this.#resolve({ kind: 'taken', value: this.#take(this.#entry) }))
    } catch (error) {
      // CONNECTION_LOSS: the replica has diverged. The session's next state event calls this function again.
      if (codeOf(error) !== 'CONNECTION_LOSS') this.#fail(endOf(this.#queue.session) ?? error)
    }
  }

  #watch(blockers: readonly Contender[]): void {
    for (const { path } of blockers) {
      this.#queue.session.existsSync(path, { watch: this.#check })
      this.#watched.add(path)
    }
  }

  #fail(reason: unknown): void {
    this.#finish(() => this.#reject(reason))
  }

  #finish(settle: () => void): void {
    if (this.#isOver) return
    this.#isOver = true
    this.#stopLife?.()
    this.#stopAbort?.()
    for (const path of this.#watched) unwatch(this.#queue, path, this.#check)
    settle()
  }
}

/** Tells whether the contender has its turn, must wait, or has lost its znode. */
function turnOf(queue: Queue, { path, name, czxid }: Entry): TurnState {
  if (queue.session.existsSync(path)?.czxid !== czxid) return { kind: 'gone' }
  queue.check?.()
  const contenders = contendersIn(queue)
  const index = contenders.findIndex((contender) => contender.name === name)
  const blockers = queue.blockers(contenders, index)
  return blockers.length === 0 ? { kind: 'turn' } : { kind: 'wait', for: blockers }
}

function contendersIn({ session, path, label, labels = [label] }: Queue): Contender[] {
  return contendersOf(session, path, labels)
}

/** True if a new contender would have to wait, according to this process's copy of the tree. */
function isTaken(queue: Queue): boolean {
  try {
    const contenders = contendersIn(queue)
    queue.check?.()
    const sequence = (contenders.at(-1)?.sequence ?? 0) + 1
    const newcomer = { path: '', name: '', label: queue.label, sequence }
    return queue.blockers([...contenders, newcomer], contenders.length).length > 0
  } catch {
    // The queue does not exist, or `check` threw. The local state may be stale, so let the caller try to enter.
    return false
  }
}

function unwatch({ session }: Queue, path: string, listener: () => void): void {
  // The call rejects if the watch has fired already or the session has ended. Neither matters here.
  session.removeWatches(path, listener, { type: 'data' }).catch(() => undefined)
}

function leaveQuietly({ session }: Queue, { path }: Entry): void {
  leave(session, path).catch(() => undefined)
}
