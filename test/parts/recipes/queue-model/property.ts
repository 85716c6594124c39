/**
 * The property `queue`: the real queue behaves like its model (model.ts), under a random workload
 * (scenario.ts, workload.ts). A run has a time with faults, a calm time in which progress is
 * checked too, and an end in which one consumer drains the queue.
 *
 *   npm run long -- recipes --recipe queue --seeds 500
 *   VIVARIUM_HISTORY=1 npm run long -- recipes --recipe queue --seed 7    prints the scenario and the history
 */
import type { Coordinator } from '../../../../lib/app/session/coordinator.js'
import { isLostWithSession } from '../../../../lib/recipes/common/session-lifecycle.js'
import { insideOf } from '../../../../lib/testing/ensemble.js'
import type { Ensemble } from '../../../../lib/testing/index.js'
import { User } from '../property/frame.js'
import type { Property, Subject, Trial } from '../property/frame.js'
import { stepClock } from '../support.js'
import { ChangeReader } from './changes.js'
import { History, partsOf, show } from './history.js'
import { AWAITED_MS } from './model.js'
import { REST_MS, canLoad, loadedProblem, strayIn } from './stored-state.js'
import { heldProblem, historyProblem } from './observations.js'
import { QUEUE, RecordedQueue } from './recorded-queue.js'
import { replay } from './replay.js'
import { scenarioOf } from './scenario.js'
import type { Scenario } from './scenario.js'
import { Workload } from './workload.js'
import type { Role } from './workload.js'
import { limitRequests } from '../store-model/large-key.js'

const EARLIEST_CLOCK = 1_700_000_000_000
const DRAIN_MS_MAX = 60_000
/** A session looks for a vacant role so often. */
const ROLES_MS = 300
/** The time between two loads of the table. */
const LOAD_MS = 2000

export const queueProperty: Property<Coordinator> = {
  name: 'queue',
  clients: true,
  optionsOf: (seed) => {
    const { faultMs, steadyMs, replicas, resume, networkLatencyMs } = scenarioOf(seed)
    return { faultMs, steadyMs, replicas, resume, networkLatencyMs }
  },
  start: (trial) => new QueueSubject(trial, scenarioOf(trial.seed)),
}

/** The same runs, in which about every second value is stored in chunks. */
export const queueLargeProperty: Property<Coordinator> = {
  ...queueProperty,
  name: 'queue-large',
  start: (trial) =>
    Object.assign(new QueueSubject(trial, scenarioOf(trial.seed)), { hasLargeJobs: true }),
}

/**
 * A run with real servers has only one seed. These properties give it each way of taking items, a
 * rate, results, and names.
 */
export const QUEUE_VARIANTS: readonly Property<Coordinator>[] = Object.entries({
  'queue-take': ({ way }: Scenario) => way === 'take',
  'queue-take-locked': ({ way }: Scenario) => way === 'takeLocked',
  'queue-rate': ({ rate }: Scenario) => rate !== undefined,
  'queue-keys': ({ way, chances }: Scenario) => way === 'consume' && chances.key * chances.fail > 0,
  'queue-results': ({ way, outcomes }: Scenario) =>
    way === 'consume' &&
    outcomes !== undefined &&
    outcomes.chances.progress * outcomes.chances.cancelRunning > 0,
  'queue-names': ({ outcomes, extras }: Scenario) =>
    outcomes !== undefined && (extras?.workerNames.length ?? 0) > 1,
}).map(([name, fits]) => ({
  name,
  clients: true,
  start: (trial) => {
    let { seed } = trial
    while (!fits(scenarioOf(seed))) seed += 1
    return new QueueSubject(trial, scenarioOf(seed))
  },
}))

class QueueSubject implements Subject<Coordinator> {
  /** The replay checks the progress of jobs. */
  readonly isUnfair = true
  readonly counts = { 'loaded tables': 0 }
  hasLargeJobs = false
  readonly #trial: Trial
  readonly #scenario: Scenario
  readonly #history: History
  readonly #workload: Workload
  readonly #changes = new ChangeReader(QUEUE)
  readonly #vacant: Set<Role>
  readonly #callers = new Map<Coordinator, number>()
  #lastZxid = 0
  #loadedAt = 0

  constructor(trial: Trial, scenario: Scenario) {
    this.#trial = trial
    this.#scenario = scenario
    this.#history = new History(trial.now)
    this.#workload = new Workload(this.#scenario, this.#history, trial.dice, this.#onError)
    this.#vacant = new Set(this.#workload.roles)
    if (trial.ensemble !== undefined) this.#observe(trial.ensemble)
  }

  /** Sets the clocks, and records each txn when the first replica applies it. */
  #observe(ensemble: Ensemble): void {
    const { machines, listener } = insideOf(ensemble).world
    for (const machine of machines) machine.wallOffset = EARLIEST_CLOCK + this.#drawSkewMs()
    const applied = listener.applied.bind(listener)
    listener.applied = (process, after, entry) => {
      applied(process, after, entry)
      const { zxid, txn } = entry
      if (zxid <= this.#lastZxid) return
      this.#lastZxid = zxid
      const commit = this.#changes.read(zxid, txn)
      if (commit !== undefined) this.#history.add({ kind: 'commit', commit })
    }
  }

