/**
 * The property `queue-blame`. Several processes work on several queues. Poison jobs kill their
 * process or all processes, healthy jobs are short or long or wait for a child, and new jobs keep
 * arriving. The dead letters and the waits must fit blame-model.ts. In the end, each poison job is
 * dead after a few crashes, and no other job is left.
 *
 * One seed in four has the usual faults too. The waits and the number of crashes are not checked
 * then. The seed also selects the queues with `coordinateFinalAttempts`: none, one or all.
 */
import type { Coordinator } from '../../../../lib/app/session/coordinator.js'
import { PERMS } from '../../../../lib/core/protocol/acl.js'
import { childrenOf } from '../../../../lib/recipes/common/reads.js'
import { Queue } from '../../../../lib/recipes/index.js'
import type { QueueItem } from '../../../../lib/recipes/index.js'
import { FINAL_ATTEMPTS } from '../../../../lib/recipes/queue/znodes/queue-format.js'
import { FIRST_CLIENT } from '../property/clients.js'
import type { Property, Subject, Trial, User } from '../property/frame.js'
import { BlameModel } from './blame-model.js'
import type { Job, QueuePlan, Worker } from './blame-model.js'

const STEP_MS = 250
const END_MS = 900_000
/** A poison job may cause this many crashes more than `deaths`, if other jobs can excuse it. */
const EXTRA_CRASHES_MAX = 6

const hasFaults = (seed: number): boolean => seed % 4 === 0
const coordinatedOf = (seed: number): readonly string[] => [[], ['b'], ['a', 'b', 'c']][seed % 3]!
/** One process works on one queue, without `coordinateFinalAttempts`. */
const hasOneWorker = (seed: number): boolean => seed % 9 === 6

export const queueBlameProperty: Property<Coordinator> = {
  name: 'queue-blame',
  clients: true,
  optionsOf: (seed) => ({ faultMs: hasFaults(seed) ? 12_000 : 0, calmMs: END_MS }),
  start: (trial) => new BlameSubject(trial),
}

class BlameSubject implements Subject<Coordinator> {
  readonly counts = { crashes: 0, 'final attempts': 0, 'dead letters': 0, 'healthy and dead': 0 }
  readonly #trial: Trial
  readonly #model: BlameModel
  readonly #queues: readonly QueuePlan[]
  /** The jobs of the scenario, and then those that arrive meanwhile. */
  readonly #jobs: Job[] = []
  readonly #planned: readonly Job[]
  readonly #kills = new Map<Job, number>()
  /** The process that has the only worker of a queue. Other queues have one in each session. */
  readonly #homes = new Map<QueuePlan, number>()
  /** The user that has last started a worker of a queue. */
  readonly #servers = new Map<QueuePlan, User<Coordinator>>()
  readonly #isRefused: boolean
  #nextPutAt = 0

