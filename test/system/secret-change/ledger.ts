/** Compares the writes that the processes have recorded as resolved with the state. */
import type { Counter } from './program.js'

export interface Tally {
  /** Writes that were resolved. */
  readonly writes: number
  /** The longest time without a resolved write. */
  readonly longestGapMs: number
  /**
   * A line for each write that failed, and for each process whose writes were lost or applied
   * twice.
   */
  readonly failures: readonly string[]
}

export function compare(notes: string, counters: readonly Counter[]): Tally {
  const resolved = new Map<string, number>()
  const times: number[] = []
  const failures: string[] = []
  for (const line of notes.split('\n').slice(0, -1)) {
    const [kind, path = '', number, time] = line.split(' ')
    if (kind === 'resolved') {
      resolved.set(path, Math.max(resolved.get(path) ?? 0, Number(number)))
      times.push(Number(time))
    } else failures.push(line)
  }
  const found = new Map(counters.map((counter) => [counter.path, counter]))
  for (const [path, number] of resolved) {
    const { version, data } = found.get(path) ?? { version: -1, data: '' }
    if (version < number)
      failures.push(`${path}: write ${number} was resolved, ${version} is there`)
    if (data !== String(version)) failures.push(`${path}: version ${version} has the data ${data}`)
  }
  times.sort((a, b) => a - b)
  const longestGapMs = times.reduce((longest, time, index) => {
    return Math.max(longest, time - (times[index - 1] ?? time))
  }, 0)
  return { writes: times.length, longestGapMs, failures }
}
