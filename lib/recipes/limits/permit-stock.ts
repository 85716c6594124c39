/**
 * The permits of a rate limiter that one process has reserved and not yet handed out.
 *
 * The process reserves permits in batches, by a compare-and-set of the limiter's main znode and its
 * permit log (permit-znodes.ts). Each batch declares a "hold": the process hands out the batch's
 * permits only for that long, counted from before the write was sent. So the other processes know
 * the latest moment at which a caller can have got one. The next write returns the unused permits.
 */
import { handled } from '../../app/api/deferred.js'
import { codeOf } from '../../core/base/kind.js'
import { parentOf } from '../../core/protocol/path.js'
import type { Clock } from '../../app/session/lifecycle/port.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'
import { Log } from '../../app/api/log.js'
import { fetchTexts } from '../common/reads.js'
import { LeaderTiming } from './leader-timing.js'
import { failedOp } from '../common/multis.js'
import { createParent, prepareParents } from '../common/parents.js'
import { sweepFor } from './permit-sweep.js'
import { PermitWindow } from './permit-window.js'
import type { Counted } from './permit-window.js'
import { withReserve } from '../common/reserve.js'
import {
  HOLD_MS_MAX,
  PERMIT_LOGS,
  batchSizeMax,
  opsToReserve,
  parsePermits,
  pathsOf,
  ttlOf,
  znodesAfter,
} from './permit-znodes.js'
import type {
  PermitBatch,
  RawZnodes,
  Paths,
  LimiterConfig,
  ParsedZnodes,
  NewBatch,
} from './permit-znodes.js'

const log = new Log('limit')

/** The error codes of a write that mean that the znodes have changed since they were read. */
const CONFLICTS: readonly unknown[] = ['BAD_VERSION', 'NODE_EXISTS', 'NO_NODE', 'NOT_EMPTY']

/** What the servers of one origin have refused to its rate limiters. */
class LimiterRefusals {
  isTtlRefused = false
}

/** The state of the limiter at one moment. */
export interface PermitState extends Counted {
  readonly found: RawZnodes
  readonly stored: ParsedZnodes
}

/** The latest batch of this process. Its times are by the monotonic clock. */
interface OwnBatch {
  readonly zxid: number
  readonly sentAt: number
  readonly holdMs: number
  readonly count: number
  unused: number
  /** The time at which the latest caller had got its permit. */
  usedAt: number
}

export class PermitStock {
  readonly #rate: LimiterConfig
  readonly #paths: Paths
  readonly #clock: Clock
  readonly #timing: LeaderTiming
  readonly #refusals: LimiterRefusals
  readonly #window: PermitWindow
  /**
   * The hold of a batch for calls that already wait. It only has to cover the write's round trip.
   */
  readonly #shortHoldMs: number
  /** The hold of a batch that has spare permits for future calls. */
  readonly #longHoldMs: number
  #ownBatch: OwnBatch | undefined
  /**
   * The permits used since the calls last paused, or since a batch had too many. It predicts the
   * size of the next batch.
   */
  #streak = 0
  #usedAt = -Infinity

  constructor(session: Coordinator, rate: LimiterConfig) {
    this.#rate = rate
    this.#paths = pathsOf(session, rate)
    this.#clock = session.clock
    this.#timing = LeaderTiming.of(session)
    this.#refusals = session.origin.context.of(LimiterRefusals)
    this.#window = new PermitWindow(session.clock, this.#timing, rate.intervalMs)
    this.#shortHoldMs = Math.min(Math.max(rate.intervalMs / 50, 5), 50)
    this.#longHoldMs = Math.min(Math.max(rate.intervalMs / 10, 5), HOLD_MS_MAX)
  }

  /** The number of permits that no caller has got. They are worthless after the hold. */
  get unused(): number {
    return this.#ownBatch?.unused ?? 0
  }

