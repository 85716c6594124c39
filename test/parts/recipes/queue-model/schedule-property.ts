/**
 * The property `queue-schedules`. Every session is a worker, and changes schedules that all share.
 * The clocks differ, and jump in both directions. With some seeds, one clock or all are wrong by a
 * year for a while. The txns must fit schedule-model.ts, and no schedule may stay a year ahead.
 * The jobs of the schedule `slow` take long, fail, or are requeued.
 *
 * A test cannot read the txns of Apache ZooKeeper. There it checks the results of calls, and that
 * the schedule `steady`, whose value keeps changing, has exactly one job for each time.
 */
import type { Coordinator } from '../../../../lib/app/session/coordinator.js'
import { op } from '../../../../lib/index.js'
import type { Op } from '../../../../lib/index.js'
import { sleep } from '../../../../lib/recipes/common/wait-for.js'
import { Queue } from '../../../../lib/recipes/index.js'
import { insideOf } from '../../../../lib/testing/ensemble.js'
import type { Property, Subject, Trial, User } from '../property/frame.js'
import { stepClock } from '../support.js'
import { cronOf } from './schedule-model.js'
import { ScheduleReplay } from './schedule-replay.js'
import { REST_MS, canLoad, loadedProblem, strayIn } from './stored-state.js'

const QUEUE = '/scheduled/jobs'
const STEADY = { every: 1000 }
const TIMES = [STEADY, { every: 1300 }, cronOf(1), cronOf(2)]
const SKEW_MS = 3000
const JUMPS_MS = [4000, 70_000, 170_000, -4000, -4000, -70_000]
const START_MS = 1_700_000_000_000
const YEAR_MS = 365 * 86_400_000

export const queueSchedulesProperty: Property<Coordinator> = {
  name: 'queue-schedules',
  clients: true,
  start: (trial) => new SchedulesSubject(trial),
}

class SchedulesSubject implements Subject<Coordinator> {
  readonly #trial: Trial
  readonly #replay = new ScheduleReplay(QUEUE)
  readonly counts = this.#replay.counts
  /** The label and the time of each job that has run, by id. */
  readonly #ran = new Map<string, string>()
  #users = 0
  readonly #sessions = new Set<unknown>()
  /** The error of each clock that is wrong by a year. */
  readonly #errorsMs = new Map<{ wallOffset: number }, number>()
  #isOver = false

