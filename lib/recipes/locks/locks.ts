/**
 * The Web Locks API across processes and machines. Each name is a `ReadWriteLock` below one path.
 */
import { codeOf } from '../../core/base/kind.js'
import { joinPath } from '../../core/protocol/path.js'
import { onAbort, throwIfAborted } from '../../app/api/abort.js'
import {
  checkRequestOptions,
  badArguments,
  checkOptions,
  checkSignal,
  describe,
} from '../../app/api/arguments.js'
import type { RequestOptions } from '../../app/api/arguments.js'
import { attempt, Deferred } from '../../app/api/deferred.js'
import { decodeName, encodeName } from '../../app/api/names.js'
import { ignore, ignoring } from '../../app/api/ignored-errors.js'
import { errorName } from '../../app/api/log.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import type { DefaultSession } from '../../app/session/default-session.js'
import type { Mirror } from '../../app/session/state/mirror.js'
import { contendersOf } from '../common/contenders.js'
import { quiet, rejectCall, checkRecipeArgs } from '../common/call-lifecycle.js'
import { mirrored, childrenOf } from '../common/reads.js'
import { keepUntilRelease } from '../common/ownership.js'
import type { LockHandle } from '../common/ownership.js'
import { requestInOrder, trackWithdrawal, tryInOrder, whenSent } from './locks-order.js'
import { isReader, ReadWriteLock, READ_WRITE_RULE } from './read-write-lock.js'
import { abortable } from '../common/requests.js'
import { log } from './lock-log.js'
import { checkArgumentCount, refuseSurplusArguments } from '../../app/api/surplus-arguments.js'

/** A client tries at most this often to read all requests as of one moment. */
const QUERY_ROUNDS_MAX = 8

/** UTF-16 code units of a name. Each takes up to six bytes of a path. */
const NAME_UNITS_MAX = 512

/**
 * The mode of a request to {@link Locks}. A name has either one `'exclusive'` holder, or any number
 * of `'shared'` holders.
 */
export type LockMode = 'exclusive' | 'shared'

/** The options of {@link Locks.request}. An unknown option is a `TypeError`. */
export interface LockRequestOptions {
  /**
   * Whether to hold the lock alone, or together with other `'shared'` holders.
   *
   * @default 'exclusive'
   */
  readonly mode?: LockMode | undefined
  /**
   * Do not wait: if the lock is not available, call the function with `null`. It also gets `null`
   * while the session's lease has lapsed, or while another session makes such a request.
   *
   * @default false
   */
  readonly ifAvailable?: boolean | undefined
  /**
   * Aborts the wait. Has no effect once the function runs. Cannot be combined with `ifAvailable`.
   */
  readonly signal?: AbortSignal | undefined
  /**
   * Not supported: `true` rejects with `NotSupportedError`, because two processes would hold the
   * lock at once.
   */
  readonly steal?: false | undefined
}

interface LockRequest {
  readonly name: string
  readonly mode: LockMode
  readonly ifAvailable: boolean
  readonly signal: AbortSignal | undefined
  readonly run: (lock: unknown) => unknown
}

/**
 * The lock that {@link Locks.request} passes to its function: the Web Locks `Lock`, with the fields
 * of a {@link LockHandle}.
 */
export interface GrantedLock<S extends Coordinator = DefaultSession> extends Pick<
  LockHandle<S>,
  'token' | 'held' | 'lost'
> {
  /**
   * The session in which the lock was acquired. It does not resume, so its writes never take effect
   * after it has expired.
   */
  readonly session: S
  /** The name that was requested. */
  readonly name: string
  /** The mode in which the lock is held. */
  readonly mode: LockMode
}

/** A held or pending request in the result of {@link Locks.query}. */
export interface LockInfo {
  /** The name that was requested. */
  readonly name: string
  /** The mode that was requested. */
  readonly mode: LockMode
  /** The id of the session that has made the request. */
  readonly clientId: string
}

