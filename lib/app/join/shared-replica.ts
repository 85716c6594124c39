/**
 * A replica that all calls of `join` for its directory share. Each call has a share, and the replica ends with the last
 * one. Frameworks need this, because they load a module once per route, and again after each edit.
 *
 * All copies of this package in a thread know the same replicas. So other versions call the public members of
 * `SharedReplica` and `Share`, and these must keep their meaning.
 */
import { statSync } from 'node:fs'
import { isDeepStrictEqual } from 'node:util'
import { claimDirectory } from '../../shell/directory/claim.js'
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'
import { Deferred } from '../api/deferred.js'
import type { OpenReplica } from './replica-handle.js'
import type { Session } from '../session/session.js'

const KEY = Symbol.for('vivarium.replicas')

/** The options that define a replica, by their public names. All calls of `join` must agree on them. */
export type Settings = Readonly<Record<string, unknown>>

export interface Share {
  readonly replica: OpenReplica
  /** Announces that this share will end. @returns true if all other shares have announced that too. */
  leave(): boolean
  /** Ends this share. The last one closes the replica. Idempotent. */
  close(timeoutMs: number): Promise<void>
}

export class SharedReplica {
  /** The newest session for each value of the option `replace`; `undefined` if no `join` has resolved with it. */
  readonly named: Map<string, Promise<Session | undefined>> = new Map()
  readonly #dir: string
  readonly #settings: Settings
  readonly #releaseClaim: () => void
  /** The signal of the first `join`, until that call has resolved. */
  #signal: AbortSignal | undefined
  /** Set when the first `join` has resolved. */
  #replica: OpenReplica | undefined
  #change = new Deferred<void>()
  #open = 0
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

  /** The first `join` has its session. Further calls get their shares from now on. */
  started(replica: OpenReplica): void {
    this.#replica = replica
    this.#signal = undefined
    this.#announce()
  }

  /** The replica has created its directory again after a deletion. Further calls for the new directory share it too. */
  alsoIn(dir: string): void {
    try {
      replicas().set(keyOf(dir), this)
    } catch {
      // The directory was deleted again. The replica will report the next one.
    }
  }

  /** The replica has released its files, or has never started. Idempotent. */
  ended(): void {
    this.#releaseClaim()
    for (const [key, replica] of replicas()) if (replica === this) replicas().delete(key)
    this.#announce()
  }

  /**
   * @returns `undefined` while the replica starts or ends. Then wait for `changed`, and look for the replica again.
   * @throws ZooKeeperError SLOT_TAKEN if the replica has other settings. It may never start with them, so that is not
   *   awaited.
   */
  share(settings: Settings): Share | undefined {
    const replica = this.#replica
    if (replica?.isEnding === true) {
      // If only the View has failed, the replica's thread does not end by itself.
      void replica.close()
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
      if (isStaying) this.#staying -= 1
      isStaying = false
      if (this.#staying === 0) replica.leave()
      return this.#staying === 0
    }
    const close = async (timeoutMs: number): Promise<void> => {
      leave()
      this.#open -= 1
      if (this.#open === 0) await replica.closeWithin(timeoutMs)
    }
    return { replica, leave, close: (timeoutMs) => (closed ??= close(timeoutMs)) }
  }

  #announce(): void {
    this.#change.resolve()
    this.#change = new Deferred<void>()
  }
}

/** Two paths of one directory have the same key. */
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
