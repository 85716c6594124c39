/**
 * An ensemble in memory, for tests of applications: the real replicas, Views and sessions, on
 * simulated machines, disks and networks. Tests can cause faults. Nothing here opens a file, a
 * socket or a thread.
 */
import { throwIfAborted } from '../app/api/abort.js'
import { reasonOf } from '../core/base/kind.js'
import { DEFAULT_BOUNDS } from '../core/replica/options.js'
import { badArguments, describe } from '../app/api/arguments.js'
import { bindContext } from '../app/api/caller-context.js'
import { Session } from '../app/session/session.js'
import { DEFAULT_TIMING } from '../core/zab/options.js'
import { Disk } from './disk.js'
import {
  checkEnsembleOptions,
  checkMs,
  checkReplicaJoinOptions,
  checkUntilOptions,
} from './ensemble-options.js'
import { performance, wallMs } from '../shell/time/real-time.js'
import type {
  CheckedEnsemble,
  EnsembleOptions,
  ReplicaJoinOptions,
  UntilOptions,
} from './ensemble-options.js'
import type { Flow } from './flow.js'
import { InMemoryReplica } from './in-memory-replica.js'
import { Scheduler } from './scheduler.js'
import { Trace } from './trace.js'
import { SILENT } from './world-listener.js'
import type { WorldListener } from './world-listener.js'
import { RealFlow } from './real-flow.js'
import { VirtualFlow } from './virtual-flow.js'
import { World } from './world.js'

/** Latency between a replica's thread and its View's thread, ms. */
const VIEW_LATENCY_MS = 0.05

/** `ensemble()` rejects if no leader is elected within this time. */
const LEADER_MS_MAX = 60_000
/**
 * Virtual time keeps running after a request or fault, for IDLE_MS + min(2 × longest session
 * timeout, IDLE_MS_MAX).
 */
const IDLE_MS = 5000
const IDLE_MS_MAX = 120_000
/**
 * After the end of a session is committed, `expire` waits at most this long for the session's
 * process to learn of it.
 */
const EXPIRY_NOTICE_MS = 1000
/**
 * After the death of a process, the other replicas notice the end of its links within this time,
 * ms.
 */
const LINK_END_MS = 1

/**
 * Starts a simulated ensemble in memory for tests, and resolves when it has elected a leader. The
 * replicas and sessions are those of production, but the network, disks and processes are
 * simulated, so a test can inject faults. Close the ensemble after each test.
 *
 * Time is real by default. With `time: 'virtual'`, a session timeout passes in milliseconds, and
 * the same seed gives the same run. Code under test must then use `session.clock`, because virtual
 * time does not affect `setTimeout` or `Date.now`.
 *
 * @throws TypeError (`BAD_ARGUMENTS`) if an option is invalid.
 * @example
 * ```ts
 * import { ensemble } from 'vivarium/testing'
 *
 * const world = await ensemble({ size: 3, seed: 7, time: 'virtual' })
 * const first = await world.join(1)
 * const second = await world.join(2)
 * await first.create('/owner', 'first', { ephemeral: true })
 * await second.sync()
 *
 * // The ephemeral znode is deleted when the session of the killed process times out.
 * await world.kill(1)
 * await world.until(() => second.existsSync('/owner') === null)
 * console.log(world.running) // prints: [ 2, 3 ]
 *
 * await world.close()
 * ```
 */
export async function ensemble(options?: EnsembleOptions): Promise<Ensemble> {
  return startEnsemble(checkEnsembleOptions(options))
}

/** @internal */
export async function startEnsemble(options: CheckedEnsemble): Promise<Ensemble> {
  const made = new Ensemble(options)
  try {
    await made.until(() => made.leader !== undefined, { timeout: LEADER_MS_MAX })
    return made
  } catch (error) {
    await made.close()
    throw error
  }
}

/** @internal What the simulated clients of the library's own tests need. */
export interface Inside {
  readonly world: World
  readonly replicas: ReadonlyMap<number, InMemoryReplica>
  readonly wake: () => void
}