/**
 * The result of {@link Locks.query}: the requests of all processes. Both lists are in the order of
 * the requests.
 */
export interface LocksSnapshot {
  /** The requests that hold their lock. */
  readonly held: LockInfo[]
  /** The requests that are waiting. */
  readonly pending: LockInfo[]
}

/**
 * Distributed locks by name, with the Web Locks API of `navigator.locks`.
 *
 * The requests for one name are granted in order. Unlike in the standard, requests for different
 * names may be granted in any order. Each name is the {@link ReadWriteLock} at
 * `${path}/${encodeName(name)}`; a {@link Lock} at that path does not exclude it.
 *
 * @see https://w3c.github.io/web-locks/
 * @example
 * ```ts
 * import { join } from 'vivarium'
 * import { Locks } from 'vivarium/recipes'
 *
 * const zk = await join({ dir: './data', resume: true })
 * const locks = new Locks(zk, '/orders')
 *
 * await locks.request('order/17', async (lock) => {
 *   console.log(`holding ${lock.name}`) // prints: holding order/17
 * })
 * await zk.close()
 * ```
 */
export class Locks<S extends Coordinator = DefaultSession> {
  /** The path that was passed to the constructor. */
  readonly path: string
  readonly #session: Coordinator

  /**
   * Creates the object, and sends no request. All processes that use the same path share the locks.
   *
   * @throws TypeError (`BAD_ARGUMENTS`) if the session or the path is invalid.
   */
  constructor(session: S, path: string) {
    checkArgumentCount('new Locks(session, path)', arguments)
    checkRecipeArgs(session, path)
    this.path = path
    this.#session = session
  }

