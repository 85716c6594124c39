/**
 * The program that uses the queue: producers, editors that replace one id all the time, consumers,
 * and an operator. Each is a *role*, which one session after the other takes over. So the load does
 * not depend on the number of sessions.
 */
import type { Coordinator } from '../../../../lib/app/session/coordinator.js'
import { codeOf } from '../../../../lib/core/base/kind.js'
import type { Random } from '../../../../lib/core/base/random.js'
import { Job } from '../../../../lib/open/job.js'
import type { JobHost } from '../../../../lib/open/job.js'
import type { QueueItem } from '../../../../lib/recipes/index.js'
import { ATTEMPT_LISTENER } from '../../../../lib/recipes/queue/working/consume-options.js'
import { partsOf } from './history.js'
import type { History, Run, Consumer } from './history.js'
import type { AnyState, PutOptions } from './model.js'
import { watch } from './notices.js'
import { ENOUGH, UNSTORABLE } from './recorded-queue.js'
import type { RecordedQueue } from './recorded-queue.js'
import type { ExtraFeature, Operation, OutcomeFeature, Scenario } from './scenario.js'

/** Producers put nothing new into a longer queue, because the run must drain it in the end. */
const BACKLOG_MAX = 25
/** Producers slow down if there has been more than one put in this time, to keep a run short. */
const PUT_MS = 150
/** The beginning of the ids that change during each of their runs. */
const BUSY = 'busy'

type Item = QueueItem<Coordinator>
export type Role = (queue: RecordedQueue) => Promise<void>

export class Workload {
  readonly roles: readonly Role[]
  /** The items that the program has got, until they are not held any more. */
  readonly given: Map<Item, Run> = new Map()
  readonly #scenario: Scenario
  readonly #history: History
  readonly #dice: Random
  /** Gets the errors of calls that nobody awaits. */
  readonly #onError: (queue: RecordedQueue, error: unknown) => void
  readonly #puts = new Map<string, { readonly isFailing: boolean }>()
  #backlog = 0
  #runs = 0
  #lists = 0

