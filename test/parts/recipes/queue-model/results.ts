/**
 * Checks the result of a call against the states that the model has had between the beginning of
 * the call and its end.
 *
 * A process reads the time from its own clock, so a result may rest on any clock's time during the
 * call. `counts`, `list`, `clear` and `retryAll` need several reads. They must be exact for each
 * item that has not changed during the call.
 */
import { isDeepStrictEqual } from 'node:util'
import type { QueueCounts } from '../../../../lib/recipes/index.js'
import { describeCall, ensure, show } from './history.js'
import type { Call, Listed } from './history.js'
import type { AnyState, Item, QueueModel } from './model.js'

/**
 * The states of the model during a call, and the least and the greatest time that any clock has
 * shown meanwhile.
 */
export interface Span {
  readonly models: readonly QueueModel[]
  readonly times: readonly [earliest: number, latest: number]
  /** The progress that the caller's own jobs have had. It sees a value before that is stored. */
  readonly ownProgress?: readonly unknown[]
}

/** True if the call has its result in this state, and changes nothing. */
export function isWithoutEffect(call: Call, model: QueueModel, { times }: Span): boolean {
  switch (call.name) {
    case 'put':
      return call.result === undefined && !model.copy().put(0, call.data, call.options)
    case 'cancel':
      return call.result === false && !model.copy().cancel(call.id, call.running)
    case 'runNow':
      return call.result === false && !mustRunNow(model, times[1], call.id)
    default:
      return false
  }
}

/** An item that awaits a retry may have stored its time, which is then known without a consumer. */
function mustRunNow(model: QueueModel, now: number, id: string): boolean {
  return Object.assign(model.copy(), { isRetryDelayKnown: true }).runNow(now, id)
}

/** Returns the states that a call may report for this version of an item. */
export function statesOf(item: Item, { models, times }: Span): Set<AnyState> {
  const states = new Set<AnyState>()
  if (item.completion) return states.add('completed')
  for (const model of models) {
    if (model.deadLetters.includes(item)) return states.add('dead')
    if (!model.items.includes(item)) continue
    for (const time of times) states.add(model.stateOf(time, item))
    if (item.awaitsRetry && item.holder === undefined && times[0] < item.dueAt)
      states.add('delayed')
  }
  return states
}

function listsOf({ items, deadLetters, completed }: QueueModel): (readonly Item[])[] {
  return [items, deadLetters, completed]
}

/** Returns the versions of all items, dead letters and completed jobs. */
export function versionsIn({ models }: Span): Item[] {
  const lists = new Set(models.flatMap(listsOf))
  return [...new Set([...lists].flat())]
}

function unchangedIn({ models }: Span): Item[] {
  const [first, last] = [models[0]!, models.at(-1)!]
  const kept = new Set(listsOf(last).flat())
  return listsOf(first)
    .flat()
    .filter((item) => kept.has(item))
}

/** Returns the items that were in this state during the whole call. */
function alwaysIn(state: AnyState, span: Span): Item[] {
  return unchangedIn(span).filter((item) => {
    const states = statesOf(item, span)
    return states.size === 1 && states.has(state)
  })
}

/** Checks a resolved call that is not about one id's place in the order. */
export function checkResult(call: Call, span: Span): void {
  const problem = problemOf(call, span)
  ensure(!problem, () => `result: ${describeCall(call)} gave ${show(call.result)}, but ${problem}`)
}

function problemOf(call: Call, span: Span): string | false | undefined {
  const { models, times } = span
  switch (call.name) {
    case 'get':
      return getProblem(call.id, call.result as Listed | undefined, span)
    case 'counts':
      return countsProblem(call.result as QueueCounts, span)
    case 'list':
      return listProblem(call.state, call.result as Listed[], span)
    case 'clear':
    case 'retryAll': {
      const mayStay = ({ id, data }: Item): boolean =>
        call.filter?.(data) === false ||
        (call.name === 'retryAll' && models.some((model) => model.withId(id)))
      const left = alwaysIn(call.state, span).find((item) => !mayStay(item))
      return left && `it has left ${left.data}`
    }
    case 'retry':
    case 'delete': {
      const codes = models.map((model) => {
        const letter = model.deadLetters.find(({ data }) => data === call.data)
        // The item may also have died again, and is then another dead letter.
        if (letter === undefined || call.result === 'NO_NODE') return 'NO_NODE'
        return call.name === 'retry' && model.withId(letter.id) ? 'NODE_EXISTS' : undefined
      })
      return !codes.some((code) => code === call.result) && `the model gives ${show(codes)}`
    }
    case 'isPaused': {
      // The two kinds of pauses are read one after the other.
      const mayRun = isEverResumed(span)
      const isRight = call.result ? models.some((model) => model.isPaused(times[0])) : mayRun
      return !isRight && 'the model never had that state'
    }
    case 'resume':
      return !isEverResumed(span) && 'the queue is still paused'
    case 'pause': {
      const end = times[0] + (call.duration ?? Infinity)
      const isLongEnough = (model: QueueModel): boolean =>
        model.isPausedUntilResume || model.pausedUntil >= end
      return !models.some(isLongEnough) && 'the queue was not paused for so long'
    }
    default:
      return undefined
  }
}

