/**
 * Spreads shards evenly over processes. Each shard is owned by one of them.
 *
 * `/shards/<name>/members` is the group of the processes. `/shards/<name>/owners/<shard>` is the ephemeral znode of a
 * shard's owner. No process assigns shards to others. Each member computes its quota of shards from its position in the
 * group. It releases shards above the quota, and takes free shards while below it. So only as many shards move as
 * necessary.
 */
import { codeOf } from '../base/kind.js'
import { onAbort } from '../session/abort.js'
import { badArguments, checkOptions, checkSignal, describe } from '../session/arguments.js'
import type { Session } from '../session/session.js'
import { createParents, retryWhileOverloaded } from './requests.js'
import { Cache } from './cache.js'
import { GroupMembership } from './group-membership.js'
import { endOf, inSessions, quietAtEnd } from './life.js'
import type { Membership } from './membership.js'
import { Ownership } from './ownership.js'
import { checkJob } from './singleton.js'
import type { SingletonRun } from './singleton.js'

const SHARDS_MAX = 10_000

export interface ShardsOptions {
  /** Ends the membership of this process. `shards` rejects with `signal.reason` when all its jobs have ended. */
  readonly signal?: AbortSignal | undefined
}

export interface ShardRun extends SingletonRun {
  /** The number of the shard, from 0 to `count` − 1. */
  readonly shard: number
}

/**
 * @param signal Aborted when the shard must go to another process, or is lost. In the first case the other process gets
 *   the shard when the job has ended.
 */
export type ShardJob = (signal: AbortSignal, run: ShardRun) => unknown

/**
 * Runs `job` for each of `count` shards, each in exactly one of the processes that call this with the same name.
 *
 * The numbers of shards of two processes differ by at most one. When a process joins or leaves, only as many shards
 * move as necessary. If a process loses its session, it takes part again in its next one. If a job resolves, the
 * process keeps the shard until the signal is aborted.
 *
 * @param name One component of a path: the state is in `/shards/<name>`.
 * @throws A job's error, if the job throws before its signal is aborted. This process then owns no shards.
 * @throws TypeError (`BAD_ARGUMENTS`) if an argument is invalid, or the other processes use another `count`.
 * @throws `signal.reason` if the signal is aborted.
 * @throws ZooKeeperError `SESSION_CLOSED` if the session is closed, or `REPLICA_FAILED` if its replica fails.
 */
export function shards(
  session: Session,
  name: string,
  count: number,
  job: ShardJob,
  options?: ShardsOptions,
): Promise<never> {
  return quietAtEnd(session, start(session, name, count, job, options))
}

async function start(
  first: Session,
  name: string,
  count: number,
  job: ShardJob,
  options: ShardsOptions | undefined,
): Promise<never> {
  checkOptions(options, ['signal'])
  const { signal } = options ?? {}
  checkSignal(signal)
  checkJob('the name of shards', name, job)
  if (!Number.isInteger(count) || count < 1 || count > SHARDS_MAX) {
    const expected = `an integer from 1 to ${SHARDS_MAX}`
    throw badArguments(`the number of shards must be ${expected}, not ${describe(count)}`)
  }
  signal?.throwIfAborted()
  const path = `/shards/${name}`
  const share = await inSessions(first, { signal, resume: true }, async (session) => {
    const group = new GroupMembership(session, `${path}/members`)
    try {
      const membership = await group.join({ shards: count }, { signal })
      return new Share({ session, group, membership, owners: `${path}/owners`, count, job })
    } catch (error) {
      group.close()
      throw error
    }
  })
  return share.run(signal)
}

interface Parts {
  readonly session: Session
  readonly group: GroupMembership
  readonly membership: Membership
  /** The parent of the ephemeral znodes that mark the owner of each shard. */
  readonly owners: string
  readonly count: number
  readonly job: ShardJob
}

/** The part of the shards that this process owns. */
class Share {
  readonly #parts: Parts
  readonly #owners: Cache
  #session: Session
  #membership: Membership
  /** For each shard that this process owns or is about to take: aborting the controller ends its job. */
  readonly #own = new Map<number, AbortController>()
  readonly #jobs = new Set<Promise<void>>()
  readonly #ending = new AbortController()
  #isBalanceScheduled = false

  constructor(parts: Parts) {
    this.#parts = parts
    this.#session = parts.session
    this.#membership = parts.membership
    this.#owners = new Cache(parts.session, parts.owners)
  }

