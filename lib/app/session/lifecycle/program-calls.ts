/**
 * Keeps a drain or a `stop` from waiting for a job or listener that awaits it.
 *
 * The async context would not tell such a caller from one that has dropped the promise and goes on
 * working. V8's async stack trace does, and costs nothing until it is read: it lists the functions
 * that await the current one. So each call of the program is awaited by a function with a unique
 * name. If the trace lacks that name, as in another engine, the shutdown waits for the call.
 */
import { handledElsewhere } from '../../api/ignored-errors.js'
import { randomUUID } from 'node:crypto'
import { isPromise } from '../../../core/base/kind.js'
import { TransientMap } from '../../../core/base/transient.js'

/** Differs between the copies of this package, which can share a session. */
const NAME_PREFIX = `call_${randomUUID().slice(0, 8)}_`
const NAMES = /\bcall_[\da-f]{8}_\d+/g
/** An async function that returns a promise begins to wait for it only in a later microtask. */
const LINK_MICROTASKS = 3

let lastNumber = 0

interface ProgramCall {
  /** The objects whose shutdown waits for this call. */
  readonly owners: readonly object[]
  /** Set for a listener. Makes the call count as finished. */
  readonly release: (() => void) | undefined
  /** True while this call awaits a shutdown that would wait for it. */
  isShuttingDown?: boolean
}

/** The running calls of the program's asynchronous functions, in all sessions of a thread. */
export class ProgramCalls {
  readonly #running = new TransientMap<string, ProgramCall>()
  readonly #onChange = new Set<() => void>()

  /** Passes on the result of a job or of a lock's function. */
  job<T>(owners: readonly object[], result: T): T | Promise<Awaited<T>> {
    if (!isPromise(result)) return result
    return this.#track(result, { owners, release: undefined }) as Promise<Awaited<T>>
  }

  /**
   * Resolves when a listener has finished, or awaits a shutdown that would wait for it.
   *
   * @param result Must not reject.
   */
  listener(owners: readonly object[], result: Promise<void>): Promise<void> {
    return new Promise((release) => void this.#track(result, { owners, release }).then(release))
  }

  /**
   * Passes on the outcome of the shutdown of `owner`. A job cannot end, nor its outcome be stored,
   * while it awaits that. So such a job gets the result of `early` as soon as only such jobs are
   * left, and the shutdown goes on without its caller.
   */
  outcomeOf<T>(owner: object, shutdown: Promise<T>, early: () => Promise<T>): Promise<T> {
    return new ShutdownPromise(shutdown, () => this.#outcomeForCaller(owner, shutdown, early))
  }

  async #outcomeForCaller<T>(
    owner: object,
    shutdown: Promise<T>,
    early: () => Promise<T>,
  ): Promise<T> {
    for (let count = 0; count < LINK_MICROTASKS; count++) await Promise.resolve()
    const callers = this.#callers().filter(({ owners }) => owners.includes(owner))
    for (const { release } of callers) release?.()
    for (const call of callers) call.isShuttingDown = true
    for (const check of this.#onChange) check()
    if (callers.every(({ release }) => release !== undefined)) return shutdown
    let check = (): void => undefined
    const othersEnded = new Promise<void>((resolve) => {
      check = () => {
        for (const call of this.#running.values())
          if (call.isShuttingDown !== true && call.owners.includes(owner)) return
        resolve()
      }
    })
    this.#onChange.add(check)
    check()
    try {
      return await Promise.race([shutdown, othersEnded.then(early)])
    } finally {
      this.#onChange.delete(check)
      for (const call of callers) call.isShuttingDown = false
    }
  }

  #track<T>(result: PromiseLike<T>, call: ProgramCall): Promise<T> {
    const name = NAME_PREFIX + (lastNumber += 1)
    const awaiting = async (): Promise<T> => {
      try {
        return await result
      } finally {
        this.#running.delete(name)
        for (const check of this.#onChange) check()
      }
    }
    this.#running.set(name, call)
    return Object.defineProperty(awaiting, 'name', { value: name })()
  }

  /** The calls that await the running async function, directly or not. */
  #callers(): ProgramCall[] {
    if (this.#running.size === 0) return []
    return (stackTrace().match(NAMES) ?? []).flatMap((name) => this.#running.get(name) ?? [])
  }
}

/** Returns the whole stack trace, however the program has configured its own traces. */
function stackTrace(): string {
  const settings = {
    stackTraceLimit: Infinity,
    prepareStackTrace: (_error: Error, frames: readonly unknown[]) => frames.join('\n'),
  }
  const originals = Object.keys(settings).map((key) => [key, Reflect.get(Error, key)] as const)
  // `Error` may be frozen.
  for (const [key, value] of Object.entries(settings)) Reflect.set(Error, key, value)
  try {
    return String(new Error().stack)
  } finally {
    for (const [key, value] of originals) Reflect.set(Error, key, value)
  }
}

/**
 * Gives each `then` or `await` a promise of its own, because a stack trace ends at a promise with
 * several listeners.
 */
class ShutdownPromise<T> extends Promise<T> {
  readonly #forCaller: () => Promise<T>

  constructor(shutdown: Promise<T>, forCaller: () => Promise<T>) {
    super((resolve) => resolve(shutdown))
    this.#forCaller = forCaller
  }

  static override get [Symbol.species](): PromiseConstructor {
    return Promise
  }

  override then<Value = T, Other = never>(
    onValue?: ((value: T) => Value | PromiseLike<Value>) | null,
    onError?: ((reason: unknown) => Other | PromiseLike<Other>) | null,
  ): Promise<Value | Other> {
    // The caller's own promise rejects too. Without a caller, the rejection stays unhandled.
    void super.then(undefined, handledElsewhere)
    return this.#forCaller().then(onValue, onError)
  }
}
