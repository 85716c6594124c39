/**
 * The part of the replay for docs/reference/recipes/job-results.md: completed jobs, `result`,
 * `item.progress`, and the cancellation of running jobs. The time limits hold once all faults are
 * over, and the other rules always.
 */
import type { Kept } from './changes.js'
import { describeCall, ensure, putsOf, show } from './history.js'
import type { Call, Consumer, Event, Run } from './history.js'
import type { Completion, Item, QueueModel } from './model.js'
import type { Timing } from './progress.js'

const REPORT_INTERVAL_MS = 100
const RETENTION_INTERVAL_MS = 1000
/** A consumer frees the key of a cancelled job within this time after that job's crash. */
const REPAIR_MS = 2000

/** What the replay knows of a run. */
interface Attempt {
  /** By the leader's clock. */
  readonly lockedAt: number
  /** The next report is sent only after the previous one was stored, at this time. */
  storedAt: number
  /** The index of its newest stored report, and the number of stored ones. */
  newest: number
  writes: number
  /** When its cancellation was committed. */
  cancelledAt: number
}

export class Outcomes {
  readonly #timing: Timing
  readonly #model: QueueModel
  /** Every state that the model has had, and the virtual time of its beginning. */
  readonly #states: { readonly model: QueueModel; readonly at: number }[]
  /** For each call of `result`: the index of the state at its beginning. */
  readonly #firsts = new Map<Call, number>()
  readonly #returns = new Map<Call, number>()
  /** The jobs that a call of `result` may have marked. Each may be gone after the same batch. */
  readonly #marked = new Map<Call, number[]>()
  /** The index of the first state with a mark that is surely the call's own. */
  readonly #markedFrom = new Map<Call, number>()
  /** The calls that write, with their ids. */
  readonly #writes: { readonly call: Call; readonly id: string | undefined }[] = []
  readonly #attempts = new Map<Run, Attempt>()
  /** The runs that have started after the faults, until they end. */
  readonly #active = new Set<Run>()
  /** Since when each consumer has asked for items; `Infinity` after it has stopped. */
  readonly #consumers = new Map<Consumer, number>()
  #at = 0
  #calmAt = Infinity

  constructor(timing: Timing, model: QueueModel) {
    this.#timing = timing
    this.#model = model
    this.#states = [{ model: model.copy(), at: -Infinity }]
  }

