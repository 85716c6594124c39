/** The trace of a failed run, or its end, for people who look for the cause. */
import { Trace } from '../../../lib/testing/trace.js'
import type { SimOptions } from './options.js'
import { simulate } from './simulation.js'
import type { Outcome } from './simulation.js'

/** Lines before the violation, unless the reader wants all. */
const END_LINES = 60

/** Runs the seed, and prints the last lines before the violation and the outcome. */
export async function printEnd(options: SimOptions, say: (line: string) => void): Promise<Outcome> {
  const trace = new Trace(true)
  const outcome = await simulate(options.seed, trace, options)
  const end = trace.lines.findLastIndex((line) => line.includes('!!!'))
  const lines = trace.lines.slice(0, end < 0 ? undefined : end + 1)
  if (lines.length > END_LINES) say(`   … ${lines.length - END_LINES} lines before`)
  for (const line of lines.slice(-END_LINES)) say(line)
  return outcome
}

/**
 * Runs the seed twice, and prints the whole trace. Returns true if it passes and both runs are
 * equal.
 */
export async function printAll(
  options: SimOptions,
  isQuiet: boolean,
  say: (line: string) => void,
): Promise<boolean> {
  say(JSON.stringify(options))
  const first = await simulate(options.seed, new Trace(false, isQuiet ? undefined : say), options)
  const second = await simulate(options.seed, new Trace(), options)
  const isSame = first.hash === second.hash && first.events === second.events
  say(
    `seed ${options.seed}: trace ${first.hash}, again ${second.hash}${isSame ? '' : ' (NOT THE SAME)'}`,
  )
  say(first.violation?.stack ?? 'no violation')
  return isSame && first.violation === undefined
}
