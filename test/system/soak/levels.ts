/** Memory, znodes, watches, descriptors and disk over time, and whether they are level. */
import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { median } from '../../../benchmarks/harness/report.js'
import type { Usage } from './service.js'

const MB = 2 ** 20

/** The usage of the voter and of one observer at one time. */
export interface Sample {
  readonly voter: Usage
  readonly observer: Usage
  readonly diskBytes: number
}

interface Gauge {
  readonly title: string
  readonly read: (sample: Sample) => number
  /** The growth that still counts as level. */
  readonly slack: number
  /**
   * True if the gauge rises and falls with the log. Then its peaks are compared instead of its
   * medians.
   */
  readonly followsLog?: true
}

const GAUGES: readonly Gauge[] = [
  ...(['voter', 'observer'] as const).flatMap((role): Gauge[] => [
    { title: `${role} heap MB`, read: (sample) => sample[role].heapBytes / MB, slack: 1 },
    { title: `${role} rss MB`, read: (s) => s[role].rssBytes / MB, slack: 20, followsLog: true },
    { title: `${role} watches`, read: (sample) => sample[role].watches, slack: 10 },
    { title: `${role} descriptors`, read: (sample) => sample[role].descriptors, slack: 4 },
  ]),
  { title: 'znodes', read: ({ voter }) => voter.znodes, slack: 50 },
  { title: 'disk MB', read: ({ diskBytes }) => diskBytes / MB, slack: 8, followsLog: true },
]

export const TITLES: string = GAUGES.map(({ title }) => title).join('  ')

export function rowOf(sample: Sample): string {
  return GAUGES.map((gauge) => textOf(gauge, gauge.read(sample)).padStart(gauge.title.length)).join(
    '  ',
  )
}

export function diskBytesOf(dir: string): number {
  const sizeOf = (name: string): number =>
    statSync(join(dir, name), { throwIfNoEntry: false })?.size ?? 0
  return readdirSync(dir).reduce((sum, name) => sum + sizeOf(name), 0)
}

/**
 * Compares the last third of the samples with the middle third. In the first third the processes
 * warm up.
 */
export function verdictsOf(samples: readonly Sample[]): { text: string; isLevel: boolean }[] {
  const third = Math.floor(samples.length / 3)
  const parts = [samples.slice(-2 * third, -third), samples.slice(-third)]
  return GAUGES.map((gauge) => {
    const [before = 0, after = 0] = parts.map((part) => {
      const values = part.map(gauge.read)
      return gauge.followsLog === true ? Math.max(...values) : median(values)
    })
    const isLevel = after - before <= gauge.slack
    const change = `${textOf(gauge, before)} → ${textOf(gauge, after)}, at most +${gauge.slack}`
    return { text: `${gauge.title}: ${isLevel ? 'level' : 'GROWS'} (${change})`, isLevel }
  })
}

function textOf({ title }: Gauge, value: number): string {
  return value.toFixed(title.endsWith('MB') ? 1 : 0)
}
