/**
 * Formats the item counts and ages of queues in the text format of Prometheus, for replicas and for
 * clients.
 */
import type { QueueCounts } from '../recipes/queue/listed-item.js'
import { Smallest } from './console/smallest.js'
import { compareText } from './console/znode-report.js'
import type { IsNamed } from './metrics-text.js'
import type { QueueExtras, QueueFigures } from './queue-figures.js'
import { inSlices } from './slices.js'

/**
 * The number of queues that get their own time series. It limits the label's cardinality: a program
 * may have a queue for each user.
 */
const NAMED_MAX = 100
const STATES = ['waiting', 'running', 'delayed', 'dead'] as const
const ITEMS = 'vivarium_queue_items'
const OLDEST = 'vivarium_queue_oldest_item_seconds'
/** These gauges have series only for the queues that have such data. */
const EXTRAS = [
  ['workers', 'vivarium_queue_workers', 'Workers of a queue.'],
  ['completed', 'vivarium_queue_completed_jobs', 'Completed jobs that a queue keeps.'],
  ['schedules', 'vivarium_queue_schedules', 'Stored schedules of a queue.'],
  ['overdue', 'vivarium_queue_overdue_schedules', 'Stored schedules whose job is over 10 s late.'],
] as const

/** The summed counts of several queues, and the age of their oldest item. */
interface Total extends QueueExtras {
  readonly counts: Record<keyof QueueCounts, number>
  oldestAgeMs: number
}

export interface QueueSummary {
  readonly largest: readonly QueueFigures[]
  readonly rest: Total
}

/** Selects the `NAMED_MAX` queues with the most items and dead letters, and sums up the rest. */
export async function summarize(queues: Iterable<QueueFigures>): Promise<QueueSummary> {
  const all: QueueFigures[] = []
  const first = new Smallest(NAMED_MAX, largestFirst)
  await inSlices(queues, (queue) => {
    all.push(queue)
    first.add(queue)
  })
  const largest = new Set(first.all())
  const rest = { counts: { waiting: 0, running: 0, delayed: 0, dead: 0 }, oldestAgeMs: 0 }
  await inSlices(all, (queue) => {
    if (!largest.has(queue)) addTo(rest, queue)
  })
  return { largest: [...largest], rest }
}

/**
 * The series without the label `queue` covers all queues that have no series of their own. So a sum
 * is always right.
 */
export function queueLines({ largest, rest }: QueueSummary, isNamed: IsNamed): string[] {
  const unnamed = { ...rest, counts: { ...rest.counts } }
  const series: (readonly [labels: string[], figures: Omit<QueueFigures, 'path'>])[] = []
  for (const queue of largest) {
    if (isNamed(queue.path)) series.push([[`queue="${escaped(queue.path)}"`], queue])
    else addTo(unnamed, queue)
  }
  series.push([[], unnamed])
  return [
    `# HELP ${ITEMS} Items of queues, by their state.`,
    `# TYPE ${ITEMS} gauge`,
    ...series.flatMap(([labels, { counts }]) =>
      STATES.map((state) => line(ITEMS, [...labels, `state="${state}"`], counts[state])),
    ),
    `# HELP ${OLDEST} Time since the oldest item of a queue became due.`,
    `# TYPE ${OLDEST} gauge`,
    ...series.map(([labels, { oldestAgeMs = 0 }]) => line(OLDEST, labels, oldestAgeMs / 1000)),
    ...EXTRAS.flatMap(([field, name, help]) => {
      const lines = series.flatMap(([labels, figures]) => {
        const value = figures[field]
        return value === undefined ? [] : line(name, labels, value)
      })
      return lines.length === 0 ? [] : [`# HELP ${name} ${help}`, `# TYPE ${name} gauge`, ...lines]
    }),
  ]
}

function addTo(total: Total, queue: QueueFigures): void {
  const { counts, oldestAgeMs = 0 } = queue
  for (const state of STATES) total.counts[state] += counts[state]
  total.oldestAgeMs = Math.max(total.oldestAgeMs, oldestAgeMs)
  for (const [field] of EXTRAS)
    if (queue[field] !== undefined) total[field] = (total[field] ?? 0) + queue[field]
}

function largestFirst(left: QueueFigures, right: QueueFigures): number {
  return sizeOf(right.counts) - sizeOf(left.counts) || compareText(left.path, right.path)
}

function sizeOf({ waiting, running, delayed, dead }: QueueCounts): number {
  return waiting + running + delayed + dead
}

export function line(name: string, labels: readonly string[], value: number): string {
  return labels.length === 0 ? `${name} ${value}` : `${name}{${labels.join()}} ${value}`
}

/** A path contains no line feed, so only these two characters need an escape. */
export function escaped(path: string): string {
  return path.replace(/["\\]/g, '\\$&')
}
