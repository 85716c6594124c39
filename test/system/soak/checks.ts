/**
 * The guarantees that the journal and the final tree must show. Each function returns the
 * violations.
 */
import { OWNED } from './endless.js'
import type { Fact, Hold, Line } from './journal.js'
import type { Failure } from './load.js'

export function valuesOf(lines: readonly Line[], kind: Fact['kind'], afterMs = 0): string[] {
  return lines.flatMap((line) => (line.kind === kind && line.atMs > afterMs ? line.value : []))
}

/** The holders of one path never take more than the whole. */
export function overlaps(lines: readonly Line[]): string[] {
  const steps = holdsOf(lines).flatMap(({ path, share, fromMs, toMs }) => [
    { path, atMs: fromMs, share },
    { path, atMs: toMs, share: -share },
  ])
  steps.sort((left, right) => left.atMs - right.atMs || left.share - right.share)
  const taken = new Map<string, number>()
  return steps.flatMap(({ path, share }) => {
    const sum = (taken.get(path) ?? 0) + share
    taken.set(path, sum)
    return sum > 1 && share > 0 ? `${path} had too many holders` : []
  })
}

/** No sum of the counter and no scheduled time occurs twice. */
export function repetitions(lines: readonly Line[]): string[] {
  return (['sum', 'time'] as const).flatMap((kind) =>
    valuesOf(lines, kind)
      .sort()
      .flatMap((value, at, all) =>
        value === all[at - 1] ? `the ${kind} ${value} came twice` : [],
      ),
  )
}

/** The counter has every answered addition. It may also have those of failed requests. */
export function miscounts(
  lines: readonly Line[],
  failures: readonly Failure[],
  total: number,
): string[] {
  const least = valuesOf(lines, 'sum').length
  const most = least + failures.filter(({ route }) => route === 'shared-counter').length
  return total >= least && total <= most ? [] : [`the counter is ${total}, not ${least} to ${most}`]
}

export function undoneItems(lines: readonly Line[]): string[] {
  const done = new Set(valuesOf(lines, 'done'))
  return valuesOf(lines, 'put').flatMap((key) => (done.has(key) ? [] : `item ${key} is not done`))
}

/** Every endless job has run after that time. */
export function idleJobs(lines: readonly Line[], afterMs: number): string[] {
  const owned = new Set(
    holdsOf(lines).flatMap(({ path, fromMs }) => (fromMs > afterMs ? path : [])),
  )
  const idle = OWNED.filter((name) => !owned.has(name))
  if (valuesOf(lines, 'time', afterMs).length === 0) idle.push('schedule')
  return idle.map((name) => `${name} does not run any more`)
}

/** No key leaves a znode, unless its request has failed before it could delete its data. */
export function leftovers(paths: readonly string[], failures: readonly Failure[]): string[] {
  const failed = new Set(failures.map(({ key }) => key))
  return paths.flatMap((path) => {
    const key = /^\/keys\/([^/]+)|\/key-(\d+)/.exec(path)?.slice(1).join('')
    return key === undefined || failed.has(key) ? [] : `${path} is left`
  })
}

function holdsOf(lines: readonly Line[]): Hold[] {
  return lines.filter((line) => line.kind === 'hold')
}
