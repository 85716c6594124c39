/**
 * Replays the history of a run in the model, and throws at the first difference.
 *
 * No search for a linearization is needed, because the committed batches give the order. For each
 * command, the replay finds the call or the job that has asked for it, and takes that step in the
 * model with the program's arguments. After each batch, the model must have the jobs of the real
 * table. A change that nobody has asked for is a violation. A call that reads must have its result
 * in one of the states between its beginning and its end (results.ts).
 */
import type { Change, Commit, Jobs, Row } from './changes.js'
import { Violation, describeCall, ensure, show } from './history.js'
import type { Call, Event, History, Run } from './history.js'
import { QueueModel } from './model.js'
import type { Item, RetryOptions } from './model.js'
import { Notices } from './notices.js'
import { Outcomes } from './outcomes.js'
import { Progress } from './progress.js'
import type { Timing } from './progress.js'
import { checkResult, statesOf, versionsIn } from './results.js'
import type { Span } from './results.js'

type ChangeOf<Kind> = Change & { readonly kind: Kind }

/** The calls that write one command each. Those of a session keep their order. */
const WRITES = new Set<Call['name']>([
  'put',
  'putAll',
  'update',
  'cancel',
  'purge',
  'runNow',
  'pause',
  'resume',
])

/** @returns The first violation in words. */
export function replay(
  history: History,
  options: RetryOptions,
  timing: Timing,
): string | undefined {
  const replaying = new Replay(history, options, timing)
  for (const event of history.events) {
    try {
      replaying.step(event, event.at)
    } catch (error) {
      if (!(error instanceof Violation)) throw error
      return `${error.message} (history at ${event.at.toFixed(1)} ms)`
    }
  }
  return undefined
}

class Replay {
  readonly #callers: ReadonlyMap<number, number>
  readonly #timing: Timing
  readonly #progress: Progress
  readonly #outcomes: Outcomes
  readonly #notices: Notices
  readonly #model: QueueModel
  /** The state after each commit. */
  readonly #models: QueueModel[]
  /** For each call: the index of the state at its beginning, and the items that it has changed. */
  readonly #traces = new Map<Call, { readonly first: number; readonly changed: Item[] }>()
  /** The calls that are in progress or have an unknown outcome, and may still write. */
  readonly #open = new Set<Call>()
  /** Only the last write of a caller may try again after it has noticed a crash. */
  readonly #lastWrites = new Map<number, Call>()
  /** The number of each caller's last put that was stored. */
  readonly #lastPuts = new Map<number, number>()
  /** The run that follows each take. A job may also be released without a run. */
  readonly #runs = new Map<Change, Run>()
  readonly #started = new Set<Run>()
  /** A session that resumes may send a take of its former owner. */
  readonly #goneOwners = new Set<string>()
  /** The run of each item's last take, by the item's number. */
  readonly #running = new Map<number, Run>()
  /** The sender of the present commit; `undefined` if the program has not seen its session. */
  #caller: number | undefined
  #at = 0

  constructor(history: History, options: RetryOptions, timing: Timing) {
    this.#callers = history.callers
    this.#timing = timing
    this.#progress = new Progress(timing)
    this.#model = new QueueModel(options)
    this.#models = [this.#model.copy()]
    this.#outcomes = new Outcomes(timing, this.#model)
    this.#notices = new Notices(timing, this.#model)
    const takes = new Map<string, Change>()
    for (const event of history.events) {
      for (const change of event.kind === 'commit' ? event.commit.changes : [])
        if (change.kind === 'take') takes.set(change.data, change)
      if (event.kind === 'start') this.#runs.set(takes.get(event.run.data)!, event.run)
    }
  }