  constructor(
    scenario: Scenario,
    history: History,
    dice: Random,
    onError: (queue: RecordedQueue, error: unknown) => void,
  ) {
    this.#scenario = scenario
    this.#history = history
    this.#dice = dice
    this.#onError = onError
    const times = (count: number, role: (at: number) => Role): Role[] =>
      Array.from({ length: count }, (_, at) => role(at))
    this.roles = [
      ...times(2, () => (queue) => this.#produce(queue)),
      ...times(scenario.busyIds, (at) => (queue) => this.#edit(queue, `${BUSY}${at}`)),
      ...times(scenario.consumers, () => (queue) => this.#takeItems(queue)),
      (queue) => this.#operate(queue),
      ...times(scenario.outcomes ? 2 : 0, () => (queue) => this.#follow(queue)),
      ...times(scenario.extras ? 1 : 0, () => (queue) => this.#produceInBulk(queue)),
      ...times(scenario.extras ? 2 : 0, () => (queue) => watch(queue, history, dice)),
    ]
  }

  #chance(feature: keyof Scenario['chances']): boolean {
    return this.#dice.chance(this.#scenario.chances[feature])
  }

  #uses(feature: OutcomeFeature): boolean {
    const { outcomes } = this.#scenario
    return outcomes !== undefined && this.#dice.chance(outcomes.chances[feature])
  }

  #adds(feature: ExtraFeature): boolean {
    const { extras } = this.#scenario
    return extras !== undefined && this.#dice.chance(extras.chances[feature])
  }

  #someName(): string | undefined {
    const { extras } = this.#scenario
    return extras && this.#dice.pick(extras.jobNames)
  }

  // The producers.

  async #produce(queue: RecordedQueue): Promise<void> {
    const [dice, { batchMax }] = [this.#dice, this.#scenario]
    while (queue.user.goesOn()) {
      const isFailing = this.#chance('outage')
      if (batchMax > 0 && this.#backlog < batchMax / 2 && dice.chance(0.3)) {
        const puts = Array.from({ length: dice.range(batchMax / 2, batchMax) }, () =>
          this.#put(queue, { ...this.#putOptions(undefined), delay: undefined }, isFailing),
        )
        await allEnded(puts)
      } else await this.#burst(queue, this.#someId(), isFailing)
      const restMs = this.#isAhead(queue, 1) ? 1500 : 0
      await queue.user.sleep(restMs + dice.integer(dice.pick([100, 2000])))
    }
  }

  async #produceInBulk(queue: RecordedQueue): Promise<void> {
    while (queue.user.goesOn()) {
      await this.#putAll(queue, this.#someId(), false)
      await queue.user.sleep(this.#dice.integer(1200))
    }
  }

  async #edit(queue: RecordedQueue, id: string): Promise<void> {
    while (queue.user.goesOn()) {
      const count = this.#dice.pick([1, 1, 1, 4])
      await allEnded(Array.from({ length: count }, () => this.#replace(queue, id)))
      await queue.user.sleep(this.#dice.integer(3000))
    }
  }

  #replace(queue: RecordedQueue, id: string): Promise<unknown> {
    const key = this.#chance('key') ? id : undefined
    return this.#put(queue, { id, key, name: this.#someName(), replace: true }, false)
  }

  #isAhead({ user }: RecordedQueue, factor: number): boolean {
    return this.#puts.size > factor * (BACKLOG_MAX + user.now / PUT_MS)
  }

  /** Makes some calls without awaiting each. Most of them concern one id, or its key. */
  #burst(queue: RecordedQueue, id: string, isFailing: boolean): Promise<void> {
    const dice = this.#dice
    const key = this.#keyOf(id)
    const calls = Array.from({ length: dice.pick([1, 1, 2, 3, 5]) }, () => {
      const target = dice.chance(0.8) ? id : this.#someId()
      if (this.#adds('purge')) return queue.byId('purge', target)
      if (this.#adds('putAll') && this.#backlog <= BACKLOG_MAX)
        return this.#putAll(queue, target, isFailing)
      if (this.#chance('cancel'))
        return this.#uses('cancelRunning')
          ? queue.cancelRunning(target)
          : queue.byId('cancel', target)
      if (this.#chance('runNow')) return queue.byId('runNow', target)
      const hasId = this.#chance('id')
      if (!hasId && this.#backlog > BACKLOG_MAX) return queue.get(target)
      const options = this.#putOptions(hasId ? target : undefined)
      const sharesKey = options.key !== undefined && dice.chance(0.8)
      return this.#put(queue, sharesKey ? { ...options, key } : options, isFailing)
    })
    if (this.#uses('result')) this.#awaitResult(queue, id)
    return allEnded(calls)
  }

  #awaitResult(queue: RecordedQueue, id: string): void {
    const timeout = this.#dice.pick([20, 4000, 4000])
    queue.result(id, timeout).catch((error: unknown) => this.#onError(queue, error))
  }

  /** Acts like a page with a progress bar and a cancel button, mostly for a job that is running. */
  async #follow(queue: RecordedQueue): Promise<void> {
    const dice = this.#dice
    while (queue.user.goesOn()) {
      const id = dice.pick([...this.given.values(), undefined])?.id ?? this.#someId()
      if (this.#uses('result')) this.#awaitResult(queue, id)
      if (this.#uses('cancelRunning')) await queue.cancelRunning(id)
      else if (this.#adds('purge')) await queue.byId('purge', id)
      await queue.get(id)
      if (dice.chance(0.2)) await this.#list(queue, dice.pick(['running', 'completed'] as const))
      if (this.#uses('clear')) await queue.changeAll('completed', this.#someFilter())
      await queue.user.sleep(dice.integer(1000))
    }
  }

  /** If jobs have names, the calls ask in turn for all jobs and for those of each name. */
  #list(queue: RecordedQueue, state: AnyState): Promise<unknown> {
    const names = [...new Set([undefined, ...(this.#scenario.extras?.jobNames ?? [])])]
    return queue.list(state, names[(this.#lists += 1) % names.length])
  }

  #someFilter(): ((data: string) => boolean) | undefined {
    return this.#dice.chance(0.5) ? (data) => /[147]$/.test(data) : undefined
  }

  #someId(): string {
    return `id${this.#dice.integer(this.#scenario.ids)}`
  }

  #keyOf(id: string): string {
    return `key${Number(id.replace(/\D/g, '')) % this.#scenario.keys}`
  }

  #putOptions(id: string | undefined): PutOptions {
    const dice = this.#dice
    const { maxRetryDelays } = this.#scenario
    const hasOwnRetries = this.#chance('ownRetries')
    return {
      id,
      name: this.#someName(),
      key: this.#chance('key') ? `key${dice.integer(this.#scenario.keys)}` : undefined,
      replace: (id !== undefined && this.#chance('replace')) || undefined,
      delay: this.#chance('delay') ? dice.integer(dice.pick([1, 20, 600, 4000])) : undefined,
      priority: this.#chance('priority') ? dice.pick([5, 101]) : undefined,
      attempts: hasOwnRetries ? dice.range(1, 3) : undefined,
      retryDelay: hasOwnRetries ? dice.pick([undefined, 0, 700]) : undefined,
      maxRetryDelay: maxRetryDelays && dice.pick(maxRetryDelays),
    }
  }

  #put(queue: RecordedQueue, options: PutOptions, isFailing: boolean): Promise<unknown> {
    const data = this.#newData(options, isFailing)
    return queue.put(data, options, this.#chance('timeout') ? this.#dice.range(1, 40) : undefined)
  }

  /** Ids repeat within the call, and the bound is near the length of the queue. */
  #putAll(queue: RecordedQueue, id: string, isFailing: boolean): Promise<unknown> {
    const dice = this.#dice
    const maxLength = this.#adds('maxLength')
      ? Math.max(queue.length + dice.range(-1, 3), 1)
      : undefined
    const jobs = Array.from({ length: dice.range(1, 4) }, () => {
      const own = this.#chance('id') ? dice.pick([id, this.#someId()]) : undefined
      const options = { ...this.#putOptions(own), replace: undefined }
      return { data: this.#newData(options, isFailing), options }
    })
    return queue.putAll(jobs, maxLength)
  }

  #newData({ id }: PutOptions, isFailing: boolean): string {
    const data = `job${this.#puts.size}`
    this.#puts.set(data, { isFailing })
    this.#backlog += Number(id === undefined)
    return data
  }

  // The consumers.

  async #takeItems(queue: RecordedQueue): Promise<void> {
    const { user, caller } = queue
    const { way, concurrency, rate, hasTurnover, outcomes, extras } = this.#scenario
    const keepCompleted = outcomes && this.#dice.pick(outcomes.retentions)
    const consumer = {
      caller,
      concurrency,
      usesConsume: way === 'consume',
      names: extras && this.#dice.pick(extras.workerNames),
      rateMs: rate?.interval ?? 0,
      keepCompleted,
      timeoutMs: way === 'consume' ? this.#scenario.timeout : undefined,
    }
    const endAt = hasTurnover ? user.now + this.#dice.integer(8000) : Infinity
    const goesOn = (): boolean => user.goesOn() && user.now < endAt
    if (way === 'consume') {
      const { retries, timeout } = this.#scenario
      const onError = (): void => undefined
      const host = extras && { [ATTEMPT_LISTENER]: hostOf(consumer) }
      const options = { ...retries, ...host, concurrency, timeout, rate, keepCompleted, onError }
      const job = (_: Buffer, item: Item): Promise<unknown> => this.#work(queue, consumer, item)
      await this.ask(queue, consumer, goesOn, (signal) =>
        queue.queue.withResults().consume(job, { ...options, signal }),
      )
    }
    while (way !== 'consume' && goesOn()) await this.#takeByHand(queue, consumer)
    if (user.goesOn()) await user.sleep(this.#dice.integer(1500))
  }

  /**
   * Lets `take` ask for items until it resolves, or until `goesOn` is false. Then it resolves with
   * `undefined`.
   */
  async ask<T>(
    { user }: RecordedQueue,
    consumer: Consumer,
    goesOn: () => boolean,
    take: (signal: AbortSignal) => Promise<T>,
    stepMs = 250,
  ): Promise<T | undefined> {
    const ending = new AbortController()
    let isOver = false
    const end = (kind: 'cease' | 'abort') => (): void => {
      if (!isOver) this.#history.add({ kind, consumer })
      isOver = true
      ending.abort(ENOUGH)
    }
    const watch = async (): Promise<void> => {
      do await user.sleep(stepMs)
      while (goesOn() && !isOver)
    }
    this.#history.add({ kind: 'ask', consumer })
    watch().then(end('abort'), end('abort'))
    return take(ending.signal)
      .catch((error: unknown) => (error === ENOUGH ? undefined : Promise.reject(error)))
      .finally(end('cease'))
  }

  async #takeByHand(queue: RecordedQueue, consumer: Consumer): Promise<void> {
    const dice = this.#dice
    const abortAfterMs = 1 + dice.integer(dice.pick([10, 200, 3000, 3000]))
    const ask = <T>(take: (signal: AbortSignal) => Promise<T>): Promise<T | undefined> =>
      this.ask(queue, consumer, () => false, take, abortAfterMs)
    if (this.#scenario.way === 'take') {
      if (await ask((signal) => queue.take(signal))) this.#backlog -= 1
      return queue.user.sleep(dice.integer(2 * this.#scenario.jobMs))
    }
    const item = await ask((signal) => queue.queue.takeLocked({ signal }))
    if (item === undefined) return queue.user.sleep(dice.integer(300))
    await this.#work(queue, consumer, item).catch((error: unknown) => {
      // An item ends with the session that has locked it, also if the user's session resumes.
      if (item.session.state !== 'expired') throw error
    })
  }

  /** Records that the program has got an item. */
  start(queue: RecordedQueue, consumer: Consumer, item: Item): Run {
    const { name, id, key, attempt } = item
    const number = (this.#runs += 1)
    const token = number % 3 === 0 ? item.token : undefined
    const seen = { ...partsOf(item.data), name, id, key, attempt, number, token }
    const run: Run = {
      ...seen,
      createdAt: item.createdAt.getTime(),
      consumer,
      startedAt: queue.user.now,
      endedAt: Infinity,
      reports: [],
    }
    queue.recordSession()
    this.#history.add({ kind: 'start', run })
    this.given.set(item, run)
    return run
  }

  async #work(queue: RecordedQueue, consumer: Consumer, item: Item): Promise<unknown> {
    const [dice, { jobMs, timeout, operations, outcomes }] = [this.#dice, this.#scenario]
    const run = this.start(queue, consumer, item)
    if (timeout !== undefined || (outcomes && dice.chance(0.7))) listen(queue, item, run)
    const mayPut = (): boolean => queue.user.goesOn() && !this.#isAhead(queue, 2)
    const onError = (error: unknown): void => this.#onError(queue, error)
    if (run.id?.startsWith(BUSY) === true && mayPut()) this.#replace(queue, run.id).catch(onError)
    const durationMs = dice.chance(outcomes ? 0.04 : 0.01)
      ? 2000
      : jobMs * (0.3 + 1.4 * dice.next())
    if (this.#uses('progress')) await this.#report(queue, item, run, durationMs)
    else await queue.user.sleep(durationMs)
    if (this.#adds('update')) await this.#update(queue, item as Job, run)
    if (run.ending !== undefined) {
      run.overranUntil = queue.user.now
      return 'too late'
    }
    run.endedAt = queue.user.now
    // These calls race with the result of the job.
    if (this.#chance('followUp') && mayPut())
      this.#burst(queue, run.id ?? this.#someId(), false).catch(onError)
    // So does the pause of a job whose receiver has asked it to wait.
    if (operations.includes('timed pause') && dice.chance(0.04) && queue.user.goesOn())
      queue.pause(dice.range(1, 800)).catch(onError)
    const ending = (run.ending = this.#endingOf(run))
    if (ending === 'fail') throw (run.error = new Error('the receiver is down'))
    if (ending === 'unlock') return item.requeue()
    if (typeof ending === 'number') return item.requeue({ atEnd: true, delay: ending })
    this.#backlog -= Number(run.id === undefined)
    const returns = ending === 'done' && consumer.usesConsume && !this.#uses('acknowledge')
    if (!returns && item.held) await (ending === 'done' ? item.done() : item.bury('broken'))
    else if (consumer.usesConsume) return this.#succeed(run)
    return undefined
  }

  /** An update that is not awaited races with the end of the job. */
  async #update(queue: RecordedQueue, job: Job, run: Run): Promise<void> {
    const updates = Array.from({ length: this.#dice.pick([1, 1, 2]) }, (_, at) =>
      queue.update(job, `${run.number}.${at}`).catch((error: unknown) => {
        const isOver = ['NO_NODE', 'CONNECTION_LOSS', 'ETIMEDOUT'].includes(String(codeOf(error)))
        if (!isOver) this.#onError(queue, error)
      }),
    )
    if (this.#dice.chance(0.5)) await Promise.all(updates)
  }

  /** Draws and records the result of a job. */
  #succeed(run: Run): unknown {
    const [dice, { outcomes }] = [this.#dice, this.#scenario]
    const isOdd = outcomes && dice.chance(0.15)
    const result = isOdd ? dice.pick([undefined, UNSTORABLE]) : `${run.data}@${run.number}`
    Object.assign(run, { ending: 'done', returned: { result } })
    return result
  }

  /** Reports progress for a while. It goes on after a timeout, a cancellation or a lost lock. */
  async #report({ user }: RecordedQueue, item: Item, run: Run, durationMs: number): Promise<void> {
    const steps = this.#dice.pick([1, 3, 8])
    for (let step = 0; step <= steps; step += 1) {
      if (step > 0) await user.sleep(durationMs / steps)
      for (let count = this.#dice.integer(3); count > 0; count -= 1) {
        const value = `${run.number}:${step}.${count}`
        if (run.ending === undefined) run.reports.push({ value, at: user.now })
        item.progress(value)
      }
    }
  }

  #endingOf({ data, consumer }: Run): NonNullable<Run['ending']> {
    const isFailing = this.#puts.get(data)!.isFailing || this.#chance('fail')
    if (isFailing && consumer.usesConsume) return 'fail'
    if (this.#chance('requeue')) return this.#dice.pick(['unlock', 0, 5, 1500] as const)
    return this.#chance('bury') ? 'bury' : 'done'
  }

  // The operator.

  async #operate(queue: RecordedQueue): Promise<void> {
    const { operations } = this.#scenario
    // The operator before this one may have died during a pause.
    if (operations.includes('pause')) await queue.call('resume')
    for (let round = 0; queue.user.goesOn(); round += 1) {
      if (round % 2 === 0 || operations.length === 0) await this.#count(queue)
      if (operations.length > 0) await this.#perform(queue, this.#dice.pick(operations))
      await queue.user.sleep(this.#dice.integer(1000))
    }
  }

  async #count(queue: RecordedQueue): Promise<void> {
    const counts = await queue.counts()
    if (counts !== undefined) this.#backlog = counts.waiting + counts.delayed
  }

  async #perform(queue: RecordedQueue, operation: Operation): Promise<unknown> {
    const dice = this.#dice
    const filter = this.#someFilter()
    switch (operation) {
      case 'get':
        return allEnded([queue.get(this.#someId()), queue.get(this.#someId())])
      case 'list':
        return this.#list(queue, dice.pick(['waiting', 'running', 'delayed', 'dead'] as const))
      case 'counts':
        return this.#count(queue)
      case 'isPaused':
        return queue.call('isPaused')
      case 'pause':
        return dice.chance(0.5) && this.#pause(queue)
      case 'timed pause':
        if (dice.chance(0.5)) return undefined
        await allEnded([0, 1].map(() => queue.pause(1 + dice.integer(dice.pick([30, 1500])))))
        return queue.call('isPaused')
      case 'retryAll':
        return queue.changeAll(undefined, filter)
      case 'clear':
        return dice.chance(0.5) && queue.changeAll(dice.pick(CLEARED), filter)
      case 'dead letter': {
        const letters = await queue.queue.deadLetters()
        const name = dice.pick(['retry', 'retry', 'delete'] as const)
        return letters.length > 0 && queue.onLetter(name, dice.pick(letters))
      }
    }
  }

  async #pause(queue: RecordedQueue): Promise<void> {
    // The pause races with the locks of these items.
    const pausing = allEnded([this.#burst(queue, this.#someId(), false), queue.pause(undefined)])
    if (this.#dice.chance(0.8)) {
      await pausing
      await queue.user.sleep(this.#dice.integer(1200))
    }
    await allEnded([pausing, queue.call('resume')])
    await queue.call('isPaused')
  }
}

const CLEARED = ['waiting', 'delayed', 'dead'] as const

/** What `open` adds to a worker. */
function hostOf(consumer: Consumer): JobHost {
  const host: JobHost = {
    owner: consumer,
    names: consumer.names,
    encode: String,
    createItem: (attempt, attemptsMax) => new Job(attempt, attemptsMax, host),
    onCompleted: () => undefined,
    onFailed: () => undefined,
  }
  return host
}

/** Records a timeout or a cancellation. */
function listen({ user }: RecordedQueue, { signal }: Item, run: Run): void {
  const onAbort = (): void => {
    const error: unknown = signal.reason
    if (codeOf(error) === 'JOB_CANCELLED') run.cancelledAt = user.now
    if (codeOf(error) === 'ETIMEDOUT' && run.ending === undefined)
      Object.assign(run, { ending: 'fail', error, endedAt: user.now, overranUntil: Infinity })
  }
  run.cancelledAt = Infinity
  if (signal.aborted) onAbort()
  else signal.addEventListener('abort', onAbort)
}

/** Like `Promise.all`, but no call is still running when it rejects. */
async function allEnded(calls: readonly Promise<unknown>[]): Promise<void> {
  await Promise.allSettled(calls)
  await Promise.all(calls)
}
