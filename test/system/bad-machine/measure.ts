/** Measures one cell of the table: what a fault costs the healthy services of a new ensemble. */
import assert from 'node:assert/strict'
import { expectProgress } from '../../progress.js'
import { eventually, pause } from '../../support.js'
import { strike } from './faults.js'
import type { Fault } from './faults.js'
import type { Machine } from './machine.js'
import { START_MS } from './sides.js'
import type { Service, Side } from './sides.js'

const FAULT_MS = 15_000
const WARM_UP_WRITES = 10
const RECOVERY_MS = 30_000

/** Pauses, locks and errors count until each service has written again after the fault. */
export interface Cell {
  /** The longest write. `Infinity` if a service does not write again. */
  readonly pauseMs: number
  /** Of the writes that end in the fault's last third. `Infinity` if most services have none. */
  readonly medianMs: number
  readonly lostLocks: number
  readonly heldLocks: number
  /** The code of each failed call. */
  readonly errors: readonly string[]
  /** Whether a majority of the voters leads or follows at the end of the fault. */
  readonly hasLeader: boolean
}

export async function measure(
  side: Side,
  fault: Fault,
  voters: readonly Machine[],
  clientMachine: Machine,
): Promise<Cell> {
  const machines = [clientMachine, ...voters]
  const ensemble = await side.start(voters, clientMachine)
  const modesOf = (some: readonly Machine[]): Promise<unknown[]> =>
    Promise.all(some.map((each) => ensemble.modeOf(each)))
  const isWarm = (service: Service): boolean =>
    has(service, 'locked') && writesOf(service, 0).length >= WARM_UP_WRITES
  await eventually(
    'each service has its lock and writes',
    () => ensemble.services.every(isWarm),
    START_MS,
  )
  assert.ok(
    !ensemble.services.some((each) => has(each, 'lost')),
    'a lock was lost before the fault: this run needs an idle machine',
  )

  const bad =
    fault.strikes === 'all' ? undefined : voters[(await modesOf(voters)).indexOf(fault.strikes)]
  assert.ok(bad !== undefined || fault.strikes === 'all', `the ensemble has no ${fault.strikes}`)
  const victims = bad === undefined ? voters : [bad]
  const services = ensemble.services.filter(({ machine }) => machine !== bad)
  const { durationMs = FAULT_MS } = fault

  const startMs = performance.now()
  for (const victim of victims) strike(fault, victim, machines)
  await pause(durationMs)
  const endMs = performance.now()
  const modes = await modesOf(voters.filter((each) => each !== bad))
  if (fault.syncDelayMs !== undefined)
    for (const victim of victims) expectProgress('delayed syncs', victim.countDelayedSyncs())
  for (const machine of machines) machine.repair()

  const hasRecovered = (): boolean => services.every((each) => writesOf(each, endMs).length > 1)
  while (!hasRecovered() && performance.now() < endMs + RECOVERY_MS) await pause(100)
  const reports = services.flatMap((each) => each.reports).filter(({ atMs }) => atMs >= startMs)
  const cell = {
    pauseMs: hasRecovered()
      ? Math.max(...services.flatMap((each) => writesOf(each, startMs)))
      : Infinity,
    // Each service has the same weight, although a fast one writes more often.
    medianMs: median(services.map((each) => median(writesOf(each, endMs - durationMs / 3, endMs)))),
    lostLocks: services.filter((each) => has(each, 'lost')).length,
    heldLocks: services.length,
    errors: reports.flatMap((each) => (each.kind === 'failed' ? [each.error] : [])),
    hasLeader: modes.filter((mode) => mode !== undefined).length > voters.length / 2,
  }
  expectProgress(
    'services that write after the fault',
    services.filter((each) => writesOf(each, endMs).length > 1).length,
    services.length,
  )
  await Promise.all(machines.map((machine) => machine.reset()))
  return cell
}

function has({ reports }: Service, kind: 'locked' | 'lost'): boolean {
  return reports.some((each) => each.kind === kind)
}

/** The latencies of the writes that have ended in this period. */
function writesOf({ reports }: Service, fromMs: number, untilMs = Infinity): number[] {
  return reports.flatMap((each) =>
    each.kind === 'written' && each.atMs >= fromMs && each.atMs < untilMs ? [each.latencyMs] : [],
  )
}

function median(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[values.length >> 1] ?? Infinity
}
