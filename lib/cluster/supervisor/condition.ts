/**
 * Decides whether a process is starting, serving or broken, and why. A start, a reload, a scaling
 * and `vivarium workers` all ask `conditionOf`. docs/internals/workers.md has its table.
 */
import type { CheckedWorkers } from '../options.js'
import type { Report } from '../report.js'
import type { Offers } from './offers.js'

/** The process serves if all three are `undefined`. */
export interface Condition {
  /** Why it is still starting. */
  readonly missing: string | undefined
  /** What it may be about to offer. That delays a reload for a while, and fails nothing. */
  readonly awaited: string | undefined
  /** Why it is broken. It is not restarted for that. */
  readonly fault: string | undefined
}

export interface Observed {
  readonly report: Report
  readonly offers: Offers
  readonly serves: boolean
  /** True if it need not serve, because enough other workers do. */
  readonly isExcused: boolean
}

/** What a process must offer before it takes over from the one beside it. */
export interface Demand {
  readonly serves: boolean
  readonly portCount: number
  /** How many of them must not get their number from the system. */
  readonly fixedCount: number
}

export interface Expected {
  readonly demand?: Demand | undefined
  /** What the process has closed, and no other one has taken over. */
  readonly lost?: readonly string[]
  /** What the former process has offered, and this one has had little time for. */
  readonly pending?: readonly string[]
  /** Only in a replacement: the number of ports of the former process. */
  readonly formerCount?: number | undefined
}

type Flags = Pick<CheckedWorkers, 'waitsForReady' | 'hasStrictPorts'>

export function conditionOf(observed: Observed, expected: Expected, flags: Flags): Condition {
  return {
    missing: missingOf(observed, expected, flags),
    awaited: observed.report.serves === true ? undefined : expected.pending?.[0],
    fault: faultOf(observed, expected, flags),
  }
}

function missingOf(observed: Observed, { demand }: Expected, flags: Flags): string | undefined {
  const { report, offers, serves } = observed
  if (!report.inSync && report.replica === 0)
    return 'its program has not called open or join, or that call waits'
  if (!report.inSync) return 'its replica is not in sync'
  if (flags.waitsForReady && !offers.hasAnnounced)
    return "it has not called ready() or process.send('ready'), which --wait-ready requires"
  if (flags.waitsForReady || (demand === undefined && (serves || observed.isExcused)))
    return undefined
  if (demand !== undefined && (!demand.serves || report.serves === true)) return undefined
  if (demand === undefined || !serves)
    return (
      offers.failed ??
      'it does not listen on a port as the former process did, and has not called ready()'
    )
  if (offers.portCount < demand.portCount)
    return (
      offers.failed ??
      `it listens on ${offers.portCount} of the ${demand.portCount} ports of the former process, and has not called ready()`
    )
  if (offers.open.length >= demand.fixedCount) return undefined
  return (
    offers.failed ??
    'it listens on a random port instead of a fixed one: is a variable such as PORT missing?'
  )
}

function faultOf(
  { report, offers }: Observed,
  { lost = [], formerCount }: Expected,
  { hasStrictPorts }: Flags,
): string | undefined {
  if (offers.child?.isConnected === false) return 'it has closed its channel to the primary'
  // A process that has other work may close a port on purpose.
  const isIdle = offers.child?.portCount === 0 && report.takesJobs !== true
  if (lost.length > 0 && (hasStrictPorts || isIdle)) {
    return formerCount === undefined
      ? `it no longer listens on ${lost.join(' and ')}`
      : `it has closed ${lost.join(' and ')}. If that is on purpose, close it before the first call of ready()`
  }
  const needsPort = hasStrictPorts && isIdle && !offers.hasAnnounced
  if (formerCount !== undefined)
    return needsPort || offers.open.length < formerCount ? offers.failed : undefined
  return needsPort
    ? offers.failed && `${offers.failed}. If it needs no port, call ready()`
    : undefined
}
