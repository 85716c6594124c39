/**
 * Judges the exit of a process that was told to stop. A program with its own listener for SIGTERM
 * may exit with 0 although it has lost something, so its last report counts too.
 */
import type { RunningWork } from '../../app/session/lifecycle/supervision.js'
import type { Report } from '../report.js'
import { causeOfDeath } from '../worker-status.js'
import type { Death } from '../worker-status.js'

/**
 * Next.js ends a graceful shutdown with this code, as a shell would, and NestJS with the signal.
 */
const SIGTERM_CODE = 143

/** Each text begins with the name of the process. */
export interface StopOutcome {
  /** Why the command that has stopped the process fails. */
  readonly failure: string | undefined
  /** Set if it has not tried its last save. That is a failure only if no other worker stays. */
  readonly unsaved: string | undefined
  /** Names the jobs and requests that were cut off. */
  readonly cutOff: string | undefined
}

export function outcomeOf(name: string, death: Death, { shutdown }: Report): StopOutcome {
  // A process that exits without a final report has closed its channel, and may have gone on.
  const last = shutdown?.isFinal === true || death.code === null ? shutdown : undefined
  const cutOff = {
    requests: (shutdown?.cutOff.requests ?? 0) + (last?.running.requests ?? 0),
    jobs: [...(shutdown?.cutOff.jobs ?? []), ...(last?.running.jobs ?? [])],
  }
  const isClean = death.code === 0 || death.code === SIGTERM_CODE || death.signal === 'SIGTERM'
  const isUnsaved = shutdown?.lastSave === 'failed' || last?.lastSave === 'running'
  const unsaved = `${name} has ended without its last backup`
  const failures = [
    cutOff.requests > 0 && `${name} has cut off ${describeWork({ ...cutOff, jobs: [] })}`,
    shutdown?.hasCutOffWrites === true && `${name} has cut off writes`,
    isUnsaved && unsaved,
    !isClean && `${name} has ended with ${causeOfDeath(death)}`,
  ]
  const work = describeWork(cutOff)
  return {
    failure: failures.filter(Boolean).join('; ') || undefined,
    unsaved: last?.lastSave === 'due' ? unsaved : undefined,
    cutOff: work === '' ? undefined : `${name} has cut off ${work}`,
  }
}

export function describeWork(work: RunningWork | undefined): string {
  const { requests = 0, jobs = [] } = work ?? {}
  const count = requests === 1 ? '1 request' : `${requests} requests`
  return [...jobs, ...(requests > 0 ? [count] : [])].join(', ')
}