  step(event: Event, at: number): void {
    this.#at = at
    this.#progress.onEvent(event, at)
    this.#outcomes.onEvent(event, at)
    if (event.kind === 'call') {
      this.#traces.set(event.call, { first: this.#models.length - 1, changed: [] })
      this.#open.add(event.call)
      if (WRITES.has(event.call.name)) this.#lastWrites.set(event.call.caller, event.call)
    } else if (event.kind === 'return') this.#return(event.call)
    else if (event.kind === 'commit') this.#commit(event.commit)
    else if (event.kind === 'start')
      ensure(this.#started.has(event.run), () => `${event.run.data} has started without a take`)
    this.#notices.onEvent(event, at)
  }

  // The calls.

  #return(call: Call): void {
    const isUnwritten = call.outcome !== 'unknown' && this.#open.delete(call)
    if (call.outcome !== 'resolved') return
    const { changed } = this.#traces.get(call)!
    const isOnLetter = call.name === 'retry' || call.name === 'delete'
    let count = Number(call.name === 'take' || (isOnLetter && call.result === undefined))
    if (call.name === 'clear' || call.name === 'retryAll') count = Number(call.result)
    ensure(
      WRITES.has(call.name) ? !isUnwritten : changed.length === count,
      () => `result: ${describeCall(call)} gave ${show(call.result)} after ${show(changed)}`,
    )
    const span = this.#spanOf(call)
    checkResult(call, { ...span, ownProgress: this.#outcomes.ownProgressOf(call) })
    if (
      call.name !== 'cancel' ||
      call.result === true ||
      this.#lastWrites.get(call.caller) !== call
    )
      return
    ensure(
      !span.models.every((model) => model.withId(call.id)?.holder?.isGone),
      () => `result: ${describeCall(call)} gave false for a job that waits after a crash`,
    )
  }

  #spanOf(call: Call): Span {
    const { earliestClock, clockSkewMs } = this.#timing
    const latest = earliestClock + clockSkewMs + Math.min(call.endedAt, this.#at)
    const models = this.#models.slice(this.#traces.get(call)!.first)
    return { models, times: [earliestClock + Math.floor(call.beganAt), Math.ceil(latest)] }
  }

  /** Returns the open call that may have sent a command. One with a known outcome is preferred. */
  #callFor(fits: (call: Call) => boolean): Call | undefined {
    const calls = [...this.#open].filter(({ caller }) => caller === (this.#caller ?? caller))
    return (
      calls.find((call) => call.outcome === 'resolved' && fits(call)) ??
      calls.findLast((call) => call.outcome === 'unknown' && fits(call))
    )
  }

  /** Like `#callFor`, for one of `WRITES`. It must be the next of its session. */
  #writeFor(fits: (call: Call) => boolean): Call | undefined {
    const isNext = ({ caller, number }: Call): boolean =>
      ![...this.#open].some(
        (one) =>
          one.caller === caller &&
          one.number < number &&
          one.outcome === 'resolved' &&
          WRITES.has(one.name),
      )
    const call = this.#callFor((one) => fits(one) && isNext(one))
    this.#open.delete(call!)
    if (call !== undefined) this.#outcomes.onWrite(call)
    return call
  }

  // The commands.

  #commit({ session = 0, zxid, changes, batch }: Commit): void {
    const model = this.#model
    this.#caller = this.#callers.get(session)
    if (batch !== undefined) model.setClock(batch.time)
    this.#progress.onChange(model.withCancelled())
    for (const change of changes) {
      this.#apply(change, zxid)
      this.#progress.onChange(model.withCancelled())
    }
    if (batch !== undefined) compareJobs(batch.jobs, model)
    this.#models.push(model.copy())
    this.#outcomes.onChange(this.#models.at(-1)!)
  }

