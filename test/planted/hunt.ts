/** A thread that runs the checks of one bug, and posts a finding for each. */
import { setImmediate } from 'node:timers/promises'
import { parentPort, workerData } from 'node:worker_threads'
import type { Check } from './bug.js'
import { isExpected, seedsOf, violationsOf } from './checks.js'

export interface Task {
  readonly checks: readonly Check[]
  /** True if further seeds are tried after the recorded one. */
  readonly searches: boolean
}

export interface Finding {
  /** Has the seed that found the violation. */
  readonly check: Check
  readonly violation: string | undefined
}

/** Errors of the language. Some checks report only an error's message, without its name. */
const BROKEN_CODE =
  /(Reference|Type|Syntax)Error|is not (defined|a function|iterable)|Cannot (read|set|destructure) /

/** Errors that no promise or caller has reported. */
const uncaught: string[] = []

async function attempt(check: Check): Promise<Finding> {
  const reported = await violationsOf(check)
  // Unhandled rejections are reported after the current turn.
  await setImmediate()
  const violations = [...reported, ...uncaught.splice(0)]
  if (violations.some((each) => BROKEN_CODE.test(each))) return { check, violation: undefined }
  return { check, violation: violations.find((each) => isExpected(check, each)) }
}

async function hunt(check: Check, searches: boolean): Promise<Finding> {
  const recorded = await attempt(check)
  if (recorded.violation !== undefined || !searches || !('seed' in check)) return recorded
  for (const seed of await seedsOf(check)) {
    if (seed === check.seed) continue
    const finding = await attempt({ ...check, seed })
    if (finding.violation !== undefined) return finding
  }
  return recorded
}

const onUncaught = (error: Error): void => void uncaught.push(`uncaught: ${String(error)}`)
const { checks, searches } = workerData as Task
const findings: Finding[] = []

process.on('uncaughtException', onUncaught)
try {
  for (const check of checks) findings.push(await hunt(check, searches))
} finally {
  // An error of the hunt itself must end the thread.
  process.off('uncaughtException', onUncaught)
}
parentPort?.postMessage(findings)