  #drawSkewMs(): number {
    return this.#trial.dice.integer(this.#scenario.clockSkewMs + 1)
  }

  readonly #onError = ({ user }: RecordedQueue, error: unknown): void => {
    if (user.isOver || isLostWithSession(user.session, error)) return
    this.#trial.fail(`a user was refused: ${error instanceof Error ? error.stack : show(error)}`)
  }

  #open(user: User<Coordinator>): RecordedQueue {
    const caller = this.#callers.get(user.session) ?? this.#callers.size + 1
    this.#callers.set(user.session, caller)
    const queue = new RecordedQueue(user, caller, this.#history)
    queue.isPadded = this.hasLargeJobs
    if (this.hasLargeJobs) limitRequests(user.session)
    return queue
  }

  async use(user: User<Coordinator>): Promise<void> {
    const { session, dice } = user
    if (user.isClient && !this.#callers.has(session)) {
      const wall = EARLIEST_CLOCK + Math.floor(user.now) + this.#drawSkewMs()
      stepClock(session, wall - session.clock.wall())
    }
    const queue = this.#open(user)
    const playing: Promise<unknown>[] = []
    try {
      for (; user.goesOn(); user.achieved += 1) {
        for (const role of this.#vacant) {
          if (!dice.chance(0.3)) continue
          this.#vacant.delete(role)
          const ended = role(queue).catch((error: unknown) => this.#onError(queue, error))
          playing.push(ended.then(() => this.#vacant.add(role)))
        }
        if (user.now >= this.#loadedAt + LOAD_MS) this.#compareLoaded(session)
        await user.sleep(ROLES_MS * (0.5 + dice.next()))
      }
    } finally {
      await Promise.all(playing)
      queue.close()
    }
  }

  #compareLoaded(session: Coordinator): void {
    if (!canLoad(session, this.#changes)) return
    const problem = loadedProblem(session, QUEUE, this.#changes.table)
    if (problem !== undefined) this.#trial.fail(problem)
    this.#loadedAt = this.#trial.now()
    this.counts['loaded tables'] += 1
  }

  violation(): string | undefined {
    return heldProblem(this.#workload.given, this.#history)
  }

  onBackup(): undefined {
    const changes = this.#changes.endSessions()
    const commit = { zxid: this.#lastZxid, session: undefined, changes }
    this.#history.add({ kind: 'commit', commit })
  }

  onCalm(): void {
    // A spike of latency would exceed the time limits of the replay.
    if (this.#trial.ensemble) insideOf(this.#trial.ensemble).world.network.isCalm = true
    this.#history.add({ kind: 'calm' })
  }

  /** One more consumer must get all that is left. */
  async finish(sessions: readonly Coordinator[], advance: (ms: number) => Promise<void>) {
    const { now, dice } = this.#trial
    const world = Object.defineProperty({ now: 0, advance }, 'now', { get: now })
    const queue = this.#open(new User(world, 0, sessions.at(-1)!, dice, () => false))
    const { caller } = queue
    const consumer = { caller, concurrency: 8, usesConsume: false, rateMs: 0, isDraining: true }
    for (const session of sessions) this.#compareLoaded(session)
    let isEmpty = false
    await queue.call('resume')
    const draining = this.#workload.ask(
      queue,
      consumer,
      () => !isEmpty,
      (signal) =>
        queue.queue.consume(
          (_, item) =>
            void Object.assign(this.#workload.start(queue, consumer, item), {
              ending: 'done',
              endedAt: now(),
            }),
          { concurrency: consumer.concurrency, retryDelay: 0, deaths: Infinity, signal },
        ),
    )
    for (const endAt = now() + DRAIN_MS_MAX; !isEmpty; await advance(500)) {
      const { waiting, running, delayed } = (await queue.counts())!
      isEmpty = waiting + running + delayed === 0 || now() > endAt
      if (delayed > 0) await clearSuspects(queue)
    }
    await draining
    const letters = (await queue.list('dead'))!.map(({ data }) => data)
    await queue.changeAll('dead', (data) => letters.includes(data))
    await queue.changeAll('completed', undefined)
    queue.close()
    // Awaited results must go by themselves.
    if (this.#trial.ensemble ? this.#changes.table.awaited.size > 0 : this.#scenario.outcomes)
      await advance(AWAITED_MS)
    await advance(REST_MS)
  }

  leftover(session: Parameters<Subject['leftover']>[0]): string | undefined {
    return strayIn(session, QUEUE) ?? historyProblem(this.#history, this.#scenario)
  }

  explain(): string | undefined {
    const { ensemble, hasClients } = this.#trial
    if (ensemble === undefined) return undefined
    this.#history.add({ kind: 'end' })
    if (process.env['VIVARIUM_HISTORY'] === '1')
      console.log([show(this.#scenario), ...this.#history.describe()].join('\n'))
    const { retries, clockSkewMs, networkLatencyMs } = this.#scenario
    // A client may be far away, and needs several round trips to learn of an item.
    const lagMs = 30 + 20 * networkLatencyMs + (hasClients ? 900 : 0)
    return replay(this.#history, retries, { earliestClock: EARLIEST_CLOCK, clockSkewMs, lagMs })
  }
}

/** Removes the jobs that back off after crashes, which can take hours. */
async function clearSuspects(queue: RecordedQueue): Promise<void> {
  const suspects = new Set<string>()
  for await (const { data, error } of queue.queue.list('delayed'))
    if (error?.includes('while processing this item')) suspects.add(partsOf(data).data)
  if (suspects.size > 0) await queue.changeAll('delayed', (data) => suspects.has(data))
}