const insides = new WeakMap<Ensemble, Inside>()

/** @internal */
export function insideOf(made: Ensemble): Inside {
  return insides.get(made) as Inside
}

/**
 * A simulated ensemble in memory, as {@link ensemble} returns it, with methods for fault injection.
 * A fault takes effect at the moment of the call.
 *
 * A method rejects with a `TypeError` (`BAD_ARGUMENTS`) for an unknown replica id, and with an
 * `Error` if it needs a replica that is not running. Once the ensemble is closed, every method but
 * `close` rejects. If an assertion of the library fails, every method rejects with that error,
 * which names the seed.
 */
export class Ensemble {
  /**
   * The seed of this run. Print it when a test fails: the same seed and the same calls give the
   * same run.
   */
  readonly seed: number
  /** Number of voters; their ids are 1 … size. */
  readonly size: number
  /** Number of replicas without a vote; their ids follow those of the voters. */
  readonly observers: number
  readonly #options: CheckedEnsemble
  readonly #world: World
  readonly #flow: Flow
  /** The running replicas, by id. */
  readonly #replicas = new Map<number, InMemoryReplica>()
  /** Sessions whose end is committed. */
  readonly #ended = new Set<number>()
  #longestTimeoutMs: number
  #wipes = 0
  #failure: Error | undefined
  #isClosed = false