  onEvent(event: Event, at: number): void {
    this.#at = at
    for (const run of this.#active) this.#checkRun(run)
    for (const [consumer, since] of this.#consumers)
      this.#checkCleanup(consumer, Math.max(since, this.#calmAt))
    if (event.kind === 'calm') this.#calmAt = at
    if (event.kind === 'start' && at >= this.#calmAt) this.#start(event.run)
    if ('consumer' in event)
      this.#consumers.set(event.consumer, event.kind === 'ask' ? at : Infinity)
    if (event.kind === 'call') this.#noteWrite(event.call)
    if (event.kind === 'return') this.#returns.set(event.call, at)
    if ('call' in event && event.call.name === 'result') {
      if (event.kind === 'call') this.#firsts.set(event.call, this.#states.length - 1)
      else this.#checkResult(event.call, event.call.id)
    }
    if (event.kind !== 'end') return
    for (const [{ data, cancelledAt = Infinity }, attempt] of this.#attempts)
      ensure(
        cancelledAt >= attempt.cancelledAt,
        () => `cancellation: ${data} was aborted without one`,
      )
  }

  #noteWrite(call: Call): void {
    for (const { options } of putsOf(call)) this.#writes.push({ call, id: options.id })
    if (call.name === 'cancel' || call.name === 'purge' || call.name === 'runNow')
      this.#writes.push({ call, id: call.id })
  }

  /** A call of `result` chooses no job from before an earlier write of its session. */
  onWrite({ caller, number, outcome }: Call): void {
    if (outcome !== 'resolved') return
    for (const call of this.#firsts.keys())
      if (call.caller === caller && call.number > number)
        this.#firsts.set(call, this.#states.length)
  }

  onChange(model: QueueModel): void {
    this.#states.push({ model, at: this.#at })
  }

  get isDraining(): boolean {
    return [...this.#consumers.keys()].some(({ isDraining }) => isDraining)
  }

  onLock(run: Run): void {
    const lockedAt = this.#model.now
    this.#attempts.set(run, { lockedAt, storedAt: 0, newest: -1, writes: 0, cancelledAt: Infinity })
  }

  #modelAt(time: number): QueueModel {
    return this.#states.findLast(({ at }) => at <= time)!.model
  }

  // Completed jobs.

  /** @param holder `undefined` if a success counts after its lock was lost. */
  complete(item: Item, holder: Run | undefined, kept: Kept | undefined): void {
    const hasSucceeded = ({ data, ending, endedAt, attempt }: Run): boolean =>
      data === item.data && ending === 'done' && endedAt <= this.#at && attempt > item.failures
    const runs = (holder ? [holder] : [...this.#attempts.keys()]).filter(hasSucceeded)
    const completions = runs.map((run) => this.#completionOf(run, item))
    const at = completions.findLastIndex((completion) => textOf(completion) === textOf(kept))
    ensure(
      at >= 0,
      () =>
        `completion: ${item.data} has stored ${show(kept)}, but the model has ${show(completions)}`,
    )
    this.#model.done(item, completions[at], !isKept(runs[at]!))
  }

  #completionOf(run: Run, { isAwaited }: Item): Completion | undefined {
    const { returned, reports, attempt } = run
    if (!isKept(run) && !isAwaited) return undefined
    const times = { startedAt: this.#attempts.get(run)!.lockedAt, completedAt: this.#model.now }
    const progress = returned && reports.at(-1)?.value
    return { result: returned?.result, progress, attempts: attempt, ...times }
  }

  markAwaited(id: string, caller: number | undefined): void {
    const calls = [...this.#firsts.keys()].filter(
      (call) => call.name === 'result' && call.id === id && call.caller === (caller ?? call.caller),
    )
    ensure(calls.length > 0, () => `result: no call has waited for ${id}`)
    const item = this.#model.markAwaited(id)
    if (item === undefined) return
    for (const call of calls)
      this.#marked.set(call, [...(this.#marked.get(call) ?? []), item.number])
    // A call that has given up may still send its mark.
    const since = this.#at - this.#timing.lagMs
    const [sender, other] = calls.filter((call) => (this.#returns.get(call) ?? Infinity) >= since)
    if (sender && !other && since > this.#calmAt && !this.#markedFrom.has(sender))
      this.#markedFrom.set(sender, this.#states.length)
  }

  /** A worker of that session removes the oldest completed job. */
  trim(caller: number | undefined): void {
    const model = this.#model
    const job = model.completed[0]
    ensure(job, () => 'retention: the model has no completed job')
    const expiries = [...this.#consumers.keys()]
      .filter((consumer) => consumer.caller === (caller ?? consumer.caller))
      .flatMap(({ keepCompleted }) => (keepCompleted ? model.expiryOf(job, keepCompleted) : []))
    const earlyMs = Math.min(...expiries) - model.now
    ensure(earlyMs <= 0, () => `retention: ${job.data} was deleted ${earlyMs} ms early`)
    model.remove(job)
  }

  /** A running consumer deletes expired jobs, and frees the keys of crashed, cancelled ones. */
  #checkCleanup({ keepCompleted }: Consumer, since: number): void {
    const { lagMs, earliestClock } = this.#timing
    const [oldest] = this.#model.completed
    const checkedAt = this.#at - RETENTION_INTERVAL_MS - lagMs
    if (keepCompleted && oldest && checkedAt > since) {
      // A `clear` may have kept the jobs within their bound at the time of a scan.
      const between = this.#states.filter(({ at }) => at > checkedAt).map(({ model }) => model)
      const models = [this.#modelAt(checkedAt), this.#model, ...between]
      ensure(
        models.some((model) => model.expiryOf(oldest, keepCompleted) > earliestClock + checkedAt),
        () => `retention: ${oldest.data} is still kept despite ${show(keepCompleted)}`,
      )
    }
    const crashed = this.#model.cancelled.find(({ holder }) => holder!.isGone)
    const repairedAt = this.#at - REPAIR_MS - lagMs
    if (crashed && repairedAt > since)
      ensure(
        !this.#modelAt(repairedAt).cancelled.includes(crashed),
        () => `cancellation: ${crashed.data} still blocks its key`,
      )
  }

  /**
   * The call chooses its job soon after its session's earlier writes of that id, and ends soon
   * after that job.
   */
  #checkResult(call: Call, id: string): void {
    if (call.outcome === 'unknown') return
    const { lagMs } = this.#timing
    const states = this.#states.slice(this.#firsts.get(call))
    const earlier = this.#writes.filter(
      (write) =>
        write.id === id && write.call.caller === call.caller && write.call.number < call.number,
    )
    const chosenAt =
      Math.max(call.beganAt, this.#calmAt, ...earlier.map((write) => write.call.endedAt)) + lagMs
    const allowed = new Set<string>()
    // After its own mark has found a job, it chooses no later one, and does not miss that one.
    const markedFrom = this.#markedFrom.get(call)
    const numbers = this.#states
      .slice(this.#firsts.get(call), markedFrom)
      .filter(({ at }) => at <= chosenAt)
      .map(({ model }) => model.get(id)?.number)
      .filter((number) => number !== undefined || markedFrom === undefined)
    // The call has given up before an earlier write.
    if (states.length === 0 && call.outcome === 'withdrawn') return
    for (const number of new Set([...numbers, ...(this.#marked.get(call) ?? [])])) {
      const first = states.findIndex(({ model }) => model.get(id)?.number === number)
      const own = states.slice(Math.max(first, 0))
      const ended = own.filter(({ model }) => model.outcomeOf(number))
      // A call that waits has marked its job.
      const isUnmarked = ({ model, at }: (typeof own)[number]): boolean =>
        at > chosenAt + lagMs && model.items.some((one) => one.number === number && !one.isAwaited)
      if (own.some(isUnmarked)) continue
      if (this.#at > Math.max(ended[0]?.at ?? Infinity, chosenAt) + lagMs) continue
      if (call.outcome === 'withdrawn') return
      for (const { model } of ended) allowed.add(show(model.outcomeOf(number)))
    }
    ensure(
      allowed.size > 0 || call.outcome === 'resolved',
      () => `result: ${describeCall(call)} has waited for a job that is gone, or not marked it`,
    )
    ensure(
      allowed.has(show(call.result)),
      () =>
        `result: ${describeCall(call)} gave ${show(call.result)}, but at this time the model allows ${show([...allowed])}`,
    )
  }

  // Running jobs.

  /** A job that was cancelled or has timed out counts towards `concurrency` while it runs. */
  #start(run: Run): void {
    this.#active.add(run)
    const { length } = [...this.#active].filter(({ consumer }) => consumer === run.consumer)
    ensure(length <= run.consumer.concurrency, () => `a consumer runs ${length} jobs at a time`)
  }

  /** A job soon hears of its cancellation. Until then, its reports are soon stored. */
  #checkRun(run: Run): void {
    const { newest, storedAt, cancelledAt } = this.#attempts.get(run)!
    const dueAt = Math.min(this.#at, endOf(run)) - this.#timing.lagMs
    const isUnaware = cancelledAt < dueAt && (run.cancelledAt ?? 0) > this.#at
    ensure(!isUnaware, () => `cancellation: the signal of ${run.data} was not aborted`)
    const report = run.reports[newest + 1]
    if (report !== undefined && cancelledAt === Infinity)
      ensure(
        Math.max(report.at, storedAt) + (newest < 0 ? 0 : REPORT_INTERVAL_MS) >= dueAt,
        () => `item.progress: ${run.data} has not stored ${report.value}`,
      )
    if ((run.overranUntil ?? run.endedAt) <= this.#at) this.#active.delete(run)
  }

  /** Returns the values that were the newest of a job in the caller's session during a call. */
  ownProgressOf({ caller, beganAt }: Call): string[] {
    return [...this.#attempts.keys()]
      .filter((run) => run.consumer.caller === caller && run.endedAt >= beganAt)
      .flatMap(({ reports }) =>
        reports.filter((_, at) => (reports[at + 1]?.at ?? Infinity) >= beganAt),
      )
      .map(({ value }) => value)
  }

  report(item: Item, run: Run | undefined, value: unknown): void {
    const at = run?.reports.findIndex((report) => report.value === value) ?? -1
    ensure(
      run && at >= 0,
      () => `item.progress: ${show(value)} is not from a running attempt of ${item.data}`,
    )
    const attempt = this.#attempts.get(run)!
    ensure(at > attempt.newest, () => `item.progress: ${item.data} has gone back to ${show(value)}`)
    ensure(
      attempt.writes * REPORT_INTERVAL_MS <= Math.ceil(this.#at - run.reports[0]!.at),
      () => `item.progress: ${item.data} writes too often`,
    )
    attempt.newest = at
    attempt.storedAt = this.#at
    attempt.writes += 1
    this.#model.report(item, run.reports[at]!.value)
  }

  onCancel(run: Run | undefined): void {
    if (run !== undefined) this.#attempts.get(run)!.cancelledAt = this.#at
  }

  /** A job that was cancelled or has timed out keeps its key until its function has ended. */
  onEnd({ data }: Item, run: Run | undefined): void {
    const endedAt = run?.overranUntil ?? run?.endedAt ?? 0
    ensure(endedAt <= this.#at, () => `${data} was unlocked while its function runs`)
  }
}

/** `item.done()` keeps nothing. */
function isKept({ consumer, returned }: Run): boolean {
  return consumer.keepCompleted !== undefined && returned !== undefined
}

/** A cancelled job cannot notice its timeout, because its signal is aborted already. */
function endOf({ startedAt, endedAt, consumer }: Run): number {
  return Math.min(endedAt, startedAt + (consumer.timeoutMs ?? Infinity))
}

function textOf(kept: Kept | undefined): string {
  const result = kept?.result instanceof RegExp ? undefined : kept?.result
  return show(kept && { result, progress: kept.progress })
}
