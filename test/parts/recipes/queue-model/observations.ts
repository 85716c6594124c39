/**
 * The checks that need only what the program has seen. They also hold at Apache ZooKeeper, whose
 * txns a test cannot read.
 */
import type { Coordinator } from '../../../../lib/app/session/coordinator.js'
import type { QueueItem } from '../../../../lib/recipes/index.js'
import { putsOf, show } from './history.js'
import type { Call, Event, History, Listed, Put, Run } from './history.js'
import { isKnown } from './model.js'
import type { Scenario } from './scenario.js'

/** Checks the items that are held at this instant, and forgets the others. */
export function heldProblem(
  given: Map<QueueItem<Coordinator>, Run>,
  { events }: History,
): string | undefined {
  for (const item of given.keys()) if (!item.held) given.delete(item)
  if (given.size < 2) return undefined
  const runs = [...given.values()]
  for (const run of runs) {
    const shares = (field: 'data' | 'id' | 'key'): Run | undefined =>
      runs.find((other) => other !== run && other[field] === (run[field] ?? false))
    // A cancellation frees the id before the job hears of it.
    const isCancellation = (event: Event): boolean =>
      event.kind === 'call' &&
      (event.call.name === 'purge' ||
        (event.call.name === 'cancel' && event.call.running === true)) &&
      event.call.id === run.id
    const namesake = shares('id')
    const rival =
      shares('data') ??
      shares('key') ??
      (namesake && !events.some(isCancellation) ? namesake : undefined)
    if (rival !== undefined) return `${run.data} and ${rival.data} are held together`
    const count = runs.filter(({ consumer }) => consumer === run.consumer).length
    if (count > run.consumer.concurrency) return `a consumer runs ${count} items at a time`
  }
  return undefined
}

/** Checks the whole history, when the queue has been drained. */
export function historyProblem(
  { events }: History,
  { rate, retries }: Scenario,
): string | undefined {
  const calls = events
    .flatMap((event) => (event.kind === 'call' ? event.call : []))
    .flatMap((call): Call[] => (call.name === 'putAll' ? putsOf(call) : [call]))
  const runs = events.flatMap((event) => (event.kind === 'start' ? event.run : []))
  const stranger = runs.find((run) => !isKnown(run, run.consumer.names))
  if (stranger !== undefined) return `${stranger.data} has started in a worker that lacks its name`
  const limited = runs
    .filter(({ consumer }) => consumer.rateMs > 0)
    .map(({ startedAt }) => startedAt)
  for (const [at, time] of limited.entries()) {
    const gapMs = time - (limited[at - rate!.limit] ?? -Infinity)
    if (gapMs < rate!.interval) return `${rate!.limit + 1} jobs have begun within ${gapMs} ms`
  }
  const problem = keyProblem(calls, runs) ?? resultProblem(calls, runs)
  if (problem !== undefined) return problem
  const taken = calls.flatMap(({ name, result }) => (name === 'take' && result ? [result] : []))
  const letters = calls.findLast((call) => call.name === 'list' && call.state === 'dead')!
  const deadLetters = (letters.result as Listed[]).map(({ data }) => data)
  const twice = [...taken, ...deadLetters].find((data, at, all) => all.indexOf(data) < at)
  if (twice !== undefined) return `${twice as string} has left the queue twice`
  const done = runs.filter(({ ending }) => ending === 'done').map(({ data }) => data)
  const ended = new Set([...taken, ...deadLetters, ...done])
  const lost: string[] = []
  for (const put of calls) {
    if (put.name !== 'put') continue
    const { data, options, beganAt } = put
    const { attempts = retries.attempts, delay = 0, id } = options
    const own = runs.filter((run) => run.data === data)
    if (own.some(({ attempt }) => attempt > attempts)) return `${data} has had too many attempts`
    // The clocks of two leaders may differ.
    if (id === undefined && (own[0]?.startedAt ?? Infinity) < beganAt + delay - 2000)
      return `${data} has started early`
    const isStored = put.result !== undefined && put.result !== 'conflict'
    if (isStored && !ended.has(data) && !calls.some((call) => mayRemove(call, put))) lost.push(data)
  }
  const unknown = calls.filter(({ name, outcome }) => name === 'take' && outcome === 'unknown')
  return lost.length > unknown.length ? `${lost.join(', ')} are lost` : undefined
}

/** Compares the first runs of items that cannot be replaced. */
function keyProblem(calls: readonly Call[], runs: readonly Run[]): string | undefined {
  // A dead letter comes back behind the others of its key.
  const revivedAt = calls.find(({ name }) => name === 'retry' || name === 'retryAll')?.beganAt
  const puts = [
    ...new Set(
      runs.filter((run) => run.startedAt < (revivedAt ?? Infinity)).map(({ data }) => data),
    ),
  ]
    .map((data) => calls.find((call): call is Put => call.name === 'put' && call.data === data)!)
    .filter(({ options }) => options.key !== undefined && options.id === undefined)
  for (const [at, put] of puts.entries()) {
    const isLater = (other: Put): boolean =>
      other.options.key === put.options.key &&
      (other.caller === put.caller ? other.number > put.number : other.beganAt > put.endedAt)
    const later = put.outcome === 'resolved' ? puts.slice(0, at).find(isLater) : undefined
    if (later !== undefined) return `${later.data} has overtaken ${put.data} in their key`
  }
  return undefined
}

/** Each result comes from a run with that id, and all calls get the same result for one job. */
function resultProblem(calls: readonly Call[], runs: readonly Run[]): string | undefined {
  const sources = new Map<string, Run>()
  for (const call of calls) {
    if (call.name !== 'result' || typeof call.result !== 'object') continue
    const { value } = call.result as { value: unknown }
    const run = runs.find(
      ({ id, ending, returned }) =>
        id === call.id && ending === 'done' && returned?.result === value,
    )
    if (run === undefined) return `no job with the id ${call.id} has returned ${show(value)}`
    if (value === undefined) continue
    if ((sources.get(run.data) ?? run) !== run) return `the result of ${run.data} has changed`
    sources.set(run.data, run)
  }
  return undefined
}

function mayRemove(call: Call, put: Put): boolean {
  const { id } = put.options
  if (call === put || call.endedAt < put.beganAt) return false
  if (call.name === 'put') return call.options.replace === true && call.options.id === id
  if (call.name === 'cancel' || call.name === 'purge')
    return call.id === id && call.result !== false
  if (call.name === 'delete') return call.data === put.data
  if (call.name !== 'clear' || call.state === 'completed') return false
  return call.result !== 0 && call.filter?.(put.data) !== false
}