  /** @internal Called only by `startEnsemble`. */
  constructor(options: CheckedEnsemble) {
    this.#options = options
    this.seed = options.seed
    this.size = options.size
    this.observers = options.observers
    this.#longestTimeoutMs = options.sessionTimeoutMs
    this.#world = makeWorld(options, this.#observer())
    const flowOptions = {
      scheduler: this.#world.scheduler,
      pending: () => this.#pending,
      idleMs: () => Math.min(2 * this.#longestTimeoutMs, IDLE_MS_MAX) + IDLE_MS,
      onFailure: (error: unknown) => this.#fail(error),
    }
    this.#flow = options.time === 'real' ? new RealFlow(flowOptions) : new VirtualFlow(flowOptions)
    for (const { id } of this.#world.machines) this.#start(id)
    const wake = (): void => this.#flow.wake()
    insides.set(this, { world: this.#world, replicas: this.#replicas, wake })
  }

  /** The ensemble's time: the ms since it was started, virtual or real. */
  get now(): number {
    return this.#world.now
  }

  /**
   * The id of the leader that serves requests; `undefined` if there is none. If two replicas
   * consider themselves the leader, as during a partition, it is the one with the newer epoch.
   */
  get leader(): number | undefined {
    const leading = this.#world.processes.flatMap(({ id, replica: { status } }) => {
      return status?.role === 'leading' && status.established ? [{ id, epoch: status.epoch }] : []
    })
    return leading.sort((left, right) => right.epoch - left.epoch)[0]?.id
  }

  /** Ids of the replicas whose processes run, ascending. Paused ones are included. */
  get running(): number[] {
    return [...this.#replicas.keys()].sort((left, right) => left - right)
  }

  /**
   * Opens a session at the replica with this id, like `join` in production. Closing the session
   * closes the replica.
   *
   * @throws Error if the replica is not running, or was already joined since its start. Open
   *   further sessions with `session.replica.openSession()`.
   */
  join(id: number, options?: ReplicaJoinOptions): Promise<Session> {
    return this.#waiting(() => {
      const replica = this.#replica(id)
      const {
        timeout = this.#options.sessionTimeoutMs,
        resume,
        signal,
      } = checkReplicaJoinOptions(options)
      if (replica.isJoined) {
        throw new Error(
          `join(${id}) was already called; open further sessions with session.replica.openSession()`,
        )
      }
      throwIfAborted(signal)
      return replica.openOwningSession({ timeout, resume, signal })
    })
  }

  /**
   * Crashes the replica's process, like `kill -9`. Its sessions are `failed` at once: new calls and
   * pending reads reject with `REPLICA_FAILED`, and pending writes with `OUTCOME_UNKNOWN`. The
   * ensemble ends these sessions after their timeout or, with `sameMachine`, as soon as it notices
   * that the process died. Unfinished disk writes may be lost.
   *
   * No other replica takes over the database, so writes wait while a majority of the voters is
   * down.
   */
  async kill(id: number): Promise<void> {
    this.#kill(this.#replica(id), `the process of replica ${id} was killed`)
  }

  /**
   * Starts a new process on the disk of a replica that was killed or closed. The process has no
   * sessions, so call `join` again.
   *
   * @throws Error if the replica is still running.
   */
  async restart(id: number): Promise<void> {
    this.#check(id)
    if (this.#replicas.has(id))
      throw new Error(`replica ${id} is running; call kill(${id}) before restart(${id})`)
    this.#start(id)
    this.#flow.wake()
  }

  /**
   * Simulates the loss of the replica's disk, and kills its process if it is running. After
   * `restart`, the replica has an empty disk.
   */
  async wipe(id: number): Promise<void> {
    this.#check(id)
    const replica = this.#replicas.get(id)
    if (replica !== undefined) this.#kill(replica, `the disk of replica ${id} was lost`)
    this.#wipes += 1
    this.#world.machine(id).disk = new Disk(this.#world.random(`lost disk ${this.#wipes}`))
  }

  /**
   * Freezes the process with its replica and sessions, like SIGSTOP. Messages to the process and
   * requests of its sessions wait until `resume`. A long pause expires its sessions.
   */
  async pause(id: number): Promise<void> {
    this.#replica(id).pause()
    this.#flow.wake()
  }

  /** Continues a process that `pause` has frozen, like SIGCONT. */
  async resume(id: number): Promise<void> {
    this.#replica(id).resume()
    this.#flow.wake()
  }

  /**
   * Partitions the network into groups of replica ids, as in `partition([1], [2, 3])`. Messages
   * between two groups wait until `heal`. The replicas that are in no given group form one more
   * group. A new partition replaces the previous one.
   *
   * @throws TypeError (`BAD_ARGUMENTS`) if an id is unknown or appears twice.
   */
  async partition(...groups: readonly (readonly number[])[]): Promise<void> {
    const groupOf = this.#groups(groups)
    const { network } = this.#world
    network.unblockAll()
    for (const { id: from } of this.#machines) {
      for (const { id: to } of this.#machines) {
        if (groupOf.get(from) !== groupOf.get(to)) network.block(from, to)
      }
    }
    this.#flow.wake()
  }

  /** Ends the network partition, so that all replicas reach each other again. */
  async heal(): Promise<void> {
    this.#checkOpen()
    this.#world.network.unblockAll()
    this.#flow.wake()
  }

  /**
   * Makes a session expire: its heartbeats no longer reach the ensemble, which ends it after its
   * timeout. The session's `alive` may become false earlier. Resolves when the end is committed and
   * the session's process has learned of it. If that process is unreachable, resolves about a
   * second after the commit. Without a leader, the call waits.
   *
   * @throws TypeError (`BAD_ARGUMENTS`) if the session does not belong to this ensemble.
   * @throws Error if the session is closed or has failed.
   */
  expire(session: Session): Promise<void> {
    return this.#waiting(() => {
      const replica = this.#ownerOf(session)
      const { current } = session
      if (current.state === 'expired') return Promise.resolve()
      if (isOver(current)) throw this.#error(`a session that is ${current.state} cannot expire`)
      replica.mute(current.id)
      this.#flow.wake()
      return this.#awaitExpiry(current)
    })
  }