  #apply(change: Change, zxid: number): void {
    const model = this.#model
    switch (change.kind) {
      case 'put':
        return this.#put(change)
      case 'putAll':
        return this.#putAll(change)
      case 'update':
        return this.#update(change)
      case 'cancel':
      case 'purge':
      case 'runNow':
        return this.#changeById(change)
      case 'await':
        return this.#outcomes.markAwaited(change.id, this.#caller)
      case 'pause':
      case 'resume': {
        const duration = change.kind === 'pause' ? change.duration : undefined
        const fits = (one: Call): boolean =>
          one.name === change.kind && (one.name !== 'pause' || one.duration === duration)
        ensure(this.#writeFor(fits), () => `nobody's next call is ${show(change)}`)
        return change.kind === 'pause' ? model.pause(duration) : model.resume()
      }
      case 'leave':
      case 'death':
        if (change.kind === 'death') this.#goneOwners.add(change.owner)
        for (const item of [...model.items, ...model.cancelled]) {
          if (item.holder?.owner !== change.owner) continue
          this.#onUnlock(item)
          if (change.kind === 'leave') model.unlock(item)
          else model.orphan(item)
        }
        return undefined
      case 'trim':
        return this.#outcomes.trim(this.#caller)
      case 'take':
        return this.#take(change, zxid)
      case 'hasten':
        return this.#hasten(this.#itemOf(change))
      case 'remove':
      case 'retry':
        return this.#manage(change.kind, this.#itemOf(change))
      default:
        return this.#changeRun(change)
    }
  }