  async run(signal: AbortSignal | undefined): Promise<never> {
    const { group, count } = this.#parts
    const stop = signal && onAbort(signal, () => this.#ending.abort(signal.reason))
    if (signal?.aborted === true) this.#ending.abort(signal.reason)
    const balance = (): void => this.#balanceSoon()
    group.on('join', balance).on('leave', balance)
    group.on('resume', (session, membership) => {
      if (membership === undefined) return
      this.#session = session
      this.#membership = membership
      balance()
    })
    group.on('end', (error) => {
      if (codeOf(error) !== 'SESSION_EXPIRED') this.#ending.abort(error)
    })
    this.#owners.on('change', balance).on('resume', balance)
    const [oldest] = group.members.values()
    const others = (oldest?.metadata as { shards?: unknown } | undefined)?.shards
    if (others !== count) {
      const message = `the number of shards must be ${describe(others)}, as in the other processes, not ${count}`
      this.#ending.abort(badArguments(message))
    }
    balance()
    await aborted(this.#ending.signal)
    stop?.()
    for (const job of this.#own.values()) job.abort(this.#ending.signal.reason)
    await Promise.all(this.#jobs)
    this.#owners.close()
    this.#membership.leave().catch(() => undefined)
    group.close()
    throw this.#ending.signal.reason
  }

  /** Calls `#balance` in a microtask, once for all changes until then. */
  #balanceSoon(): void {
    if (this.#isBalanceScheduled) return
    this.#isBalanceScheduled = true
    void Promise.resolve().then(() => {
      this.#isBalanceScheduled = false
      this.#balance()
    })
  }

  #balance(): void {
    if (this.#ending.signal.aborted || !this.#membership.held) return
    const { group, count, owners } = this.#parts
    const members = [...group.members.values()]
    const rank = members.findIndex(({ token }) => token === this.#membership.token)
    if (rank < 0) return
    const quota = Math.ceil((count - rank) / members.length)
    const staying = [...this.#own.values()].filter(({ signal }) => !signal.aborted)
    for (const job of staying.slice(Math.max(quota, 0))) {
      job.abort(new DOMException('this shard is being reassigned to another process', 'AbortError'))
    }
    let missing = quota - staying.length
    // Each member begins its search at a different shard, so that two members seldom try to take the same one.
    const begin = Math.floor((rank * count) / members.length)
    for (let index = 0; index < count && missing > 0; index += 1) {
      const shard = (begin + index) % count
      if (this.#own.has(shard) || this.#owners.has(`${owners}/${shard}`)) continue
      missing -= 1
      this.#take(shard)
    }
  }

  #take(shard: number): void {
    const ending = new AbortController()
    this.#own.set(shard, ending)
    const owning = this.#ownOne(this.#session, shard, ending)
      .catch((error: unknown) => this.#ending.abort(error))
      .then(() => {
        this.#own.delete(shard)
        this.#jobs.delete(owning)
        this.#balanceSoon()
      })
    this.#jobs.add(owning)
  }

  /**
   * Owns a shard and runs its job. Resolves when this process does not own the shard any more.
   *
   * @throws The job's error, unless the signal had been aborted.
   */
  async #ownOne(session: Session, shard: number, ending: AbortController): Promise<void> {
    const ownership = await this.#tryOwn(session, shard)
    if (ownership === undefined) return
    const stop = onAbort(ownership.lost, () => ending.abort(ownership.lost.reason))
    ownership.check()
    const run = {
      shard,
      token: ownership.token,
      session,
      get held() {
        return ownership.held
      },
    }
    try {
      if (!ending.signal.aborted) await this.#parts.job(ending.signal, run)
      await aborted(ending.signal)
    } catch (error) {
      if (!ending.signal.aborted) throw error
    } finally {
      stop()
      await ownership.release()
    }
  }

  /** @returns `undefined` if another process has the shard, or the session has ended. */
  async #tryOwn(session: Session, shard: number): Promise<Ownership | undefined> {
    const path = `${this.#parts.owners}/${shard}`
    const options = { ephemeral: true, stat: true } as const
    for (;;) {
      try {
        const { stat } = await retryWhileOverloaded(session, () =>
          session.create(path, '', options),
        )
        return new Ownership(session, { path, czxid: stat.czxid })
      } catch (error) {
        if (codeOf(error) === 'NODE_EXISTS' || endOf(session) !== undefined) return undefined
        if (codeOf(error) !== 'NO_NODE') throw error
      }
      try {
        await createParents(session, path, undefined)
      } catch (error) {
        if (endOf(session) !== undefined) return undefined
        throw error
      }
    }
  }
}

function aborted(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal.aborted) resolve()
    else onAbort(signal, resolve)
  })
}