  /**
   * Advances time by exactly `ms`. Resolves after all events due by then have run, and before any
   * later event.
   */
  advance(ms: number): Promise<void> {
    return this.#waiting(() => {
      checkMs('advance', ms)
      return this.#flow.pass(ms)
    })
  }

  /**
   * Blocks the application's event loop at this replica for `ms`, while the replica's own thread
   * continues. Code that awaits this call runs first after the block: `alive` is up to date, but no
   * events that occurred during the block have been delivered yet.
   */
  blockMainThread(id: number, ms: number): Promise<void> {
    return this.#waiting(() => {
      const replica = this.#replica(id)
      checkMs('blockMainThread', ms)
      replica.block()
      // `unblock` resumes the thread in a later event, so the code that awaits this promise runs
      // before the thread.
      return this.#flow.pass(ms).finally(() => replica.unblock())
    })
  }

  /**
   * Lets time pass until `condition` returns true. The condition is checked after each simulated
   * event, so it can also assert an invariant.
   *
   * @throws Error if the condition does not hold within `timeout`, by default 60,000 ms of the
   *   ensemble's time.
   * @throws The error that `condition` throws.
   */
  until(condition: () => boolean, options?: UntilOptions): Promise<void> {
    return this.#waiting(() => {
      if (typeof condition !== 'function') {
        throw badArguments(`until() needs a function, not ${describe(condition)}`)
      }
      const ms = checkUntilOptions(options)
      return this.#flow.until(bindContext(condition), ms, () =>
        this.#error(`the condition did not hold within ${ms} ms`),
      )
    })
  }

  /**
   * Closes the ensemble and all its sessions. Pending promises reject. Idempotent.
   *
   * @throws The error with which the ensemble failed, if it did.
   */
  async close(): Promise<void> {
    if (!this.#isClosed) {
      this.#isClosed = true
      this.#flow.stop(this.#error('the ensemble is closed'))
      for (const replica of this.#replicas.values()) replica.ended()
      this.#replicas.clear()
      for (const machine of this.#world.machines) this.#world.kill(machine, LINK_END_MS)
    }
    if (this.#failure !== undefined) throw this.#failure
  }

  /** Calls {@link Ensemble.close}, for `await using`. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }

  get #pending(): number {
    let pending = 0
    for (const { view } of this.#replicas.values()) pending += view.pending
    return pending
  }

  #start(id: number): void {
    const process = this.#world.start(this.#world.machine(id))
    const [viewHost] = process.views
    if (viewHost === undefined) throw new Error('a newly started process must have a View')
    const replica = new InMemoryReplica(process, viewHost, {
      wake: () => this.#flow.wake(),
      opening: (timeoutMs) => {
        this.#longestTimeoutMs = Math.max(this.#longestTimeoutMs, timeoutMs)
      },
      closed: (closed) => {
        if (this.#replicas.get(id) === closed) this.#end(closed)
      },
      later: (run) => {
        const { scheduler } = this.#world
        scheduler.after(0, () => {
          run()
          scheduler.isTouched = true
        })
      },
    })
    this.#replicas.set(id, replica)
  }

  #end({ id }: InMemoryReplica): void {
    this.#replicas.delete(id)
    this.#world.kill(this.#world.machine(id), LINK_END_MS)
    this.#flow.wake()
  }

  #kill(replica: InMemoryReplica, reason: string): void {
    this.#end(replica)
    replica.failed(this.#error(reason))
  }

  async #awaitExpiry(session: Session): Promise<void> {
    const never = (): Error => this.#error('never')
    await this.#flow.until(() => this.#ended.has(session.id), Infinity, never)
    const heardBy = this.now + EXPIRY_NOTICE_MS
    await this.#flow.until(() => isOver(session) || this.now >= heardBy, Infinity, never)
  }

  /**
   * Calls `begin`, and marks its promise as handled. Otherwise closing the ensemble would cause
   * unhandled rejections of promises that still wait.
   */
  #waiting<T>(begin: () => Promise<T>): Promise<T> {
    try {
      this.#checkOpen()
      const waiting = begin()
      waiting.catch(() => undefined)
      return waiting
    } catch (error) {
      return Promise.reject(error)
    }
  }

  #ownerOf(session: unknown): InMemoryReplica {
    const replica = session instanceof Session ? session.replica : undefined
    const isMine =
      replica instanceof InMemoryReplica && this.#machines.includes(replica.process.machine)
    if (isMine) return replica
    throw badArguments(`expire() needs a session of this ensemble, not ${describe(session)}`)
  }

  get #machines(): World['machines'] {
    return this.#world.machines
  }

  /** Returns the replica with that id. Throws if it is not running. */
  #replica(id: number): InMemoryReplica {
    this.#check(id)
    const replica = this.#replicas.get(id)
    if (replica === undefined) throw new Error(`replica ${id} is not running; call restart(${id})`)
    return replica
  }

  #groups(groups: readonly (readonly number[])[]): Map<number, number> {
    this.#checkOpen()
    const groupOf = new Map<number, number>()
    for (const [index, group] of groups.entries()) {
      if (!Array.isArray(group)) {
        throw badArguments(`partition() needs arrays of replica ids, not ${describe(group)}`)
      }
      for (const id of group) {
        this.#check(id)
        if (groupOf.has(id))
          throw badArguments(`replica ${id} must appear only once in the groups of partition()`)
        groupOf.set(id, index)
      }
    }
    return groupOf
  }

  #check(id: number): void {
    this.#checkOpen()
    const count = this.size + this.observers
    if (Number.isInteger(id) && id >= 1 && id <= count) return
    throw badArguments(`the id of a replica must be from 1 to ${count}, not ${describe(id)}`)
  }

  #checkOpen(): void {
    if (this.#failure !== undefined) throw this.#failure
    if (this.#isClosed) throw this.#error('the ensemble is closed')
  }

  #observer(): WorldListener {
    return {
      ...SILENT,
      applied: (_process, _after, { txn: { body } }) => {
        if (body.kind === 'closeSession') this.#ended.add(body.session)
        if (body.kind === 'register')
          for (const { session } of body.closed) this.#ended.add(session)
      },
      failed: (what, message) => this.#fail(new Error(`${what}: ${message}`)),
    }
  }

  /**
   * Called after a defect of Vivarium. Ends everything, and rejects all waiting calls with the
   * error.
   */
  #fail(cause: unknown): void {
    if (this.#failure !== undefined || this.#isClosed) return
    const reason = reasonOf(cause)
    const failure = this.#error(`the simulated ensemble failed: ${reason}`, cause)
    this.#failure = failure
    process.emitWarning(failure.message, { type: 'VivariumWarning' })
    this.#flow.stop(failure)
    for (const replica of this.#replicas.values()) replica.failed(failure)
  }

  #error(message: string, cause?: unknown): Error {
    const when = `seed ${this.seed}, at ${this.now.toFixed(3)} ms`
    return new Error(`${message} (${when})`, cause === undefined ? undefined : { cause })
  }
}