  /**
   * Waits for the exclusive lock with this name, calls `run`, and releases the lock when the result
   * of `run` settles. Locks are not re-entrant.
   *
   * @param name At most 512 UTF-16 code units. It must not begin with `-`, so put a prefix before
   *   an id: `user/${id}`.
   * @returns The result of `run`, after the release.
   * @throws `lock.lost.reason` as soon as the lock is lost. `run` continues, so pass `lock.lost` to
   *   whatever it waits for. After a step of the clock, the next request waits for `run`, as
   *   {@link Lockable.with} describes.
   * @throws TypeError (`BAD_ARGUMENTS`) if the name is too long, or DOMException
   *   `NotSupportedError` if it begins with `-`.
   */
  request<T>(name: string, run: (lock: GrantedLock<S>) => T): Promise<Awaited<T>>
  /**
   * Waits for the lock in the given `mode`, calls `run`, and releases the lock when the result of
   * `run` settles.
   *
   * @param name At most 512 UTF-16 code units. It must not begin with `-`.
   * @returns The result of `run`, after the release.
   * @throws `signal.reason` if the signal is aborted while the request waits.
   * @throws `lock.lost.reason` as soon as the lock is lost, even if `run` continues.
   */
  request<T>(
    name: string,
    options: LockRequestOptions & { readonly ifAvailable?: false | undefined },
    run: (lock: GrantedLock<S>) => T,
  ): Promise<Awaited<T>>
  /**
   * Calls `run` with the lock, and releases the lock when the result of `run` settles. With
   * `ifAvailable`, `run` gets `null` if the request would have to wait.
   *
   * @param name At most 512 UTF-16 code units. It must not begin with `-`.
   * @returns The result of `run`, after the release.
   * @throws DOMException `NotSupportedError` if `ifAvailable` is combined with `signal`.
   * @throws `lock.lost.reason` as soon as the lock is lost, even if `run` continues.
   */
  request<T>(
    name: string,
    options: LockRequestOptions,
    run: (lock: GrantedLock<S> | null) => T,
  ): Promise<Awaited<T>>
  request(name: string, ...rest: readonly unknown[]): Promise<unknown> {
    return attempt(() => {
      const answer = new Deferred<unknown>()
      answer.waitsFor(this.#serve(toRequest(name, rest), answer))
      return answer.promise
    })
  }

  /**
   * Lists the held and pending requests of all processes, as they were at one moment during the
   * call. On a client, if the requests change without pause, the entries may come from different
   * moments during the call.
   */
  query(options?: RequestOptions): Promise<LocksSnapshot> {
    return quiet(this.#session, options?.signal, this.#query(options))
  }

  /** Acquires the lock, runs the request's function, and settles `answer`. Never rejects. */
  async #serve(request: LockRequest, answer: Deferred<unknown>): Promise<void> {
    const { signal, ifAvailable } = request
    // A drain waits for the function even after the lock is lost.
    const endJob = this.#session.jobs.begin({ name: `the lock ${this.#pathOf(request.name)}` })
    try {
      let handle = await this.#acquire(request)
      // The abort or the loss may come between the grant and this code.
      while (handle !== undefined && (!handle.held || signal?.aborted === true)) {
        handle.release().catch(ignoring('release a lock'))
        handle = ifAvailable ? undefined : await this.#acquire(request)
      }
      await runWith(handle, request, answer).catch((error: unknown) => answer.reject(error))
    } catch (error) {
      rejectCall(answer, this.#session, signal, error)
    }
    endJob()
  }

  async #acquire(request: LockRequest): Promise<LockHandle<Coordinator> | undefined> {
    const { name, mode, ifAvailable, signal } = request
    throwIfAborted(signal)
    const [session, path] = [this.#session, this.path]
    const both = new ReadWriteLock(session, this.#pathOf(name))
    const lock = mode === 'shared' ? both.read : both.write
    if (ifAvailable) return tryInOrder(session, path, request, () => lock.tryAcquire())
    const stop = signal && onAbort(signal, () => trackWithdrawal(session, path))
    try {
      const acquiring = requestInOrder(session, path, name, () => lock.acquire({ signal }))
      return await abortable(
        acquiring,
        signal,
        (late) => void late.release().catch(ignoring('release a lock')),
      )
    } finally {
      stop?.()
    }
  }

  async #query(options: RequestOptions | undefined): Promise<LocksSnapshot> {
    checkRequestOptions(options)
    const session = this.#session
    const sent = whenSent(session, this.path)
    if (sent !== undefined) await abortable(sent, options?.signal)
    return mirrored(session, this.path, 'atomicSubtree', (mirror) => this.#read(mirror, options))
  }

  async #read(mirror: Mirror, options: RequestOptions | undefined): Promise<LocksSnapshot> {
    for (let round = 1; ; round++) {
      await this.#session.patient.sync('/', options)
      if (!mirror.isExact && round < QUERY_ROUNDS_MAX) continue
      try {
        return this.#snapshot()
      } catch (error) {
        // CONNECTION_LOSS: the replica has diverged. The next sync waits for its repair.
        if (codeOf(error) !== 'CONNECTION_LOSS') throw error
      }
    }
  }

  #snapshot(): LocksSnapshot {
    const session = this.#session
    const found: { info: LockInfo; czxid: number; isHeld: boolean }[] = []
    for (const child of childrenOf(session, this.path)) {
      const name = toName(child)
      if (name === undefined) continue
      const contenders = contendersOf(session, joinPath(this.path, child), READ_WRITE_RULE.labels)
      let isHeld = true
      for (const [index, contender] of contenders.entries()) {
        const before = contenders[index - 1]
        isHeld &&= before === undefined || READ_WRITE_RULE.admits(contender, index, before)
        const { czxid = 0, ephemeralOwner = 0 } = session.local.existsSync(contender.path) ?? {}
        const mode = isReader(contender) ? 'shared' : 'exclusive'
        found.push({ info: { name, mode, clientId: String(ephemeralOwner) }, czxid, isHeld })
      }
    }
    const snapshot: LocksSnapshot = { held: [], pending: [] }
    for (const { info, isHeld } of found.sort((left, right) => left.czxid - right.czxid))
      snapshot[isHeld ? 'held' : 'pending'].push(info)
    return snapshot
  }

  #pathOf(name: string): string {
    return joinPath(this.path, encodeName(name))
  }
}

