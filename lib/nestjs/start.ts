/** Checks the decorated classes of an application, and starts their workers and schedules. */
import type { Foreign } from '../adapters/peer.js'
import { badArguments, describe } from '../app/api/arguments.js'
import { codeOf, isError } from '../core/base/kind.js'
import type { Running } from '../open/background.js'
import type { Shared } from '../open/shared.js'
import type { Decorated } from './discovery.js'
import { labelOf } from './marks.js'
import type { ProcessMark } from './marks.js'

/** A worker or a schedule that has not started yet. */
interface Start {
  /** Its methods, for an error message. */
  readonly label: string
  readonly start: (shared: Shared) => Running
}

interface Method extends ProcessMark {
  readonly label: string
  readonly run: (value: unknown, job: object) => unknown
}

/**
 * Starts all work, or none.
 *
 * @throws TypeError (`BAD_ARGUMENTS`) that names the class and the method of the first mistake.
 */
export function startAll(shared: Shared, classes: Iterable<Decorated>): void {
  const [queues, schedules] = [new Map<string, Method[]>(), new Map<string, string>()]
  const starts = [...classes].flatMap((each) => [
    ...workersOf(each, queues),
    ...schedulesOf(each, schedules),
  ])
  const started: Running[] = []
  for (const { label, start } of starts) {
    try {
      started.push(start(shared))
    } catch (error) {
      // No job has begun, because nothing was awaited.
      for (const running of started) void running.stop()
      const isMistake = isError(error) && codeOf(error) === 'BAD_ARGUMENTS'
      throw isMistake ? badArguments(`${label}: ${error.message}`) : error
    }
  }
}

/** @param queues The methods that have been found so far, by queue. */
function workersOf({ prototype, marks, call }: Decorated, queues: Map<string, Method[]>): Start[] {
  const methods = [...marks.process].flatMap(([key, all]) =>
    all.map((mark): Method => {
      const run: Method['run'] = (value, job) => call(key, value, job)
      return { ...mark, label: labelOf(prototype, key), run }
    }),
  )
  if (marks.processor === undefined) {
    if (methods[0] === undefined) return []
    throw badArguments(`${methods[0].label} has @Process, but its class has no @Processor`)
  }
  if (methods.length === 0)
    throw badArguments(`${prototype.constructor.name} has @Processor, but no method with @Process`)
  const { queue, options } = marks.processor
  for (const method of methods) claim(queues, queue, method)
  const groups = [
    methods.filter((method) => method.options === undefined),
    ...methods.filter((method) => method.options !== undefined).map((method) => [method]),
  ]
  return groups.flatMap((group): Start[] => {
    const [first] = group
    if (first === undefined) return []
    const jobs: Foreign =
      first.name === undefined
        ? first.run
        : Object.fromEntries(group.map(({ name, run }) => [name, run]))
    const own = Object.entries(first.options ?? {}).filter(([, value]) => value !== undefined)
    const merged = { ...options, ...Object.fromEntries(own) }
    const label = group.map((method) => method.label).join(', ')
    return [{ label, start: (shared) => shared.queue(queue).work(jobs, merged) }]
  })
}

function claim(queues: Map<string, Method[]>, queue: string, method: Method): void {
  const others = queues.get(queue) ?? []
  const other = others.find(
    ({ name }) => name === undefined || method.name === undefined || name === method.name,
  )
  if (other === undefined) return void queues.set(queue, [...others, method])
  const name = method.name ?? other.name
  const jobs = name === undefined ? 'all jobs' : `the jobs named ${describe(name)}`
  const reason = other.name === method.name ? '' : ', because @Process() takes all jobs'
  throw badArguments(
    `${both(other.label, method.label)} both take ${jobs} of the queue ${describe(queue)}${reason}`,
  )
}

/** @param labels The methods that have been found so far, by the name of their schedule. */
function schedulesOf({ prototype, marks, call }: Decorated, labels: Map<string, string>): Start[] {
  return [...marks.cron].flatMap(([key, all]) => {
    const label = labelOf(prototype, key)
    return all.map(({ expression, name, options }): Start => {
      const other = labels.get(name)
      if (other !== undefined)
        throw badArguments(`${both(other, label)} both have a schedule named ${describe(name)}`)
      labels.set(name, label)
      const job = (signal: AbortSignal, run: object): unknown => call(key, signal, run)
      return { label, start: (shared) => shared.schedule(name, expression, job, options) }
    })
  })
}

function both(first: string, second: string): string {
  if (first !== second) return `${first} and ${second}`
  return `${first} is provided or decorated twice, and`
}