function isOver({ state }: Session): boolean {
  return state !== 'connected' && state !== 'suspended'
}

/**
 * Creates the simulation with production limits and intervals. Messages are encoded to bytes;
 * clocks do not drift.
 */
function makeWorld(options: CheckedEnsemble, listener: WorldListener): World {
  const { seed, size, observers, time, sameMachine, networkLatencyMs, diskLatencyMs } = options
  const world = new World(
    {
      seed,
      size,
      observers,
      timing: DEFAULT_TIMING,
      timingOf: options.timingOf,
      blocksOnDisk: options.blocksOnDisk,
      bounds: { ...DEFAULT_BOUNDS, ...options.bounds },
      networkLatencyMs,
      diskLatencyMs,
      viewLatencyMs: VIEW_LATENCY_MS,
      sameMachine,
      publishes: options.publishes ?? false,
      stateLimitBytes: options.stateLimitBytes,
      throughWire: true,
      drift: 0,
      viewsPerProcess: 1,
      areViewsWaiting: false,
      canVotersChange: false,
    },
    listener,
    new Trace(false, options.trace && bindContext(options.trace)),
    new Scheduler(time === 'real' ? clockFromNow() : undefined),
  )
  if (time === 'real') for (const machine of world.machines) machine.wallOffset = wallMs()
  return world
}

function clockFromNow(): () => number {
  const start = performance.now()
  return () => performance.now() - start
}
