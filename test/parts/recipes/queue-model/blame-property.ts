/**
 * The property `queue-blame`. Several processes work on several queues. One or two poison jobs kill
 * their process or all processes, and healthy jobs are short or long. In some seeds new jobs keep
 * arriving, so that the service is never idle. The dead letters and the waits must fit
 * blame-model.ts. In the end, each healthy job is done, and each poison job is dead. Only beside
 * jobs that never stop arriving may it instead back off for more than a day.
 *
 * One seed in four begins with the usual faults too. While all planned jobs back off, the wall
 * clocks skip ahead.
 */
import type { Coordinator } from '../../../../lib/app/session/coordinator.js'
import { Queue } from '../../../../lib/recipes/index.js'
import type { QueueItem } from '../../../../lib/recipes/index.js'
import { OpenQueue } from '../../../../lib/recipes/queue/stored/open-queue.js'
import { insideOf } from '../../../../lib/testing/ensemble.js'
import { FIRST_CLIENT } from '../property/clients.js'
import type { Property, Subject, Trial, User } from '../property/frame.js'
import { stepClock } from '../support.js'
import { BlameModel } from './blame-model.js'
import type { Job, QueuePlan, Worker } from './blame-model.js'

const STEP_MS = 250
const FAULT_MS = 12_000
const END_MS = 1_800_000
const DAY_MS = 86_400_000
/** Workers notice a step of the clock within this time. */
const NOTICE_MS = 2000
const EPOCH = 1_700_000_000_000

const hasFaults = (seed: number): boolean => seed % 4 === 0

export const queueBlameProperty: Property<Coordinator> = {
  name: 'queue-blame',
  clients: true,
  optionsOf: (seed) => ({
    faultMs: hasFaults(seed) ? FAULT_MS : 0,
    calmMs: END_MS,
    // Most of the cost is the idle time of replicas. Clients are further processes.
    ...(seed % 2 === 1 && { replicas: 1 }),
  }),
  start: (trial) => new BlameSubject(trial),
}

class BlameSubject implements Subject<Coordinator> {
  readonly counts = { 'poison jobs': 0, crashes: 0, backoffs: 0, 'dead letters': 0 }
  readonly #trial: Trial
  readonly #model = new BlameModel()
  readonly #queues: readonly QueuePlan[]
  /** The jobs of the scenario, and then those that arrive meanwhile. */
  readonly #jobs: Job[] = []
  readonly #planned: readonly Job[]
  /** The process that has the only worker of a queue. Other queues have one in each session. */
  readonly #homes = new Map<QueuePlan, number>()
  /** The user that has last started a worker of a queue. */
  readonly #servers = new Map<QueuePlan, User<Coordinator>>()
  readonly #users = new Set<User<Coordinator>>()
  readonly #isNeverIdle: boolean
  #skippedMs = 0
  #nextPutAt = 0
  #isOver = false

  constructor(trial: Trial) {
    const { dice } = trial
    this.#trial = trial
    const deaths = dice.pick([1, 2, 2, 3, 5])
    const paths = dice.chance(0.15) ? ['/blame/a'] : ['/blame/a', '/blame/b', '/elsewhere/c']
    this.#queues = paths.map((path) => ({ path, concurrency: dice.pick([1, 1, 3]), deaths }))
    const share = dice.pick([0, 0.5, 1])
    const homes = trial.hasClients ? [FIRST_CLIENT, FIRST_CLIENT, FIRST_CLIENT + 1] : [1]
    for (const queue of this.#queues)
      if (dice.chance(share)) this.#homes.set(queue, dice.pick(homes))
    const isMixed = dice.chance(0.9)
    this.#isNeverIdle = isMixed && dice.chance(0.3)
    for (let count = isMixed ? dice.range(1, 3) : 0; count > 0; count -= 1)
      this.#add('healthy', { durationMs: dice.pick([1500, 20_000, 70_000]) })
    for (let count = isMixed ? dice.range(1, 2) : 1; count > 0; count -= 1) {
      const kills = dice.pick(['its process', 'all processes'] as const)
      this.#add('poison', { durationMs: dice.pick([300, 300, 5000, 15_000]), kills })
      this.counts['poison jobs'] += 1
    }
    this.#planned = [...this.#jobs]
    this.#setClocks()
  }

  /** The time of the wall clocks. */
  get #now(): number {
    return EPOCH + this.#trial.now() + this.#skippedMs
  }

