/**
 * Replays the history of a run in the model, and throws at the first difference.
 *
 * No search for a linearization is needed, because the committed txns give the order. For each
 * change, the replay finds the call or the job that has asked for it, takes that step in the model
 * with the program's arguments, and compares the outcome with what was stored. A change that nobody
 * has asked for is a violation. A call that has changed nothing must have its result in one of the
 * states between its beginning and its end (results.ts).
 */
import { UNKNOWN_NUMBER } from '../../../../lib/app/api/names.js'
import type { Change, Stored } from './changes.js'
import { Violation, describeCall, ensure, show } from './history.js'
import type { Call, Commit, Event, History, Put, Run } from './history.js'
import { QueueModel } from './model.js'
import type { Item, RetryOptions } from './model.js'
import { Outcomes } from './outcomes.js'
import { Progress } from './progress.js'
import type { Timing } from './progress.js'
import { checkResult, isWithoutEffect, statesOf, versionsIn } from './results.js'
import type { Span } from './results.js'

type ChangeOf<Kind> = Change & { readonly kind: Kind }

/** What the replay knows of a call that has begun. */
interface Trace {
  /** The index of the model's state at its beginning. */
  readonly first: number
  /** The session's previous call for the same id. */
  readonly previous: Call | undefined
  /** True if an earlier call with its id or its key was in progress at its beginning. */
  readonly mayWait: boolean
  /** The index of the state in which it has taken effect. */
  point?: number
  /** True if the change at that point may have another cause. */
  isGuessed?: boolean
  /** The items that it has changed. */
  readonly changed: Item[]
}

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

function idOf(call: Call): string | undefined {
  if (call.name === 'put') return call.options.id
  return call.name === 'cancel' || call.name === 'runNow' ? call.id : undefined
}

function isReplacement(call: Call): call is Put {
  return call.name === 'put' && call.options.replace === true
}

class Replay {
  readonly #callers: ReadonlyMap<number, number>
  readonly #timing: Timing
  readonly #progress: Progress
  readonly #outcomes: Outcomes
  #model: QueueModel
  /** Every state that the model has had. */
  readonly #models: QueueModel[]
  readonly #traces = new Map<Call, Trace>()
  /** The calls that are in progress, or whose outcome is unknown. */
  readonly #open = new Set<Call>()
  /** The puts that have added an item, in that order. */
  readonly #added: Put[] = []
  /** The runs whose lock has not come yet, and those that hold an item, by its number. */
  readonly #coming: Run[]
  readonly #running = new Map<number, Run>()
  /** For each run: the index of the state after its lock, and its item before. */
  readonly #locks = new Map<Run, { readonly first: number; readonly item: Item }>()
  #lastToken = 0
  #at = 0

  constructor(history: History, options: RetryOptions, timing: Timing) {
    this.#callers = history.callers
    this.#timing = timing
    this.#progress = new Progress(timing)
    this.#model = new QueueModel(options)
    this.#models = [this.#model.copy()]
    this.#outcomes = new Outcomes(timing, this.#model)
    this.#coming = history.events.flatMap((event) => (event.kind === 'start' ? event.run : []))
  }

  step(event: Event, at: number): void {
    this.#at = at
    this.#progress.onEvent(event, at)
    this.#outcomes.onEvent(event, at)
    if (event.kind === 'call') this.#begin(event.call)
    else if (event.kind === 'return') this.#return(event.call)
    else if (event.kind === 'start') this.#start(event.run)
    else if (event.kind === 'commit')
      for (const change of event.commit.changes) {
        this.#apply(change, event.commit)
        const state = this.#keepState()
        this.#progress.onChange(state.withCancelled())
        this.#outcomes.onChange(state)
      }
  }