  constructor(trial: Trial) {
    this.#trial = trial
    if (trial.ensemble === undefined) return
    const { machines, listener } = insideOf(trial.ensemble).world
    for (const machine of machines) machine.wallOffset = START_MS + trial.dice.integer(SKEW_MS)
    const applied = listener.applied.bind(listener)
    let lastZxid = 0
    listener.applied = (process, after, entry) => {
      applied(process, after, entry)
      if (entry.zxid <= lastZxid) return
      lastZxid = entry.zxid
      const violation = this.#replay.read(entry.zxid, entry.txn)
      if (violation !== undefined) trial.fail(violation)
      if (this.#isOver) return
      const { dice, seed } = trial
      const jumpMs = dice.chance(0.003) ? dice.pick(JUMPS_MS) : 0
      for (const machine of machines) machine.wallOffset += jumpMs
      if (seed % 3 === 0 || !dice.chance(0.01)) return
      if (this.#errorsMs.size > 0) return this.#correctClocks()
      const errorMs = dice.pick([YEAR_MS, YEAR_MS, -YEAR_MS])
      for (const machine of dice.chance(0.5) ? machines : [dice.pick(machines)]) {
        machine.wallOffset += errorMs
        this.#errorsMs.set(machine, errorMs)
      }
    }
  }

  #correctClocks(): void {
    for (const [machine, errorMs] of this.#errorsMs) machine.wallOffset -= errorMs
    this.#errorsMs.clear()
  }

  async use(user: User<Coordinator>): Promise<void> {
    const { session, dice } = user
    if (user.isClient) stepClock(session, dice.pick([-3_600_000, 0, 3_600_000]))
    if (this.#trial.seed % 2 === 0) compareOnlyVersions(session)
    const queue = new Queue(session, QUEUE)
    const own = `own ${(this.#users += 1)}`
    await this.#workDuring(queue, async () => {
      while (user.goesOn()) {
        this.#sessions.add(session.id)
        const before = this.#ran.size
        await user.unlessExpired(this.#changeShared(user, queue))
        if (dice.chance(0.2)) await user.unlessExpired(this.#callInOrder(user, queue, own))
        await user.sleep(dice.integer(1500))
        if (this.#ran.size > before) user.achieved += 1
      }
    })
  }

  async #changeShared({ dice }: User<Coordinator>, queue: Queue<Coordinator>): Promise<void> {
    const [id, value] = [
      dice.pick(['steady', 'rare', 'slow', 'a', 'b', 'c']),
      dice.pick(['x', 'y']),
    ]
    const options = {
      missed: dice.pick(['once', 'skip'] as const),
      key: id === 'rare' || id === 'slow' ? undefined : 'k',
      overlap: id === 'steady' || dice.chance(id === 'slow' ? 0.2 : 0.7),
    }
    if (id.length === 1 && dice.chance(0.5)) await queue.unschedule(id)
    const when = { steady: STEADY, slow: STEADY, rare: { every: 100_000 } }[id] ?? dice.pick(TIMES)
    await queue.schedule(id, when, value, options)
  }

  /** Makes calls for an id that no other session uses, without waiting in between. */
  async #callInOrder(
    { dice }: User<Coordinator>,
    queue: Queue<Coordinator>,
    id: string,
  ): Promise<void> {
    const values = [undefined, 'x', dice.pick(['x', 'y', undefined]), undefined]
    const calls = values.map((value) =>
      value ? queue.schedule(id, STEADY, value) : queue.unschedule(id),
    )
    await Promise.allSettled(calls)
    const results = await Promise.all(calls)
    if (results.some((result, at) => at > 0 && result !== (values[at] !== values[at - 1])))
      this.#trial.fail(`calls with the values [${values.join()}] gave [${results.join()}]`)
  }

  async #workDuring(queue: Queue<Coordinator>, during: () => Promise<void>): Promise<void> {
    const ending = new AbortController()
    const working = queue.consume(
      async (_, item) => {
        const [id, name] = [item.id!, `${item.path} ${item.createdAt.getTime()}`]
        if (id.startsWith('steady') && (this.#ran.get(id) ?? name) !== name)
          this.#trial.fail(`${id} was put twice`)
        this.#ran.set(id, name)
        if (!id.startsWith('slow')) return
        const { dice } = this.#trial
        await sleep(item.session, dice.integer(1500), item.signal)
        if (dice.chance(0.3)) throw new Error('no luck')
        if (dice.chance(0.3)) await item.requeue({ delay: dice.pick([0, 1200]) })
      },
      {
        concurrency: 4,
        attempts: 2,
        deaths: Infinity,
        onError: () => undefined,
        signal: ending.signal,
      },
    )
    working.catch(() => undefined)
    try {
      await during()
    } finally {
      ending.abort('enough')
      queue.close()
      await working.catch((reason: unknown) => {
        if (reason !== 'enough') throw reason
      })
    }
  }

  violation(): undefined {}

  async finish(sessions: readonly Coordinator[], advance: (ms: number) => Promise<void>) {
    if (sessions.length === 0) return
    const queue = new Queue(sessions.at(-1)!, QUEUE)
    this.#isOver = true
    this.#correctClocks()
    const { ensemble } = this.#trial
    this.#replay.forgetStarts()
    if (ensemble) await this.#workDuring(new Queue(sessions.at(-1)!, QUEUE), () => advance(2000))
    for (const { id, nextAt } of await queue.schedules()) {
      if (ensemble && Number(nextAt) > START_MS + YEAR_MS / 2)
        this.#trial.fail(`${id} waits until ${nextAt.toISOString()}`)
      await queue.unschedule(id)
    }
    await advance(500)
    for (const session of sessions.filter((one) => canLoad(one, this.#replay.changes))) {
      const problem = loadedProblem(session, QUEUE, this.#replay.changes.table)
      if (problem !== undefined) this.#trial.fail(problem)
    }
    // This ends the delays that have begun while a clock was ahead.
    for (const machine of ensemble ? insideOf(ensemble).world.machines : [])
      machine.wallOffset += 2 * YEAR_MS
    await this.#workDuring(queue, async () => {
      for (
        let round = 0;
        round < 200 && Object.values({ ...(await queue.counts()), dead: 0 }).some(Boolean);
        round += 1
      )
        await advance(500)
    })
    await queue.clear('dead')
    await advance(REST_MS)
  }

  leftover(session: Coordinator): string | undefined {
    const stray = strayIn(session, QUEUE)
    if (stray !== undefined) return stray
    const lost = [...this.#replay.jobs].find((id) => !this.#ran.has(id))
    if (this.#trial.ensemble !== undefined) return lost && `${lost} has not run`
    const ids = [...this.#ran.keys()].filter((id) => id.startsWith('steady')).sort()
    const times = ids.map((id) => Date.parse(id.slice('steady@'.length)))
    // Each new worker may find missed times.
    const gaps = times.filter((time, at) => at > 0 && time !== times[at - 1]! + STEADY.every)
    const isSteady =
      times.length > 0 &&
      gaps.length < this.#sessions.size &&
      times.every((time) => (time - times[0]!) % STEADY.every === 0)
    return isSteady ? undefined : `the jobs have a gap: ${ids.join(' ')}`
  }
}

/** Makes the session's multis behave as at Apache ZooKeeper. */
function compareOnlyVersions({ access, patient }: Coordinator): void {
  const [rewrite, multi] = [access.rewrite.bind(access), patient.multi.bind(patient)]
  const weakened = (ops: readonly Op[]): Op[] =>
    ops.map((one) => (one.kind === 'check' ? op.check(one.path, one.version) : one))
  access.rewrite = (ops, signal) => rewrite(weakened(ops), signal)
  patient.multi = (ops, options) => multi(weakened(ops), options)
}