  #setClocks(): void {
    for (const machine of insideOf(this.#trial.ensemble!).world.machines)
      machine.wallOffset = EPOCH + this.#skippedMs
    for (const { isClient, session } of this.#users)
      if (isClient) stepClock(session, Math.round(this.#now - session.clock.wall()))
  }

  #add(kind: string, fields: Pick<Job, 'durationMs' | 'kills'>): Job {
    const id = `${kind}-${this.#jobs.length}`
    this.#jobs.push({ id, queue: this.#trial.dice.pick(this.#queues), crashes: [], ...fields })
    return this.#jobs.at(-1)!
  }

  #check(violation: string | undefined): void {
    if (violation !== undefined) this.#trial.fail(violation)
  }

  get #isCalm(): boolean {
    return !hasFaults(this.#trial.seed) || this.#trial.now() > 2 * FAULT_MS
  }

  async use(user: User<Coordinator>): Promise<void> {
    const { session } = user
    this.#users.add(user)
    this.#setClocks()
    for (const job of this.#planned) await this.#put(user, job)
    const ending = new AbortController()
    const workers = this.#queues.flatMap((queue) => this.#newWorker(user, queue) ?? [])
    const working = workers.map((worker) =>
      new Queue(session, worker.queue.path)
        .consume((_, item) => this.#run(user, worker, item), {
          concurrency: worker.queue.concurrency,
          deaths: worker.queue.deaths,
          attempts: 100,
          signal: ending.signal,
          onError: (error) => this.#onError(error),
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
      this.#users.delete(user)
      for (const worker of workers) this.#model.workers.delete(worker)
      await Promise.all(working)
    }
  }

  #newWorker(user: User<Coordinator>, queue: QueuePlan): Worker | undefined {
    const { process } = user
    const home = this.#homes.get(queue)
    const isServed = this.#servers.get(queue)?.goesOn() === true
    if (home !== undefined && (home !== process || isServed)) return undefined
    const worker = { process, queue, changedAt: this.#now }
    this.#model.workers.add(worker)
    this.#servers.set(queue, user)
    return worker
  }

  async #step(user: User<Coordinator>): Promise<void> {
    if (this.#isOver) user.achieved += 1
    if (user.now < this.#nextPutAt || this.#isOver) return
    this.#nextPutAt = user.now + 1000
    const open = this.#jobs.filter(({ end }) => end === undefined)
    if (this.#isCalm) this.#check(this.#model.checkWaiting(open, this.#now))
    for (const job of open) await this.#put(user, job)
    const dueAts = await Promise.all(open.map((job) => this.#look(user, job)))
    const restOf = (at: number): number => dueAts[at]! - this.#now
    const mayStay = (job: Job, at: number): boolean =>
      this.#isNeverIdle && job.kills !== undefined && restOf(at) > DAY_MS
    this.#isOver ||= open.every((job, at) => !this.#planned.includes(job) || mayStay(job, at))
    const restMs = Math.min(
      ...open.map((job, at) =>
        job.crashes.length > 0 || this.#planned.includes(job) ? restOf(at) : Infinity,
      ),
    )
    // No suspect runs meanwhile, so the wait for a verdict can be skipped too.
    if (restMs > 2 * NOTICE_MS && restMs < Infinity && this.#isCalm) this.#skip(restMs - NOTICE_MS)
    if (this.#isNeverIdle || (this.#planned.length > 1 && user.dice.chance(0.05)))
      await this.#put(user, this.#add('new', { durationMs: user.dice.pick([100, 1200]) }))
  }

  #skip(ms: number): void {
    this.#skippedMs += Math.floor(ms)
    this.#setClocks()
    this.#model.onClockStep(this.#now)
  }

  /** Looks the job up as an operator would, and resolves with the end of its backoff, or 0. */
  async #look({ session }: User<Coordinator>, job: Job): Promise<number> {
    const found = await new Queue(session, job.queue.path).get(job.id).catch(() => undefined)
    if (found?.state === 'dead') this.#onBurial(job, found.error!)
    if (found?.state !== 'delayed') return 0
    if (found.error?.includes('while processing this item')) job.shownAfter = job.crashes.length
    return found.dueAt!.getTime()
  }

  async #put(user: User<Coordinator>, job: Job): Promise<void> {
    if (job.putAt !== undefined || job.lastRun !== undefined) return
    const putting = new Queue(user.session, job.queue.path).put('', { id: job.id })
    await user.unlessExpired(putting.then(() => (job.putAt ??= this.#now)))
  }

  #jobOf(id: string | undefined): Job {
    return this.#jobs.find((job) => job.id === id)!
  }

  async #run(user: User<Coordinator>, worker: Worker, item: QueueItem<Coordinator>): Promise<void> {
    const job = this.#jobOf(item.id)
    const run = { job, worker, isCalm: this.#isCalm, isHeld: () => item.held }
    this.#check(this.#model.onStart(run, this.#now))
    worker.changedAt = this.#now
    const endsAt = user.now + job.durationMs
    try {
      while (item.held && (user.now < endsAt || !this.#trial.isAwake(user.process)))
        await user.sleep(100)
      if (!item.held) return
      if (job.kills === undefined) return void (job.end ??= 'done')
      this.#crash(job, user)
      throw new Error('the process is dead')
    } finally {
      worker.changedAt = this.#now
      this.#model.runs.delete(run)
    }
  }

  #crash(job: Job, { process }: User<Coordinator>): void {
    this.counts.crashes += 1
    const victims = job.kills === 'its process' ? [process] : this.#trial.processes!.ids()
    const isOnlyJob = this.#planned.length === 1 && !hasFaults(this.#trial.seed)
    this.#check(this.#model.onCrash(job, victims, this.#now, isOnlyJob))
    for (const id of victims) this.#trial.processes!.kill(id)
  }

  #onError(error: unknown): void {
    if (String(error).includes('so it waits until')) this.counts.backoffs += 1
  }

  #onBurial(job: Job, error: string): void {
    if (job.end === 'dead') return
    job.end = 'dead'
    this.counts['dead letters'] += 1
    this.#check(this.#model.onBurial(job, Number.parseInt(error, 10)))
  }

  violation(): undefined {}

  explain(): string | undefined {
    const open = this.#planned.filter(({ end }) => end === undefined)
    const texts = open.map(({ id, crashes }) => `${id} after ${crashes.length} crashes`)
    return this.#trial.now() < END_MS ? undefined : `progress: these are left: ${texts.join(', ')}`
  }

  /** Lets the sessions close their copies early, because most of the cost is idle time. */
  finish(sessions: readonly Coordinator[], advance: (ms: number) => Promise<void>): Promise<void> {
    for (const session of sessions)
      for (const { path } of this.#queues) OpenQueue.of(session, path).unusedMs = 0
    return advance(6000)
  }

  leftover(): undefined {}
}