function isEverResumed({ models, times }: Span): boolean {
  return (
    models.some((model) => !model.isPausedUntilResume) &&
    models.some((model) => model.pausedUntil <= times[1])
  )
}

function getProblem(id: string, listed: Listed | undefined, span: Span): string | undefined {
  const found = [...new Set(span.models.map((model) => model.get(id)))]
  if (listed === undefined)
    return found.includes(undefined) ? undefined : `the model has ${show(found[0])}`
  const versions = versionsIn(span).filter((item) => found.includes(item))
  return listedProblem(listed, versions, span)
}

/** The fields of an item that has changed during the call may come from different versions. */
function listedProblem(listed: Listed, versions: Item[], span: Span): string | undefined {
  const { data, id, key, priority, attempts, state, dueAt } = listed
  const isSame = (item: Item): boolean =>
    item.data === data && item.id === id && item.key === key && item.priority === priority
  const [item] = versions.filter(isSame)
  if (item === undefined) return `the model has no such item as ${data} (${show(versions)})`
  const own = versions.filter(({ number }) =>
    versions.some((one) => one.number === number && isSame(one)),
  )
  if (state === 'completed') {
    const isKept = own.some(({ completion }) => isDeepStrictEqual(completion, listed.completion))
    return isKept ? undefined : `the model has ${show(own.at(-1))}`
  }
  // The attempt may have ended between two reads.
  const mayLack =
    listed.progress === undefined && !span.models.at(-1)!.items.some((one) => own.includes(one))
  const isOwn = state === 'running' && span.ownProgress?.includes(listed.progress) === true
  if (!mayLack && !isOwn && !own.some(({ progress }) => progress === listed.progress))
    return `the model has the progress ${show(own.map(({ progress }) => progress))}`
  if (!unchangedIn(span).includes(item)) return undefined
  const isRight =
    statesOf(item, span).has(state) &&
    attempts === item.failures &&
    dueAt === (state === 'delayed' ? item.dueAt : undefined)
  return isRight ? undefined : `the model has ${show(item)}`
}

function countsProblem(counts: QueueCounts, span: Span): string | undefined {
  const unchanged = new Set(unchangedIn(span))
  const changed = versionsIn(span).filter((item) => !unchanged.has(item))
  // Each move gives an item another znode, which a listing may show besides the first.
  const changedCount = new Set(changed.map(({ place }) => place)).size
  for (const state of ['waiting', 'running', 'delayed', 'dead'] as const) {
    const least = alwaysIn(state, span).length
    const most =
      [...unchanged].filter((one) => statesOf(one, span).has(state)).length + changedCount
    if (counts[state] < least || counts[state] > most)
      return `the model has from ${least} to ${most} ${state} items`
  }
  return undefined
}

function listProblem(state: AnyState, all: Listed[], span: Span): string | undefined {
  const versions = versionsIn(span)
  for (const listed of all) {
    const problem = listedProblem(listed, versions, span)
    if (problem !== undefined) return problem
  }
  const sure = alwaysIn(state, span)
  const missing = sure.find((item) => !all.some(({ data }) => data === item.data))
  if (missing !== undefined) return `it lacks ${missing.data}`
  // The order of delayed items with one time is not defined, nor is the position of one that has
  // not been promoted yet.
  const hasPlace = (item: Item): boolean =>
    state === 'delayed'
      ? sure.every((other) => other === item || other.dueAt !== item.dueAt)
      : item.delayedBy === undefined
  const wanted = span.models[0]!.list(span.times[0], state)
    .filter((item) => sure.includes(item) && hasPlace(item))
    .map(({ data }) => data)
  const given = all.map(({ data }) => data).filter((data) => wanted.includes(data))
  return given.join() === wanted.join() ? undefined : `the model has the order ${wanted.join()}`
}