  /** The time in ms until the hold ends. */
  get restMs(): number {
    const ownBatch = this.#ownBatch
    return ownBatch === undefined
      ? 0
      : Math.max(ownBatch.sentAt + ownBatch.holdMs - this.#clock.mono(), 0)
  }

  get hasPermit(): boolean {
    return this.unused > 0 && this.restMs > 0
  }

  /**
   * Uses a permit. Call it only if `hasPermit` is true.
   *
   * @param received Resolves when the application has got the permit.
   */
  async use(received: Promise<unknown>): Promise<void> {
    const ownBatch = this.#ownBatch
    if (ownBatch === undefined) return
    ownBatch.unused -= 1
    this.#usedAt = this.#clock.mono()
    this.#streak += 1
    await received
    ownBatch.usedAt = this.#clock.mono()
  }

  /**
   * Call this when a call arrives and no other is waiting. After a pause, it resets the predicted
   * batch size.
   */
  onFirstCall(): void {
    if (this.#clock.mono() - this.#usedAt > this.#longHoldMs) this.#streak = 0
  }

  /**
   * Drops the batch without returning its unused permits. They stay in the log, and count like used
   * ones.
   */
  abandon(): void {
    this.#ownBatch = undefined
  }

  async fetch(session: Coordinator): Promise<RawZnodes> {
    const paths = this.#paths
    try {
      const [main, permitLog, priority] = await fetchTexts(session.whole, [
        paths.main,
        paths.log,
        paths.priority,
      ])
      return { main, log: permitLog, priority: priority?.stat }
    } catch (error) {
      if (codeOf(error) !== 'NO_AUTH' || (error as ZooKeeperError).path !== paths.main) throw error
      // The caller knows the path in its namespace.
      const { path } = this.#rate
      throw new ZooKeeperError('NO_AUTH', `no permission to read ${path}`, { path })
    }
  }

  /** Counts the permits in the znodes, without the unused ones of this process. */
  count(found: RawZnodes): PermitState {
    const stored = parsePermits(this.#rate, this.#paths, found)
    const counted = this.#window.count(stored)
    const current = counted.batches.find((batch) => this.#contains(batch))
    if (current === undefined) return { ...counted, found, stored }
    const used = { ...current, count: current.count - this.unused }
    const batches = counted.batches.map((batch) => (batch === current ? used : batch))
    return { ...counted, found, stored, batches, taken: counted.taken - this.unused }
  }

  /**
   * Replaces the batch of this process by a new one, which may be empty.
   *
   * @param calls The number of calls that wait.
   * @returns The znodes as the write has left them; `undefined` if they have changed since they
   *   were read.
   */
  async reserve(
    session: Coordinator,
    state: PermitState,
    calls: number,
  ): Promise<RawZnodes | undefined> {
    const free = Math.max(this.#rate.limit - state.taken, 0)
    const wanted = calls === 0 ? 0 : Math.max(calls, this.#streak)
    const count = Math.min(wanted, free, batchSizeMax(this.#rate))
    const holdMs = this.#holdMs(count > calls)
    const earlier = state.batches.filter((one) => one.count > 0).map((one) => this.#shortened(one))
    const sentAt = this.#clock.mono()
    const hasTtl = !this.#refusals.isTtlRefused
    const next = { earlier, holdMs, count, unused: this.unused, hasTtl }
    const written = await this.#write(session, state.stored, next)
    const stat = written?.log?.stat
    if (stat === undefined) return undefined
    this.#timing.onResponse(stat, sentAt)
    if (!hasTtl) sweepFor(session, ttlOf(this.#rate, state.stored, next))
    if (calls === 0) this.#streak = (this.#ownBatch?.count ?? 0) - this.unused
    // If the log was deleted and created again, the write may have overwritten the new log without
    // counting its permits. The batch must not be used then.
    const read = state.stored.log?.stat
    const isSameLog = stat.version === 0 || stat.czxid === read?.czxid
    const ownBatch = { zxid: stat.mzxid, sentAt, holdMs, count, unused: count, usedAt: sentAt }
    this.#ownBatch = isSameLog ? ownBatch : undefined
    if (log.isEnabled && count > 0) {
      const use = this.hasPermit
        ? `hands them out for up to ${holdMs} ms`
        : 'the response came too late to use them'
      log.debug('%s: has reserved %d of %d free permits; %s', this.#rate.path, count, free, use)
    }
    return { main: written?.main, log: written?.log }
  }

  /** Returns `undefined` after a conflict. */
  async #write(
    session: Coordinator,
    stored: ParsedZnodes,
    next: NewBatch,
  ): Promise<RawZnodes | undefined> {
    const ops = opsToReserve(this.#rate, this.#paths, stored, next, this.#clock.wall())
    const whole = session.whole
    const onRefusal = (error: unknown): never => {
      throw codeOf(error) === 'NO_AUTH' ? logRefusal(this.#rate.path) : error
    }
    const createParents = (): Promise<unknown>[] => [
      ...(stored.stat ? [] : createParent(session, parentOf(this.#rate.path))),
      ...createParent(whole, PERMIT_LOGS).map((made) => handled(made.catch(onRefusal))),
    ]
    const awaitParents = prepareParents(session, createParents)
    try {
      const writing =
        this.#rate.usesReserve === true
          ? withReserve('quota', parentOf(this.#paths.main), (reserving) =>
              whole.multi([...ops, ...reserving]),
            )
          : whole.multi(ops)
      return znodesAfter(this.#paths, ops, (await writing).slice(0, ops.length))
    } catch (error) {
      const code = codeOf(error)
      // The write may have returned the unused permits. A retry would return them again, and so
      // free permits that were used.
      if (code === 'OUTCOME_UNKNOWN') this.abandon()
      if (code === 'UNIMPLEMENTED' && next.hasTtl) this.#refusals.isTtlRefused = true
      else if (code === 'NO_AUTH' && failedOp(ops, error)?.path === this.#paths.log)
        onRefusal(error)
      else if (!CONFLICTS.includes(code)) throw error
      // If a parent could not be created, another attempt would fail too.
      if (code === 'NO_NODE') await awaitParents()
      log.debug('%s: retries its write after %s', this.#rate.path, code)
    }
    return undefined
  }

  #holdMs(hasSpare: boolean): number {
    // One slow response, as after a pause of the process, must not block the permits for long.
    const mostMs = Math.max(HOLD_MS_MAX, 2 * (this.unused > 0 ? (this.#ownBatch?.holdMs ?? 0) : 0))
    const forRoundTripMs = Math.min(2 * this.#timing.roundTripMs, mostMs)
    return Math.ceil(Math.max(forRoundTripMs, hasSpare ? this.#longHoldMs : this.#shortHoldMs))
  }

  /**
   * Shortens the hold of this process's batch to the time that it really needed, so that its
   * permits leave the window earlier.
   */
  #shortened(batch: PermitBatch): PermitBatch {
    const ownBatch = this.#ownBatch
    if (ownBatch?.zxid !== batch.zxid || ownBatch.zxid !== batch.firstZxid) return batch
    return {
      ...batch,
      holdMs: Math.min(Math.ceil(ownBatch.usedAt - ownBatch.sentAt), batch.holdMs),
    }
  }

  #contains({ firstZxid, zxid }: PermitBatch): boolean {
    const ownBatch = this.#ownBatch
    return ownBatch !== undefined && firstZxid <= ownBatch.zxid && ownBatch.zxid <= zxid
  }
}

function logRefusal(path: string): Error {
  const message = `the rate limiter ${path} needs the permission to create and delete znodes in ${PERMIT_LOGS}, which an ACL denies`
  return new ZooKeeperError('NO_AUTH', message, { path })
}