  constructor(trial: Trial) {
    const { dice } = trial
    this.#trial = trial
    this.#isRefused = dice.chance(0.15)
    this.#model = new BlameModel(!this.#isRefused)
    const deaths = dice.pick([1, 2, 2, 3, 5])
    const names = hasOneWorker(trial.seed) ? ['a'] : ['a', 'b', 'c']
    this.#queues = names.map((name) => ({
      path: `/blame/${name}`,
      concurrency: dice.pick([1, 1, 3]),
      deaths,
      coordinateFinalAttempts: coordinatedOf(trial.seed).includes(name),
    }))
    const home = trial.hasClients ? FIRST_CLIENT : 1
    const share = hasOneWorker(trial.seed) ? 1 : dice.pick([0, 0.5, 1])
    for (const queue of this.#queues) if (dice.chance(share)) this.#homes.set(queue, home)
    if (dice.chance(0.1)) this.#addPoison(dice.pick([300, 15_000]))
    else this.#addMixture()
    this.#planned = [...this.#jobs]
  }

  #add(kind: string, fields: Partial<Job> & Pick<Job, 'durationMs'>): Job {
    const id = `${kind}-${this.#jobs.length}`
    this.#jobs.push({ id, queue: this.#trial.dice.pick(this.#queues), ...fields })
    return this.#jobs.at(-1)!
  }

  #addPoison(durationMs: number): void {
    const kills = this.#trial.dice.pick(['its process', 'all processes'] as const)
    this.#add('poison', { durationMs, kills })
  }

  #addMixture(): void {
    const { dice } = this.#trial
    if (this.#queues.length > 1 && dice.chance(0.4)) {
      const child = this.#add('child', { durationMs: 1500, queue: this.#queues[1]! })
      this.#add('parent', { durationMs: 0, queue: this.#queues[0]!, child })
    }
    for (let count = 1 + dice.integer(3); count > 0; count -= 1)
      this.#add('healthy', { durationMs: dice.pick([1500, 1500, 25_000]) })
    for (let count = 1 + dice.integer(2); count > 0; count -= 1)
      this.#addPoison(dice.pick([300, this.#queues.length > 1 ? 300 : 15_000, 5000]))
  }

  async use(user: User<Coordinator>): Promise<void> {
    const { session } = user
    if (this.#isRefused) await refuseTurns(user)
    for (const job of this.#planned) await this.#put(user, job)
    const ending = new AbortController()
    const workers = this.#queues.flatMap((queue) => this.#newWorker(user, queue) ?? [])
    const working = workers.map((worker) =>
      new Queue(session, worker.queue.path)
        .consume((_, item) => this.#run(user, worker, item), {
          concurrency: worker.queue.concurrency,
          deaths: worker.queue.deaths,
          coordinateFinalAttempts: worker.queue.coordinateFinalAttempts,
          attempts: 100,
          signal: ending.signal,
          onError: (error, item) => this.#onError(error, item),
        })
        .catch((error: unknown) => {
          if (error !== 'enough' && !user.isOver)
            this.#trial.fail(`a worker ends: ${String(error)}`)
        }),
    )
    try {
      while (user.goesOn()) {
        await user.sleep(STEP_MS)
        await this.#step(user)
      }
    } finally {
      ending.abort('enough')
      for (const worker of workers) this.#model.workers.delete(worker)
      await Promise.all(working)
    }
  }

  #newWorker(user: User<Coordinator>, queue: QueuePlan): Worker | undefined {
    const { process, now } = user
    const home = this.#homes.get(queue)
    const isServed = this.#servers.get(queue)?.goesOn() === true
    if (home !== undefined && (home !== process || isServed)) return undefined
    const worker = { process, queue, changedAt: now }
    this.#model.workers.add(worker)
    this.#servers.set(queue, user)
    return worker
  }

  async #step(user: User<Coordinator>): Promise<void> {
    const open = this.#jobs.filter(({ end }) => end === undefined)
    if (open.length === 0) user.achieved += 1
    if (user.now < this.#nextPutAt) return
    this.#nextPutAt = user.now + 1000
    const violation = this.#model.checkWaiting(open, user.now)
    if (violation !== undefined && !hasFaults(this.#trial.seed)) this.#trial.fail(violation)
    for (const job of open) await this.#put(user, job)
    await this.#noticeBurials(user)
    if (this.#planned.length > 1 && this.#planned.some(({ end }) => end === undefined))
      await this.#put(user, this.#add('new', { durationMs: user.dice.pick([100, 100, 2000]) }))
  }

  async #put(user: User<Coordinator>, job: Job): Promise<void> {
    if (job.putAt !== undefined || job.lastRun !== undefined) return
    const putting = new Queue(user.session, job.queue.path).put('', { id: job.id })
    await user.unlessExpired(putting.then(() => (job.putAt ??= user.now)))
  }

  /** A crash can come between a burial and its report. */
  async #noticeBurials({ session }: User<Coordinator>): Promise<void> {
    for (const { path } of this.#queues)
      for (const { id } of await new Queue(session, path).deadLetters().catch(() => []))
        this.#jobOf(id).end = 'dead'
  }

  #jobOf(id: string | undefined): Job {
    return this.#jobs.find((job) => job.id === id)!
  }

  async #run(user: User<Coordinator>, worker: Worker, item: QueueItem<Coordinator>): Promise<void> {
    const job = this.#jobOf(item.id)
    const crashes = item.place.claim.crashRecords.length
    const run = { job, worker, crashes, isHeld: () => item.held }
    if (crashes >= Math.max(job.queue.deaths - 1, 1)) this.counts['final attempts'] += 1
    const violation = this.#model.checkStart(run)
    if (violation !== undefined) this.#trial.fail(violation)
    job.lastRun = run
    worker.changedAt = user.now
    this.#model.runs.add(run)
    const endsAt = user.now + job.durationMs
    const mustWait = (): boolean =>
      user.now < endsAt || (job.child && !job.child.end) || !this.#trial.isAwake(user.process)
    try {
      while (item.held && mustWait()) await user.sleep(100)
      if (!item.held) return
      if (job.kills === undefined) return void (job.end ??= 'done')
      this.#crash(job, user)
      throw new Error('the process is dead')
    } finally {
      worker.changedAt = user.now
      this.#model.runs.delete(run)
    }
  }

  #crash(job: Job, { process, now }: User<Coordinator>): void {
    const { concurrency, deaths } = job.queue
    const kills = (this.#kills.get(job) ?? 0) + 1
    const loneMax = concurrency === 1 ? deaths : Math.max(deaths, 2)
    const isExact = this.#planned.length === 1 || hasOneWorker(this.#trial.seed)
    const killsMax = isExact ? loneMax : deaths + EXTRA_CRASHES_MAX
    if (kills > killsMax && !hasFaults(this.#trial.seed))
      this.#trial.fail(`poison: ${job.id} has caused ${kills} crashes, with deaths: ${deaths}`)
    this.#kills.set(job, kills)
    this.counts.crashes += 1
    const victims = job.kills === 'its process' ? [process] : this.#trial.processes!.ids()
    this.#model.onCrash(victims, now)
    for (const id of victims) this.#trial.processes!.kill(id)
  }

  #onError(error: unknown, item: QueueItem<Coordinator>): void {
    const crashes = /^Error: (\d+) .* while processing this item/.exec(String(error))?.[1]
    if (crashes === undefined) return
    const job = this.#jobOf(item.id)
    this.counts['dead letters'] += 1
    if (job.kills === undefined) this.counts['healthy and dead'] += 1
    const violation = this.#model.checkBurial(job, Number(crashes))
    if (violation !== undefined) this.#trial.fail(violation)
  }

  violation(): undefined {}

  explain(): string | undefined {
    const open = this.#planned.filter(({ end }) => end === undefined)
    const texts = open.map(({ id, lastRun }) => `${id} after ${lastRun?.crashes ?? 0} crashes`)
    return this.#trial.now() < END_MS ? undefined : `progress: these are left: ${texts.join(', ')}`
  }

  /** Waits until the sessions have closed their indexes. */
  finish(_: readonly Coordinator[], advance: (ms: number) => Promise<void>): Promise<void> {
    return advance(6000)
  }

  leftover(session: Coordinator): string | undefined {
    const [left] = childrenOf(session, FINAL_ATTEMPTS)
    return left && `${left} is left`
  }
}

/** Makes the server refuse the znodes with which final attempts take turns. */
async function refuseTurns({ session }: User<Coordinator>): Promise<void> {
  const acl = [{ scheme: 'world', id: 'anyone', perms: PERMS.READ }]
  while ((await session.patient.exists(FINAL_ATTEMPTS)) === null)
    await session.patient.create(FINAL_ATTEMPTS, '', { acl }).catch(() => undefined)
}
