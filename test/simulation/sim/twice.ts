/**
 * Runs one seed twice. The second run must equal the first line by line: every input, every message
 * with its content, every event of a View. This detects code that reads a real clock, uses other
 * random numbers or depends on earlier runs.
 */
import { createHash } from 'node:crypto'
import { Trace } from '../../../lib/testing/trace.js'
import { Violation } from './observation.js'
import { drawOptions } from './options.js'
import type { SimOptions } from './options.js'
import { simulate } from './simulation.js'
import type { Outcome } from './simulation.js'

/**
 * Returns the outcome of the first run. If it passes and the second run differs, the difference is
 * the violation.
 */
export async function simulateTwice(
  seed: number,
  options: SimOptions = drawOptions(seed),
): Promise<Outcome> {
  const first = await runOnce(seed, options)
  if (first.outcome.violation !== undefined) return first.outcome
  const second = await runOnce(seed, options)
  const difference = differenceOf(first, second)
  if (difference === undefined) return first.outcome
  return { ...first.outcome, violation: new Violation('determinism', difference) }
}

export interface Run {
  readonly outcome: Pick<Outcome, 'hash' | 'events' | 'decided'>
  /** The lines of the trace, in short form. */
  readonly lines: readonly string[]
}

/** Describes the first difference between both runs, if there is one. */
export function differenceOf(first: Run, second: Run): string | undefined {
  const length = Math.max(first.lines.length, second.lines.length)
  for (let index = 0; index < length; index += 1) {
    if (first.lines[index] !== second.lines[index])
      return `the second run is another one from line ${index + 1} of the trace on`
  }
  for (const what of ['hash', 'events', 'decided'] as const) {
    const [one, other] = [first.outcome[what], second.outcome[what]]
    if (one !== other) return `${what} is ${one}, and ${other} in the second run`
  }
  return undefined
}

async function runOnce(
  seed: number,
  options: SimOptions,
): Promise<Run & { readonly outcome: Outcome }> {
  const lines: string[] = []
  const trace = new Trace(false, (line) => {
    lines.push(createHash('sha1').update(line).digest('base64').slice(0, 8))
  })
  const outcome = await simulate(seed, trace, options)
  return { outcome, lines }
}
