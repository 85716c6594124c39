/**
 * Decides whether a process is starting, serving or broken, and why. A start, a reload, a scaling
 * and `vivarium workers` all ask `conditionOf`. docs/internals/workers.md has its table.
 *
 * Only an observed fault, or what the user has demanded by a flag or by `ready()`, may fail a
 * command. A guess may only delay it, or cause a message.
 */
import type { CheckedWorkers } from '../options.js'
import type { Report } from '../report.js'
import { among, without } from './offers.js'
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
  /** The ports that it must have by name, unless it announces readiness. */
  readonly ports: readonly string[]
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
    missing: missingOf(observed, expected.demand, flags),
    awaited: observed.report.serves === true ? undefined : expected.pending?.[0],
    fault: faultOf(observed, expected, flags),
  }
}

function missingOf(
  observed: Observed,
  demand: Demand | undefined,
  flags: Flags,
): string | undefined {
  const { report, offers } = observed
  if (!report.inSync) return unsyncedOf(report)
  if (flags.waitsForReady) {
    return offers.hasAnnounced
      ? undefined
      : "it has not called ready() or process.send('ready'), which --wait-ready requires"
  }
  const lack = report.serves === true && observed.serves ? undefined : lackOf(observed, demand)
  return lack && (offers.failed ?? lack)
}

function unsyncedOf({ replica, clientState, data }: Report): string {
  if (replica !== 0) return 'its replica is not in sync'
  if (clientState !== undefined) return `the session of its client is ${clientState}`
  if (data !== undefined) return 'its session has ended'
  return 'its program has not called open or join, or that call waits'
}

function lackOf({ offers, serves, isExcused }: Observed, demand?: Demand): string | undefined {
  if (!serves && (demand?.serves ?? !isExcused))
    return 'it does not listen on a port and has not called ready(), unlike the former process'
  if (demand?.serves !== true) return undefined
  if (offers.portCount < demand.portCount)
    return `it listens on ${offers.portCount} of the ${demand.portCount} ports of the former process, and has not called ready()`
  if (offers.open.length < demand.fixedCount)
    return 'it listens on a random port instead of a fixed one: is a variable such as PORT missing?'
  const others = offers.hasAnnounced ? [] : without(demand.ports, offers.open)
  if (others.length === 0) return undefined
  return `it does not listen on ${others.join(' and ')}, which --same-ports requires. If that is on purpose, call ready()`
}

/** A process without a port can do its work without the channel, so it fails no replacement. */
function isOnlyDisconnected(offers: Offers, { hasStrictPorts }: Flags): boolean {
  const hadPort = offers.hasListened || offers.expected.length > 0
  return offers.child?.isConnected === false && !hadPort && !hasStrictPorts
}

function faultOf(
  { report, offers }: Observed,
  { lost = [], formerCount }: Expected,
  flags: Flags,
): string | undefined {
  const { hasStrictPorts } = flags
  const isTolerated = formerCount !== undefined && isOnlyDisconnected(offers, flags)
  if (offers.child?.isConnected === false && !isTolerated)
    return 'it has closed its channel to the primary'
  // A process that has other work may close a port on purpose.
  const isIdle = offers.child?.portCount === 0 && report.takesJobs !== true
  if (lost.length > 0 && (hasStrictPorts || isIdle)) {
    const closed = among(lost, offers.kept).join(' and ')
    if (closed === '')
      return `it does not listen on ${lost.join(' and ')}, unlike the former process`
    return formerCount === undefined
      ? `it no longer listens on ${closed}`
      : `it has closed ${closed}. If that is on purpose, close it before the first call of ready()`
  }
  const needsPort = hasStrictPorts && isIdle && !offers.hasAnnounced
  if (formerCount !== undefined)
    return needsPort || offers.open.length < formerCount ? offers.failed : undefined
  return needsPort
    ? offers.failed && `${offers.failed}. If it needs no port, call ready()`
    : undefined
}