  #keepState(): QueueModel {
    this.#models.push(this.#model.copy())
    return this.#models.at(-1)!
  }

  // The calls.

  #begin(call: Call): void {
    const [id, key] = [idOf(call), call.name === 'put' ? call.options.key : undefined]
    const own = [...this.#open].filter(({ caller }) => caller === call.caller)
    const previous = own.findLast((other) => id !== undefined && idOf(other) === id)
    const hasKey = (other: Call): boolean => other.name === 'put' && other.options.key === key
    const mayWait = previous !== undefined || (key !== undefined && own.some(hasKey))
    this.#traces.set(call, { first: this.#models.length - 1, previous, mayWait, changed: [] })
    this.#open.add(call)
  }

  #return(call: Call): void {
    if (call.outcome !== 'unknown') this.#open.delete(call)
    if (call.outcome !== 'resolved') return
    const { changed } = this.#traceOf(call)
    const isCounted = call.name === 'clear' || call.name === 'retryAll'
    const isOnLetter = call.name === 'retry' || call.name === 'delete'
    if (idOf(call) !== undefined || call.name === 'put') return void this.#pointOf(call)
    if (isCounted || call.name === 'take' || (isOnLetter && call.result === undefined)) {
      // `#bulkChange` sets the upper bound of a count.
      ensure(
        isCounted ? changed.length >= Number(call.result) : changed.length === 1,
        () => `result: ${describeCall(call)} gave ${show(call.result)} after ${show(changed)}`,
      )
      if (!isCounted) return
    }
    checkResult(call, { ...this.#spanOf(call), ownProgress: this.#outcomes.ownProgressOf(call) })
  }

  #traceOf(call: Call): Trace {
    return this.#traces.get(call)!
  }

  #spanOf(call: Call): Span {
    const { earliestClock, clockSkewMs } = this.#timing
    const latest = earliestClock + clockSkewMs + Math.min(call.endedAt, this.#at)
    const models = this.#models.slice(this.#traceOf(call).first)
    return { models, times: [earliestClock + Math.floor(call.beganAt), Math.ceil(latest)] }
  }

  /**
   * Returns the index of the state in which the call has taken effect. One that has changed nothing
   * gets the earliest state that explains its result, and that does not come before the session's
   * previous call for its id.
   */
  #pointOf(call: Call | undefined): number {
    if (call === undefined) return 0
    const trace = this.#traceOf(call)
    if (trace.point !== undefined) return trace.point
    const least = Math.max(this.#pointOf(trace.previous), trace.first)
    if (call.outcome !== 'resolved') return least
    const span = this.#spanOf(call)
    const at = this.#models.slice(least).findIndex((model) => isWithoutEffect(call, model, span))
    ensure(at >= 0, () => {
      const states = new Set(span.models.map((model) => show(model.withId(idOf(call)))))
      return `result: ${describeCall(call)} gave ${show(call.result)}, but has had no effect in its turn; the model had ${[...states].join(', ')}`
    })
    return (trace.point = least + at)
  }

  /**
   * Returns the open call of the txn's session that may have made a change. A call with a known
   * outcome is preferred.
   */
  #callFor({ session = 0 }: Commit, fits: (call: Call) => boolean): Call | undefined {
    const caller = this.#callers.get(session)
    const calls = [...this.#open].filter((call) => call.caller === (caller ?? call.caller))
    return (
      calls.find((call) => call.outcome === 'resolved' && fits(call)) ??
      calls.findLast((call) => call.outcome === 'unknown' && fits(call))
    )
  }

  /** Returns the `cancel` or `runNow` that has changed the item, and lets it take effect. */
  #changeById(name: 'cancel' | 'runNow', item: Item, commit: Commit): Call | undefined {
    const call = this.#callFor(commit, (one) => {
      const { point, isGuessed } = this.#traceOf(one)
      const isUnused = point === undefined || isGuessed === true
      if (one.name === 'cancel' && item.holder !== undefined && !one.running) return false
      return one.name === name && one.id === item.id && one.result !== false && isUnused
    })
    if (call !== undefined) this.#takeEffect(call)
    return call
  }

  #takeEffect(call: Call): void {
    const trace = this.#traceOf(call)
    this.#pointOf(trace.previous)
    trace.point = this.#models.length
  }

  // The committed changes.

  #apply(change: Change, commit: Commit): void {
    const model = this.#model
    if (change.kind === 'registrations') return void (model.isRetryDelayKnown = change.count > 0)
    if (change.kind === 'pause') return this.#pause(change.duration, commit)
    if (change.kind === 'end pause') return this.#endPause(change.isTimed, commit)
    if (change.kind === 'write') return this.#write(change, commit)
    const isLetter = change.kind === 'revive' || change.kind === 'remove letter'
    const item = subjectsOf(change, model).find((one) => one.data === change.data)
    ensure(item, () => `${change.kind} of ${change.data}, which the model does not have`)
    if (change.kind === 'lock') return this.#lock(item, change.path, commit)
    if (change.kind === 'end retry delay') return this.#runNow(item, commit)
    if (change.kind === 'notice crash') return this.#backOff(item, change.dueAt, commit)
    if (change.kind === 'progress')
      return this.#outcomes.report(item, this.#running.get(item.number), change.value)
    if (change.kind === 'end progress')
      return this.#outcomes.endProgress(item, this.#running.get(item.number), change.value)
    if (change.kind === 'cancel running') return this.#cancelRunning(item, commit)
    if (change.kind === 'release') return this.#release(item, change.part)
    if (change.kind === 'remove completed') return this.#removeCompleted(item, commit)
    if (isLetter) return this.#changeLetter(change, item, commit)
    if (item.holder !== undefined) return this.#endLock(change, item, commit)
    if (change.kind === 'remove' && change.kept)
      return this.#outcomes.complete(item, undefined, change.kept, commit)
    if (change.kind === 'remove') return this.#remove(item, commit)
    ensure(change.kind === 'move', () => `${change.kind} of ${item.data}, which has no lock`)
    this.#promote(item, change.stored, commit)
  }

  #write({ data, stored }: ChangeOf<'write'>, commit: Commit): void {
    const call = [...this.#open].find((one): one is Put => one.name === 'put' && one.data === data)
    // If the outcome of a merged replacement is unknown, its data is sent again for the earlier
    // ones.
    const isMerged = (one: Call): boolean =>
      one.caller === call?.caller &&
      isReplacement(one) &&
      idOf(one) === idOf(call) &&
      one.number < call.number
    const mayRepeat = call?.outcome === 'unknown' && [...this.#open].some(isMerged)
    ensure(
      call &&
        call.outcome !== 'withdrawn' &&
        (this.#traceOf(call).point === undefined || mayRepeat),
      () => `${data} was stored twice, or although its put had ended`,
    )
    // Replacements that wait may be merged. It is not known whether those with an unknown outcome
    // were.
    let merged: Put[][] = [[call]]
    let { previous } = this.#traceOf(call)
    for (; previous && isReplacement(call); previous = this.#traceOf(previous).previous) {
      if (previous.outcome === 'withdrawn') continue
      if (!isReplacement(previous) || this.#traceOf(previous).point !== undefined) break
      const longer = merged.map((puts) => [previous as Put, ...puts])
      merged = previous.outcome === 'resolved' ? longer : [...merged.slice(0, 32), ...longer]
    }
    const problems = merged.map((puts) => this.#put(this.#model.copy(), puts, stored, commit))
    const puts = merged[problems.indexOf(undefined)]
    ensure(puts, () => `${describeCall(call)} ${problems[0]}`)
    if (this.#model.withId(call.options.id) === undefined) this.#checkOrder(puts[0]!)
    for (const put of puts) this.#takeEffect(put)
    this.#put(this.#model, puts, stored, commit)
    if (call.outcome === 'unknown' || stored === undefined) return
    // A client that has lost an answer may not find out the sequence number.
    const paths = [stored.path, stored.path.replace(/\d{10}$/, UNKNOWN_NUMBER)]
    ensure(
      paths.includes(call.result as string),
      () => `result: ${describeCall(call)} gave ${show(call.result)} for ${stored.path}`,
    )
  }

  /** @returns The difference between the model and what was stored. */
  #put(model: QueueModel, puts: Put[], stored: Stored | undefined, { time }: Commit) {
    const before = model.withId(puts[0]!.options.id)
    let item = puts.map(({ data, options }) => model.put(time, data, options)).at(-1)
    if (item === undefined) return 'has written, although its id is in the queue'
    if (stored === undefined)
      return before && !before.delayedBy ? undefined : `has written in place of ${show(before)}`
    if (before?.delayedBy === 'put' && puts.every(({ options }) => options.delay === undefined)) {
      // The process computes the rest of the delay by its own clock, before it sends the write.
      const errorMs = stored.delayMs - Math.max(before.dueAt - time, 0)
      const skewMs = this.#timing.clockSkewMs + 1
      if (errorMs >= -skewMs && errorMs <= skewMs + this.#at - puts[0]!.beganAt)
        item = model.correctDelay(time, item, stored.delayMs)
    }
    return differenceOf(item, stored, time)
  }

  /**
   * A put may be passed by later puts of its session only if it may have to wait, and never by one
   * with its key.
   */
  #checkOrder(put: Put): void {
    const { id, key } = put.options
    const mayWait =
      this.#traceOf(put).mayWait ||
      (isReplacement(put) && this.#spanOf(put).models.some((model) => model.withId(id)))
    for (const later of this.#added) {
      if (later.caller !== put.caller || later.number < put.number) continue
      const sharesKey = key !== undefined && later.options.key === key
      const sharesId = id !== undefined && later.options.id === id
      ensure(
        mayWait && !sharesKey && !sharesId,
        () =>
          `order of ${sharesKey ? 'a key' : 'puts'}: ${describeCall(later)} has passed ${describeCall(put)}`,
      )
    }
    this.#added.push(put)
  }

  #promote(item: Item, stored: Stored, commit: Commit): void {
    ensure(item.delayedBy, () => `${item.data} has lost its place, although it had no delay`)
    const isDue = commit.time >= item.dueAt
    const isNext = this.#nextCallFor(item, commit)?.name === 'runNow'
    const call = isNext || !isDue ? this.#changeById('runNow', item, commit) : undefined
    // An item that is due may also have been promoted by itself, and the call may end a later
    // delay.
    if (call !== undefined) this.#traceOf(call).isGuessed = isDue
    ensure(
      call !== undefined || isDue,
      () => `due time: ${item.data} has lined up ${item.dueAt - commit.time} ms early`,
    )
    ensureStored(this.#model.endDelay(item), stored, commit)
  }

  #runNow(item: Item, commit: Commit): void {
    // Before it counts a failure, a holder stores the retry delay, which may be 0.
    const isFailing = item.holder === commit.session && this.#running.get(item.number)?.ending
    if (isFailing === 'fail') return
    // A `runNow` may learn only from its write that the retry was due.
    const first = this.#callFor(commit, (one) => one.name === 'runNow' && one.id === item.id)
    if (commit.time >= item.dueAt && first !== undefined && first.result !== true)
      return void this.#model.endDelay(item)
    const call = this.#changeById('runNow', item, commit)
    ensure(call, () => `due time: the retry delay of ${item.data} has ended without runNow`)
    const { models, times } = this.#spanOf(call)
    ensure(
      models.some((model) => model.copy().runNow(times[0], item.id!)),
      () => `result: ${describeCall(call)} gave true, but the item had no delay: ${show(item)}`,
    )
    this.#model.endDelay(item)
  }

  #backOff(item: Item, dueAt: number, { time }: Commit): void {
    if (dueAt <= time + this.#timing.clockSkewMs) return
    ensure(item.deaths >= 2, () => `${item.data} backs off after ${item.deaths} crashes`)
    this.#model.backOff(item, dueAt)
  }

  /** The removal of an item that has no lock. */
  #remove(item: Item, commit: Commit): void {
    const take = this.#callFor(commit, (call) => {
      const isUnused = this.#traceOf(call).changed.length === 0
      return call.name === 'take' && (call.result ?? item.data) === item.data && isUnused
    })
    const isCancelling = this.#nextCallFor(item, commit)?.name === 'cancel'
    if (take?.outcome === 'resolved') {
      const blocker = this.#model.blockerOf(item)
      ensure(!blocker, () => `order of a key: ${item.data} was taken before ${blocker?.data}`)
      ensure(!item.delayedBy, () => `due time: ${item.data} was taken during its delay`)
      this.#progress.onTake(item)
      this.#traceOf(take).changed.push(item)
    } else if (!isCancelling && this.#bulkChange('clear', item, commit))
      return this.#model.remove(item)
    else if (this.#changeById('cancel', item, commit)) return void this.#model.cancel(item.id!)
    else if (take !== undefined) this.#traceOf(take).changed.push(item)
    else {
      ensure(this.#hasSucceeded(item), () => `${item.data} is lost: nobody has asked to remove it`)
      return this.#outcomes.complete(item, undefined, undefined, commit)
    }
    this.#model.remove(item)
  }

  #cancelRunning(item: Item, commit: Commit): void {
    const call = this.#changeById('cancel', item, commit)
    ensure(call, () => `${item.data} is lost: nobody has asked to cancel it while it runs`)
    this.#outcomes.cancel(item, this.#running.get(item.number))
  }

  #release(item: Item, part: 'holder' | 'key'): void {
    const run = this.#running.get(item.number)
    if (part === 'holder') this.#progress.onUnlock(item, run)
    this.#outcomes.release(item, run, part)
  }

  #removeCompleted(job: Item, commit: Commit): void {
    const reason = this.#outcomes.reasonToKeep(job, this.#callers.get(commit.session!), commit.time)
    // The removal of a later job with the id deletes this one first.
    const isRemoving = (call: Call): boolean =>
      call.name === 'cancel'
        ? call.id === job.id
        : call.name === 'clear' && call.state !== 'completed'
    const isSuperseded = this.#model.withId(job.id) && this.#callFor(commit, isRemoving)
    ensure(
      this.#bulkChange('clear', job, commit) || reason === undefined || isSuperseded,
      () => `retention: ${job.data} was deleted, but ${reason}`,
    )
    this.#model.remove(job)
  }

  /** Returns the session's oldest call for the item's id that is still going to write. */
  #nextCallFor({ id }: Item, commit: Commit): Call | undefined {
    return this.#callFor(commit, (one) => {
      const isPending = Boolean(one.result) && this.#traceOf(one).point === undefined
      return id !== undefined && idOf(one) === id && isPending
    })
  }

  /** True if a `clear` or `retryAll` covers the item. */
  #bulkChange(name: 'clear' | 'retryAll', item: Item, commit: Commit): boolean {
    const call = this.#callFor(commit, (one) => {
      if (one.name !== name || one.filter?.(item.data) === false) return false
      const span = this.#spanOf(one)
      const versions = versionsIn(span).filter(({ data }) => data === item.data)
      const hasState = versions.some((version) => statesOf(version, span).has(one.state))
      // The deletions by a worker of the same session look like those of the call.
      const mayExceed = one.state === 'completed' && this.#outcomes.hasRetention(one.caller)
      return hasState && (mayExceed || this.#traceOf(one).changed.length !== one.result)
    })
    if (call === undefined) return false
    const { changed } = this.#traceOf(call)
    if (name === 'retryAll') {
      const order = versionsIn(this.#spanOf(call))
      const younger = changed.find((other) => order.indexOf(other) > order.indexOf(item))
      ensure(
        !younger,
        () => `${describeCall(call)} has retried ${younger?.data} before ${item.data}`,
      )
    }
    changed.push(item)
    return true
  }

  #changeLetter(change: Change, letter: Item, commit: Commit): void {
    const [name, bulkName] = change.kind === 'revive' ? ['retry', 'retryAll'] : ['delete', 'clear']
    const call = this.#callFor(commit, (one) => {
      const isUnused = one.result === undefined && this.#traceOf(one).changed.length === 0
      return one.name === name && 'data' in one && one.data === letter.data && isUnused
    })
    if (call !== undefined) this.#traceOf(call).changed.push(letter)
    ensure(
      call ?? this.#bulkChange(bulkName as 'clear' | 'retryAll', letter, commit),
      () => `${change.kind} of ${letter.data}, which nobody has asked for`,
    )
    if (change.kind !== 'revive') return this.#model.remove(letter)
    const item = this.#model.retry(commit.time, letter)
    ensure(item, () => `${letter.data} was revived, although its id is in the queue`)
    ensureStored(item, change.stored, commit)
  }

  #pause(duration: number | undefined, commit: Commit): void {
    const call = this.#callFor(commit, (one) => one.name === 'pause' && one.duration === duration)
    ensure(call, () => `nobody has asked for a pause of ${duration} ms`)
    this.#model.pause(commit.time, duration)
    const lostMs = this.#model.pausedUntil - (commit.time + (duration ?? Infinity))
    // The next leader's clock may be behind.
    ensure(lostMs <= this.#timing.clockSkewMs, () => `a pause was shortened by ${lostMs} ms`)
    if (lostMs > 0) this.#model.pausedUntil -= lostMs
  }

  #endPause(isTimed: boolean, commit: Commit): void {
    const isOver = isTimed && commit.time + this.#timing.clockSkewMs >= this.#model.pausedUntil
    const call = this.#callFor(commit, ({ name }) => name === 'resume')
    ensure(isOver || call, () => 'a pause has ended early, and without resume')
    this.#model.endPause(isTimed ? 'timed' : 'until resume')
  }

  // The runs.

  #lock(item: Item, path: string, { zxid, session, time }: Commit): void {
    const at = this.#coming.findIndex((run) => run.path === path && run.lockZxid <= zxid)
    const [run] = at < 0 ? [] : this.#coming.splice(at, 1)
    // The locks of one batch may be committed in any order.
    const batch = this.#coming.filter(
      ({ consumer, startedAt }) =>
        consumer === run?.consumer && consumer.concurrency > 1 && startedAt <= run.startedAt + 50,
    )
    this.#progress.onLock(item, run, batch)
    this.#model.lock(item, session!)
    if (run === undefined) return
    // The token of any other ephemeral is its czxid, so a token must not exceed that of its lock.
    const [last, { token }] = [this.#lastToken, run]
    ensure(
      last < token && token <= zxid,
      () => `the lock at ${zxid} has the token ${token}, after ${last}`,
    )
    this.#lastToken = token
    const seen = show([run.data, run.id, run.key, run.attempt, run.createdAt])
    const wanted = show([item.data, item.id, item.key, item.failures + 1, item.createdAt])
    ensure(seen === wanted, () => `a job has got ${seen}, but the model has ${wanted}`)
    // Only `consume` has a `retryDelay`.
    const earlyMs = item.awaitsRetry && !run.consumer.usesConsume ? 0 : item.dueAt - time
    ensure(earlyMs <= 0, () => `due time: ${item.data} has started ${earlyMs} ms early`)
    this.#running.set(item.number, run)
    this.#outcomes.onLock(run, time)
    this.#locks.set(run, { first: this.#models.length, item })
  }

  /** The item must have been next at some moment between its lock and the start. */
  #start(run: Run): void {
    const lock = this.#locks.get(run)
    ensure(lock, () => `${run.data} has started without a lock`)
    const latest = this.#timing.earliestClock + this.#timing.clockSkewMs + this.#at
    const item = { ...lock.item, dueAt: -Infinity }
    const obstacles = this.#models.slice(lock.first).map((model) => model.obstacleOf(latest, item))
    ensure(obstacles.includes(undefined), () => `${run.data} has started, but ${obstacles[0]}`)
  }

  /** A success may count after the lock was lost. */
  #hasSucceeded(item: Item): boolean {
    return [...this.#locks.keys()].some(
      ({ data, ending, consumer }) =>
        data === item.data && ending === 'done' && consumer.usesConsume,
    )
  }

  #endLock(change: Change, item: Item, commit: Commit): void {
    const model = this.#model
    const run = this.#running.get(item.number)
    this.#running.delete(item.number)
    this.#progress.onUnlock(item, run)
    if (change.kind === 'death') return model.unlock(item, true)
    ensure(
      commit.session === item.holder,
      () => `${change.kind} of ${item.data}, which is running in another session`,
    )
    // A fault may take the lock before the result is stored.
    const mayBeLost = change.kind === 'unlock' && !(run && this.#progress.wasCalm(run.startedAt))
    const ending = mayBeLost ? 'unlock' : (run?.ending ?? this.#endingWithoutRun(change, item))
    ensure(
      ending !== 'fail' || (run?.overranUntil ?? 0) <= this.#at,
      () => `timeout: ${item.data} was unlocked while its function runs`,
    )
    if (typeof ending === 'number') model.requeue(commit.time, item, ending)
    else if (ending === 'fail') model.fail(commit.time, item, run?.error)
    else if (ending === 'done' && change.kind === 'remove')
      this.#outcomes.complete(item, run, change.kept, commit)
    else model[ending](item)
    const after = model.items.find(({ number }) => number === item.number)
    const wanted = kindOf(item, after, model)
    ensure(
      change.kind === wanted,
      () =>
        `${change.kind} of ${item.data} after the ending ${ending}, but the model says ${wanted}: ${show(item)}`,
    )
    if (change.kind === 'move') ensureStored(after!, change.stored, commit)
  }

  #endingWithoutRun({ kind }: Change, item: Item): 'done' | 'bury' | 'unlock' {
    if (kind === 'remove' && this.#hasSucceeded(item)) return 'done'
    return kind === 'bury' && item.deaths >= this.#model.options.deaths ? 'bury' : 'unlock'
  }
}

