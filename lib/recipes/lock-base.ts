/**
 * The common part of all locks: it checks arguments, has the method `with`, and releases all its handles when the lock
 * object is disposed of. A `Contest` decides who gets the lock.
 */
import { onAbort } from '../session/abort.js'
import {
  badArguments,
  checkOptions,
  checkPath,
  checkSignal,
  describe,
} from '../session/arguments.js'
import { Session } from '../session/session.js'
import type { Entry } from './entry.js'
import { quietAtEnd } from './life.js'
import type { AcquireOptions, Lockable, LockHandle } from './lock-handle.js'
import { Ownership } from './ownership.js'
import { contend, contendNow } from './waiting.js'
import type { Queue } from './waiting.js'

type Own = Pick<Entry, 'path' | 'czxid'>

/** A lock's algorithm. Its methods acquire the lock, and call `take` when this session certainly owns it. */
export interface Contest {
  contend<T>(signal: AbortSignal, take: (own: Own) => T): Promise<T>
  contendNow<T>(signal: AbortSignal, take: (own: Own) => T): Promise<T | undefined>
}

/**
 * Wraps an acquired znode in an `Ownership`, which is released when the lock object is disposed of. The ownership may
 * already be lost when it is returned. Default of `token`: the znode's czxid.
 */
export type Adopt = (own: Own, token?: number) => Ownership

/** Makes the handle that `acquire` returns. */
type Shape<Handle> = (ownership: Ownership, adopt: Adopt) => Handle

export class LockBase<Handle extends LockHandle = LockHandle> implements Lockable<Handle> {
  readonly path: string
  readonly #session: Session
  readonly #contest: Contest
  readonly #shape: Shape<Handle>
  /** The ownerships that were acquired through this object and not released yet. */
  readonly #held = new Set<Ownership>()
  readonly #disposal = new AbortController()

  constructor(session: Session, path: string, contest: Contest, shape: Shape<Handle>) {
    this.#session = session
    this.path = path
    this.#contest = contest
    this.#shape = shape
  }

  acquire(options?: AcquireOptions): Promise<Handle> {
    const acquiring = this.#until(options, (signal) => this.#contest.contend(signal, this.#take))
    return quietAtEnd(this.#session, acquiring)
  }

  tryAcquire(options?: AcquireOptions): Promise<Handle | undefined> {
    const trying = this.#until(options, (signal) => this.#contest.contendNow(signal, this.#take))
    return quietAtEnd(this.#session, trying)
  }

  async with<T>(run: (handle: Handle) => T | Promise<T>, options?: AcquireOptions): Promise<T> {
    if (typeof run !== 'function')
      throw badArguments(`'with' expects a function, not ${describe(run)}`)
    const handle = await this.acquire(options)
    let result: T
    try {
      result = await run(handle)
    } catch (error) {
      // An error of the release is ignored, because the caller needs the error of `run`.
      await handle.release().catch(() => undefined)
      throw error
    }
    await handle.release()
    return result
  }

  /** Releases everything that was acquired through this object. Its waiting and later calls of `acquire` reject. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#disposal.abort(new DOMException(`the lock ${this.path} was disposed of`, 'AbortError'))
    await Promise.all([...this.#held].map((ownership) => ownership.release()))
  }

  readonly #adopt: Adopt = (own, token) => {
    const ownership: Ownership = new Ownership(
      this.#session,
      own,
      () => this.#held.delete(ownership),
      token,
    )
    this.#held.add(ownership)
    // The lock object may have been disposed of while the request that created the znode was in flight.
    if (this.#disposal.signal.aborted) ownership.release().catch(() => undefined)
    else ownership.check()
    return ownership
  }

  readonly #take = (own: Own): Handle => this.#shape(this.#adopt(own), this.#adopt)

  async #until<T>(
    options: AcquireOptions | undefined,
    run: (signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    checkOptions(options, ['signal'])
    checkSignal(options?.signal)
    // `AbortSignal.any` is not used, because the memory that it attaches to a long-lived signal is freed late or never.
    const either = new AbortController()
    const signals = [options?.signal, this.#disposal.signal].filter((each) => each !== undefined)
    for (const signal of signals) signal.throwIfAborted()
    const stops = signals.map((signal) => onAbort(signal, () => either.abort(signal.reason)))
    try {
      return await run(either.signal)
    } finally {
      for (const stop of stops) stop()
    }
  }
}

/** @throws TypeError (`BAD_ARGUMENTS`) if `session` is not a session or `path` is invalid. */
export function checkPlace(session: unknown, path: unknown): void {
  if (!(session instanceof Session)) {
    throw badArguments(`the first argument of a recipe must be a session, not ${describe(session)}`)
  }
  checkPath(path)
}

export function queued(queue: Queue): Contest {
  return {
    contend: (signal, take) => contend(queue, signal, take),
    contendNow: (signal, take) => contendNow(queue, signal, take),
  }
}

export function plainHandle(ownership: Ownership): LockHandle {
  return ownership
}
