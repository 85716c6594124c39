/**
 * Checks the result of a call against the states that the model has had between the beginning of
 * the call and its end.
 *
 * A process reads the time from its own clock, so a result may rest on any clock's time during the
 * call. `list`, `clear` and `retryAll` need several reads. They must be exact for each item
 * that has not changed during the call.
 */
import { isDeepStrictEqual } from 'node:util'
import { describeCall, ensure, show } from './history.js'
import type { Call, Listed } from './history.js'
import type { AnyState, Item, QueueModel } from './model.js'

const COUNTED = ['waiting', 'running', 'delayed', 'dead'] as const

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

/** Returns the states that a call may report for this version of an item. */
export function statesOf(item: Item, { models, times }: Span): Set<AnyState> {
  const states = new Set<AnyState>()
  if (item.completion) return item.isAwaited ? states : states.add('completed')
  for (const model of models) {
    if (model.deadLetters.includes(item)) return states.add('dead')
    if (!model.items.includes(item)) continue
    for (const time of times) states.add(model.stateOf(time, item))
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

/** Checks a resolved call. */
export function checkResult(call: Call, span: Span): void {
  const problem = problemOf(call, span)
  ensure(!problem, () => `result: ${describeCall(call)} gave ${show(call.result)}, but ${problem}`)
}

function problemOf(call: Call, span: Span): string | false | undefined {
  const { models } = span
  switch (call.name) {
    case 'get':
      return readProblem(call, span, (model, now) => {
        const item = model.get(call.id)
        const [listed, given] = [item && listedOf(item, model, now), call.result as Listed]
        return listed && given && hasOwnProgress(given, span)
          ? { ...listed, progress: given.progress }
          : listed
      })
    case 'counts':
      return readProblem(call, span, (model, now) =>
        Object.fromEntries(COUNTED.map((state) => [state, model.list(now, state).length])),
      )
    case 'isPaused':
      return readProblem(call, span, (model, now) => now < model.pausedUntil)
    case 'list':
      return listProblem(call.state, call.jobName, call.result as Listed[], span)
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
    default:
      return undefined
  }
}

/** For a call that reads the queue at one moment. */
function readProblem(
  { result }: Call,
  { models, times: [earliest, latest] }: Span,
  read: (model: QueueModel, now: number) => unknown,
): string | undefined {
  let wanted: unknown
  for (const model of models.toReversed()) {
    const first = Math.max(earliest, model.now)
    const later = [...model.items.map(({ dueAt }) => dueAt), model.pausedUntil]
    for (const now of [first, ...later.filter((time) => first < time && time <= latest)]) {
      wanted = read(model, now)
      if (isDeepStrictEqual(wanted, result)) return undefined
    }
  }
  return `the model has had other results, such as ${show(wanted)}`
}

function hasOwnProgress({ state, progress }: Listed, { ownProgress = [] }: Span): boolean {
  return state === 'running' && ownProgress.includes(progress)
}

function listedOf(item: Item, model: QueueModel, now: number): Listed {
  const { data, update, name, id, key, priority, completion } = item
  const isDead = model.deadLetters.includes(item)
  const state = completion ? 'completed' : isDead ? 'dead' : model.stateOf(now, item)
  const attempts = completion?.attempts ?? item.failures
  const dueAt = state === 'delayed' ? item.dueAt : undefined
  const progress = state === 'waiting' ? undefined : item.progress
  return { data, update, name, id, key, priority, state, attempts, progress, dueAt, completion }
}

/** The fields of an item that has changed during the call may come from different versions. */
function listedProblem(listed: Listed, versions: Item[], span: Span): string | undefined {
  const { data, id, key, priority, attempts, state, dueAt } = listed
  const isSame = (item: Item): boolean =>
    item.data === data &&
    item.name === listed.name &&
    item.id === id &&
    item.key === key &&
    item.priority === priority
  const [item] = versions.filter(isSame)
  if (item === undefined) return `the model has no such item as ${data} (${show(versions)})`
  const own = versions.filter(({ number }) =>
    versions.some((one) => one.number === number && isSame(one)),
  )
  if (state === 'completed') {
    const isKept = own.some(
      (one) => !one.isAwaited && isDeepStrictEqual(one.completion, listed.completion),
    )
    return isKept ? undefined : `the model has ${show(own.at(-1))}`
  }
  // The job of a crashed process shows no progress.
  const mayLack = listed.progress === undefined && state === 'waiting'
  if (
    !mayLack &&
    !hasOwnProgress(listed, span) &&
    !own.some(({ progress }) => progress === listed.progress)
  )
    return `the model has the progress ${show(own.map(({ progress }) => progress))}`
  if (!unchangedIn(span).includes(item)) return undefined
  const isRight =
    statesOf(item, span).has(state) &&
    attempts === item.failures &&
    dueAt === (state === 'delayed' ? item.dueAt : undefined)
  return isRight ? undefined : `the model has ${show(item)}`
}

function listProblem(
  state: AnyState,
  name: string | undefined,
  all: Listed[],
  span: Span,
): string | undefined {
  const isWanted = (job: Pick<Item, 'name'>): boolean => name === undefined || job.name === name
  const stranger = all.find((listed) => !isWanted(listed))
  if (stranger !== undefined) return `${stranger.data} has another name`
  const versions = versionsIn(span)
  for (const listed of all) {
    const problem = listedProblem(listed, versions, span)
    if (problem !== undefined) return problem
  }
  const sure = alwaysIn(state, span).filter(isWanted)
  const missing = sure.find((item) => !all.some(({ data }) => data === item.data))
  if (missing !== undefined) return `it lacks ${missing.data}`
  // The order of delayed items with one time is not defined, nor is the position of one that has
  // become due since the last write.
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