/** Returns the list that must have the item of a change. */
function subjectsOf({ kind }: Change, model: QueueModel): readonly Item[] {
  if (kind === 'revive' || kind === 'remove letter') return model.deadLetters
  if (kind === 'remove completed') return model.completed
  return kind === 'release' ? model.cancelled : model.items
}

/** Names the change that the model has made to a locked item. */
function kindOf(before: Item, after: Item | undefined, model: QueueModel): Change['kind'] {
  if (after === undefined)
    return model.deadLetters.at(-1)?.number === before.number ? 'bury' : 'remove'
  if (after.place !== before.place) return 'move'
  return after.failures > before.failures ? 'fail' : 'unlock'
}

function differenceOf(item: Item, stored: Stored, time: number): string | undefined {
  const { path, id, key, priority, isTemporary } = { ...stored, ...item }
  const delayMs = item.delayedBy === undefined ? 0 : item.dueAt - time
  const wanted = show({ path, id, key, priority, isTemporary, delayMs })
  return wanted === show(stored)
    ? undefined
    : `has stored ${show(stored)}, but the model has ${wanted}`
}

function ensureStored(item: Item, stored: Stored, { time }: Commit): void {
  const difference = differenceOf(item, stored, time)
  ensure(difference === undefined, () => `a change of ${item.data} ${difference}`)
}