  #itemOf({ kind, data }: { kind: string; data: string }): Item {
    const { items, deadLetters, completed } = this.#model
    const item = [...items, ...deadLetters, ...completed].find((one) => one.data === data)
    ensure(item, () => `${kind} of ${data}, which the model does not have`)
    return item
  }

  #put({ data, result }: ChangeOf<'put'>): void {
    const call = this.#writeFor((one) => one.name === 'put' && one.data === data)
    ensure(
      call?.name === 'put' && call.number > (this.#lastPuts.get(call.caller) ?? -1),
      () => `${data} was stored twice, out of its session's order, or although it was withdrawn`,
    )
    this.#lastPuts.set(call.caller, call.number)
    const wanted = this.#model.put(data, call.options)
    const given = call.outcome === 'resolved' ? (call.result ?? 0) : result
    ensure(
      wanted === (given === 'conflict' ? given : Boolean(given)),
      () => `result: ${describeCall(call)} gave ${show(given)}, but the model gives ${wanted}`,
    )
  }

  #putAll({ data, result }: ChangeOf<'putAll'>): void {
    const call = this.#writeFor((one) => one.name === 'putAll' && one.jobs[0]!.data === data)
    ensure(
      call?.name === 'putAll' && call.number > (this.#lastPuts.get(call.caller) ?? -1),
      () => `the jobs from ${data} on were stored twice, or out of their session's order`,
    )
    this.#lastPuts.set(call.caller, call.number)
    const wanted = this.#model.putAll(call.jobs, call.maxLength)
    const given = call.result ?? (result === 'full' ? result : 'added')
    ensure(
      wanted === given,
      () => `result: ${describeCall(call)} gave ${show(given)}, but the model gives ${wanted}`,
    )
  }

  #update({ data, run, update, result }: ChangeOf<'update'>): void {
    const model = this.#model
    const call = this.#writeFor((one) => one.name === 'update' && one.update === update)
    ensure(call, () => `nobody's next call is the update ${update} of ${data}`)
    const item = [...model.items, ...model.cancelled].find((one) => one.data === data)
    const isHeld = item?.holder?.run === run
    ensure(
      result === isHeld && (isHeld || call.outcome !== 'resolved'),
      () => `result: ${describeCall(call)} gave ${show(result)} for ${show(item)}`,
    )
    if (isHeld) model.update(item, update)
  }

  #changeById({ kind, id, result }: ChangeOf<'cancel' | 'purge' | 'runNow'>): void {
    const model = this.#model
    const item = model.withId(id)
    const stepOf = (call: Call, on: QueueModel): boolean =>
      call.name === 'cancel' ? on.cancel(id, call.running) : on[kind](id)
    const call = this.#writeFor(
      (one) =>
        one.name === kind &&
        one.id === id &&
        (one.result ?? result) === result &&
        stepOf(one, model.copy()) === result,
    )
    // After it has logged the crash of the job's owner, `cancel` tries again.
    if (call === undefined && kind === 'cancel' && result === false) return
    ensure(call, () => `no next call explains that ${kind} gave ${show(result)} for ${show(item)}`)
    stepOf(call, model)
    if (kind !== 'runNow' && result === true && item?.holder)
      this.#outcomes.onCancel(this.#running.get(item.number))
  }

  /** Only the consumer that drains the queue has another `retryDelay`, which is 0. */
  #hasten(item: Item): void {
    ensure(
      item.awaitsRetry && this.#outcomes.isDraining,
      () => `due time: the backoff of ${item.data} was shortened`,
    )
    this.#model.endDelay(item)
  }

  /** A step of `clear` or `retryAll`, or a method of a dead letter. */
  #manage(kind: 'remove' | 'retry', item: Item): void {
    const [name, bulkName] = kind === 'retry' ? ['retry', 'retryAll'] : ['delete', 'clear']
    const changedBy = (call: Call): Item[] => this.#traces.get(call)!.changed
    const call = this.#callFor((one) => {
      if (one.name === name && 'data' in one)
        return one.data === item.data && one.result === undefined && changedBy(one).length === 0
      if (one.name !== bulkName || !('filter' in one) || one.filter?.(item.data) === false)
        return false
      const span = this.#spanOf(one)
      const versions = versionsIn(span).filter(({ data }) => data === item.data)
      const hasState = versions.some((version) => statesOf(version, span).has(one.state))
      return hasState && changedBy(one).length !== one.result
    })
    ensure(call, () => `${kind} of ${item.data}, which nobody has asked for`)
    const last = changedBy(call).at(-1)
    changedBy(call).push(item)
    if (kind === 'remove') {
      ensure(!item.holder, () => `${item.data} was removed while it runs`)
      return this.#model.discard(item)
    }
    const order = versionsIn(this.#spanOf(call))
    ensure(
      order.indexOf(last!) < order.indexOf(item),
      () => `${describeCall(call)} has retried ${last?.data} before ${item.data}`,
    )
    ensure(this.#model.retry(item), () => `${item.data} was retried, although its id is in use`)
  }

  // The runs.

  #take(change: ChangeOf<'take'>, zxid: number): void {
    const [model, item, run] = [this.#model, this.#itemOf(change), this.#runs.get(change)]
    const obstacle = model.obstacleOf(item)
    ensure(obstacle === undefined, () => `${item.data} was taken, but ${obstacle}`)
    this.#progress.onLock(item, run, this.#caller)
    this.#running.delete(item.number)
    const { owner } = change
    model.lock(item, { owner, run: change.run, isGone: this.#goneOwners.has(owner) })
    if (run === undefined) return
    const { caller } = run.consumer
    const seen = show([
      run.id,
      run.key,
      run.attempt,
      run.createdAt,
      run.token ?? zxid,
      caller,
      run.name,
      run.update,
    ])
    const { id, key, failures, createdAt, name, update } = item
    const wanted = show([
      id,
      key,
      failures + 1,
      createdAt,
      zxid,
      this.#caller ?? caller,
      name,
      update,
    ])
    ensure(seen === wanted, () => `${item.data} has got ${seen}, but the model has ${wanted}`)
    this.#started.add(run)
    this.#running.set(item.number, run)
    this.#outcomes.onLock(run)
  }

  #changeRun(change: Exclude<Extract<Change, { run: string }>, { kind: 'update' }>): void {
    const model = this.#model
    const { data, kind } = change
    const item = [...model.items, ...model.cancelled].find((one) => one.data === data)
    if (change.kind === 'complete' && change.result === 'awaited')
      return ensure(item?.isAwaited && !change.kept, () => `${data} needs no result, or has one`)
    if (item?.holder?.run !== change.run) {
      // A success may count after its run was lost.
      if (change.kind !== 'complete' || change.result === false) return
      ensure(item && !item.holder, () => `${data} was completed by an earlier run`)
      return this.#outcomes.complete(item, undefined, change.kept)
    }
    const run = this.#running.get(item.number)
    if (change.kind === 'progress') return this.#outcomes.report(item, run, change.value)
    this.#onUnlock(item)
    if (change.kind === 'expire') {
      ensure(item.holder.isGone, () => `${data} has got a crash, although its owner lives`)
      return model.crash(item)
    }
    if (change.kind === 'backOff') {
      const isDue = run === undefined && (item.deaths >= 2 || item.isReplaced)
      ensure(isDue, () => `${data} backs off after ${item.deaths} crashes`)
      return model.backOff(item, change.backoffMs)
    }
    const isCancelled = model.cancelled.includes(item)
    // A fault may take the job from its function before the outcome is stored.
    if (kind === 'release' && !(run && this.#progress.wasCalm(run.startedAt)))
      return void model.unlock(item)
    this.#outcomes.onEnd(item, run)
    if (change.kind === 'complete') return this.#complete(item, run, change)
    if (isCancelled) return void model.unlock(item)
    const isBlamed = kind === 'bury' && (item.deaths >= model.options.deaths || item.isReplaced)
    const ending = run?.ending ?? (isBlamed ? 'bury' : undefined)
    ensure(ending !== undefined && ending !== 'done', () => `${kind} of ${data} after ${ending}`)
    if (typeof ending === 'number') model.requeue(item, ending)
    else if (ending === 'fail') model.fail(item, run!.error)
    else model[ending](item)
  }

  #complete(item: Item, run: Run | undefined, { kept, result }: ChangeOf<'complete'>): void {
    const isVoid = item.isReplaced || this.#model.cancelled.includes(item)
    ensure(result === !isVoid, () => `the completion of ${show(item)} gave ${show(result)}`)
    if (isVoid) return void this.#model.unlock(item)
    const changedBy = (call: Call): Item[] => this.#traces.get(call)!.changed
    const take = this.#callFor(
      (call) =>
        call.name === 'take' &&
        (call.result ?? item.data) === item.data &&
        changedBy(call).length === 0,
    )
    if (take === undefined || run !== undefined) return this.#outcomes.complete(item, run, kept)
    changedBy(take).push(item)
    this.#progress.onTake(item)
    this.#model.done(item)
  }

  #onUnlock(item: Item): void {
    if (!item.holder!.isGone) this.#progress.onUnlock(item, this.#running.get(item.number))
  }
}

function compareJobs({ unfinished, dead, completed }: Jobs, model: QueueModel): void {
  const rows = model.inOrder().map((item): Row => {
    const { data, update, name, id, key, priority, createdAt, failures, deaths, isAwaited } = item
    const [delayMs, run] = [Math.max(item.dueAt - model.now, 0), item.holder?.run]
    const own = { data, update, name, id, key, priority }
    return { ...own, createdAt, failures, deaths, delayMs, run, isAwaited }
  })
  compare('the unfinished jobs', unfinished, rows, (row) => Object.values(row).join())
  const dataOf = ({ data }: Item): string => data
  compare('the dead letters', dead, model.deadLetters.map(dataOf), String)
  const kept = model.completed.map(({ data, isAwaited }) => `${data} ${isAwaited}`)
  compare('the completed jobs', completed, kept, String)
}

function compare<T>(what: string, real: readonly T[], wanted: T[], textOf: (one: T) => string) {
  for (let at = 0; at < Math.max(real.length, wanted.length); at++) {
    const [left, right] = [real[at], wanted[at]]
    ensure(
      left !== undefined && right !== undefined && textOf(left) === textOf(right),
      () => `${what} have ${show(left)} at ${at}, but the model has ${show(right)}`,
    )
  }
}