/**
 * Runs the function and releases the lock. Rejects with the error of the function or of the
 * release.
 */
async function runWith(
  handle: LockHandle<Coordinator> | undefined,
  { name, mode, run }: LockRequest,
  answer: Deferred<unknown>,
): Promise<void> {
  if (handle === undefined) return answer.resolve(await run(null))
  const { token, lost, session } = handle
  keepUntilRelease(handle)
  onAbort(lost, () => {
    if (codeOf(lost.reason) === 'SESSION_CLOSED') answer.rejectQuietly(lost.reason)
    else answer.reject(lost.reason)
  })
  const lock: GrantedLock<Coordinator> = {
    name,
    mode,
    token,
    lost,
    session,
    get held() {
      return handle.held
    },
  }
  const [outcome] = await Promise.allSettled([
    attempt(() => Promise.resolve(session.jobs.call(run(Object.freeze(lock))))),
  ])
  // Reading `held` detects a loss that no event has reported yet.
  if (!handle.held) {
    if (log.isEnabled && outcome.status === 'rejected')
      log.debug('the function of the lost lock %s has thrown %s', name, errorName(outcome.reason))
    return void handle.release().catch(ignoring('release a lock'))
  }
  const [release] = await Promise.allSettled([handle.release()])
  if (outcome.status === 'rejected') {
    if (release.status === 'rejected') ignore(release.reason, 'release a lock')
    throw outcome.reason
  }
  if (release.status === 'rejected') throw release.reason
  answer.resolve(outcome.value)
}

/** @returns `undefined` for a znode that no request has created. */
function toName(child: string): string | undefined {
  try {
    return decodeName(child)
  } catch (error) {
    ignore(error, 'decode the name of a lock', 'BAD_ARGUMENTS')
    return undefined
  }
}

/**
 * Checks the arguments of `request`, with the errors of the standard.
 *
 * @throws TypeError (`BAD_ARGUMENTS`), a DOMException `NotSupportedError`, or the reason of an
 *   aborted signal.
 */
function toRequest(rawName: unknown, rest: readonly unknown[]): LockRequest {
  if (typeof rawName === 'symbol') throw badArguments('the name of a lock must not be a symbol')
  const name = String(rawName)
  const [options, run] = rest.length > 1 ? rest : [undefined, rest[0]]
  if (typeof run !== 'function')
    throw badArguments(`the last argument of 'request' must be a function, not ${describe(run)}`)
  checkOptions((options ?? undefined) as LockRequestOptions | undefined, {
    mode: true,
    ifAvailable: true,
    signal: true,
    steal: true,
  })
  const fields: { readonly [Name in keyof LockRequestOptions]?: unknown } = options ?? {}
  const { mode = 'exclusive', ifAvailable, signal, steal } = fields
  if (mode !== 'exclusive' && mode !== 'shared')
    throw badArguments(`option 'mode' must be 'exclusive' or 'shared', not ${describe(mode)}`)
  checkSignal(signal)
  if (name.length > NAME_UNITS_MAX) {
    const limit = `at most ${NAME_UNITS_MAX} UTF-16 code units`
    throw badArguments(`the name of a lock may have ${limit}, not ${name.length}`)
  }
  if (name.startsWith('-'))
    throw unsupported(`the standard reserves names that begin with '-', such as ${describe(name)}`)
  if (steal) throw unsupported("option 'steal' is refused: two processes would hold the lock")
  if (ifAvailable && signal !== undefined)
    throw unsupported("the options 'ifAvailable' and 'signal' cannot be combined")
  return { name, mode, ifAvailable: Boolean(ifAvailable), signal, run: run as LockRequest['run'] }
}

function unsupported(message: string): DOMException {
  return new DOMException(message, 'NotSupportedError')
}

refuseSurplusArguments(Locks.prototype, {
  rejecting: ['request(name, options, run)', 'query(options)'],
})
