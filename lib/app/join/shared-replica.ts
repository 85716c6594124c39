/**
 * Reference counting for a replica that all calls of `join` for its directory use. Each call holds
 * a *share*, and the replica closes when the last share is released. Frameworks need this, because
 * they load a module once per route, and again after each edit.
 *
 * The copies of this package in a thread share one registry of replicas for each protocol version.
 * A copy of another version finds the directory claimed.
 */
import { statSync } from 'node:fs'
import { isDeepStrictEqual } from 'node:util'
import { claimDirectory } from '../../shell/directory/claim.js'
import { PROTOCOL_VERSION } from '../../core/protocol/member.js'
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'
import { Deferred } from '../api/deferred.js'
import { handledElsewhere, ignore } from '../api/ignored-errors.js'
import type { OpenReplica } from './replica-handle.js'
import type { Session } from '../session/session.js'

const KEY = Symbol.for(`vivarium.replicas.${PROTOCOL_VERSION}`)

/**
 * The options that define a replica, by their public names. All calls of `join` must agree on them.
 */
export type Settings = Readonly<Record<string, unknown>>

export interface Share {
  readonly replica: OpenReplica
  /**
   * Announces that this share will be released, as at the start of a drain. Returns true if all
   * shares have announced that.
   */
  leave(): boolean
  /** Releases this share. Releasing the last share closes the replica. Idempotent. */
  close(timeoutMs: number): Promise<void>
}

export class SharedReplica {
  /**
   * The newest session for each value of the option `replace`; `undefined` if no `join` has
   * resolved with it.
   */
  readonly named: Map<string, Promise<Session | undefined>> = new Map()
  readonly #dir: string
  readonly #settings: Settings
  readonly #releaseClaim: () => void
  /** The signal of the first `join`, until that call has resolved. */
  #signal: AbortSignal | undefined
  /** Set when the first `join` has resolved. */
  #replica: OpenReplica | undefined
  #change = new Deferred<void>()
  /** The number of shares that are not released yet. */
  #open = 0
  /** The number of shares that have not called `leave`. */
  #staying = 0

  /** Returns the replica that this thread has in the directory. It may be starting or ending. */
  static of(dir: string): SharedReplica | undefined {
    return replicas().get(keyOf(dir))
  }

  /** @throws ZooKeeperError SLOT_TAKEN if other code of this process has the directory open. */
  constructor(dir: string, settings: Settings, signal: AbortSignal | undefined) {
    const key = keyOf(dir)
    this.#dir = dir
    this.#settings = settings
    this.#signal = signal
    this.#releaseClaim = claimDirectory(dir)
    replicas().set(key, this)
  }

  /** Resolves when the replica has started or ended. */
  get changed(): Promise<void> {
    return this.#change.promise
  }

  /** Returns the share of the call that has started the replica. */
  firstShare(replica: OpenReplica): Share {
    return this.#add(replica)
  }

  /** Called when the first `join` has its session. From now on, further calls get their shares. */
  started(replica: OpenReplica): void {
    this.#replica = replica
    this.#signal = undefined
    this.#announce()
  }

  /**
   * Called when the replica has recreated its deleted directory. Registers the new one, so that
   * further calls still share the replica.
   */
  alsoIn(dir: string): void {
    try {
      replicas().set(keyOf(dir), this)
    } catch (error) {
      // The directory was deleted again. The replica will report the next one.
      ignore(error, 'register a recreated directory', 'ENOENT')
    }
  }

  /** Called when the replica has released its files, or has failed to start. Idempotent. */
  ended(): void {
    this.#releaseClaim()
    for (const [key, replica] of replicas()) if (replica === this) replicas().delete(key)
    this.#announce()
  }

  /**
   * Returns a share for a further call of `join`.
   *
   * @returns `undefined` while the replica is starting or closing. Then wait for `changed`, and
   *   look up the replica again.
   * @throws ZooKeeperError SLOT_TAKEN if the replica has other settings. This is thrown without
   *   waiting for the start, because a replica with wrong settings may never start.
   */
  share(settings: Settings): Share | undefined {
    const replica = this.#replica
    if (replica?.isEnding === true) {
      // If only the View has failed, the replica's thread does not end by itself.
      // The `close` of the last share gets the same error.
      void replica.close().catch(handledElsewhere)
      return undefined
    }
    const isEnding = replica === undefined ? this.#signal?.aborted === true : this.#staying === 0
    if (isEnding) return undefined
    const other = Object.keys(settings).find((name) => {
      return !isDeepStrictEqual(settings[name], this.#settings[name])
    })
    if (other === undefined) return replica && this.#add(replica)
    throw new ZooKeeperError(
      'SLOT_TAKEN',
      `${this.#dir} is open in this process already, with another value of the option '${other}': use the same value, or close that replica first`,
    )
  }

  #add(replica: OpenReplica): Share {
    this.#open += 1
    this.#staying += 1
    let isStaying = true
    let closed: Promise<void> | undefined
    const leave = (): boolean => {
      if (isStaying && --this.#staying === 0) replica.leave()
      isStaying = false
      return this.#staying === 0
    }
    const close = async (timeoutMs: number): Promise<void> => {
      this.#open -= 1
      // A replica that closes hands its vote over by itself, and would report that job as cut off.
      if (this.#open === 0) await replica.closeWithin(timeoutMs)
      else leave()
    }
    return { replica, leave, close: (timeoutMs) => (closed ??= close(timeoutMs)) }
  }

  #announce(): void {
    this.#change.resolve()
    this.#change = new Deferred<void>()
  }
}

/** Identifies a directory by device and inode, so that all its paths give the same key. */
function keyOf(dir: string): string {
  const { dev, ino } = statSync(dir, { bigint: true })
  return `${dev} ${ino}`
}

function replicas(): Map<string, SharedReplica> {
  const shared: object = globalThis
  const known = shared as { [KEY]?: Map<string, SharedReplica> }
  known[KEY] ??= new Map()
  return known[KEY]
}
