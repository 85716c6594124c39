/** The faults, and the failed requests that each of them excuses. */
import { setTimeout as delay } from 'node:timers/promises'
import { eventually } from '../../support.js'
import type { Fleet } from './fleet.js'
import { nowMs } from './journal.js'
import type { Failure } from './load.js'

/** A killed process takes its connections with it. */
const BROKEN = ['ECONNRESET', 'EPIPE']
/** A write may be lost with its session. A request that only waits through a pause must succeed. */
const EXPIRED = ['OUTCOME_UNKNOWN', 'LOCK_LOST']

/**
 * The time from a fault's first signal until its processes continue or have ended. Recovery is not
 * part of it.
 */
export interface Window {
  readonly name: string
  readonly fromMs: number
  readonly toMs: number
  readonly causes: readonly string[]
}

export interface Scene {
  readonly fleet: Fleet
  /** A worker without a vote. */
  readonly observer: number
  readonly pauseMs: number
}

interface Fault {
  /** The causes with which a request may fail if it was under way during the fault. */
  readonly causes: readonly string[]
  /** The processes that the fault ends. */
  readonly ends: 'none' | 'observer' | 'voter'
  run(scene: Scene): Promise<unknown>
}

export const FAULTS: Readonly<Record<string, Fault>> = {
  'pause of an observer': {
    causes: EXPIRED,
    ends: 'none',
    run: ({ fleet, observer, pauseMs }) =>
      pause([observer], async () => {
        await delay(pauseMs)
        await eventually('the session of the paused worker expires', async () => {
          const report = await fleet.ask(fleet.voter, 'report').catch(() => undefined)
          return report?.members.includes(observer) === false
        })
      }),
  },
  'pause of the voter': {
    causes: EXPIRED,
    ends: 'none',
    run: ({ fleet, pauseMs }) => pause([fleet.voter], () => delay(pauseMs)),
  },
  'pause of all': {
    causes: EXPIRED,
    ends: 'none',
    run: ({ fleet, pauseMs }) => pause(fleet.pids, () => delay(pauseMs)),
  },
  'kill of an observer': {
    causes: BROKEN,
    ends: 'observer',
    run: ({ fleet, observer }) => end(fleet, observer, 'SIGKILL'),
  },
  'kill of the voter': {
    causes: BROKEN,
    ends: 'voter',
    run: ({ fleet }) => end(fleet, fleet.voter, 'SIGKILL'),
  },
  // `startWorkers` must kill this process.
  'stop of the voter': {
    causes: [...BROKEN, ...EXPIRED],
    ends: 'voter',
    run: ({ fleet }) => end(fleet, fleet.voter, 'SIGSTOP'),
  },
  deployment: { causes: [], ends: 'voter', run: ({ fleet }) => fleet.workers.restart() },
}

export async function inflict(name: string, scene: Scene): Promise<Window> {
  const fault = FAULTS[name]
  if (fault === undefined) throw new Error(`no fault is named ${name}`)
  const fromMs = nowMs()
  await fault.run(scene)
  return { name, fromMs, toMs: nowMs(), causes: fault.causes }
}

/** Returns the fault that excuses the failure, if there is one. */
export function excuseOf(failure: Failure, windows: readonly Window[]): Window | undefined {
  return windows.find(
    ({ fromMs, toMs, causes }) =>
      failure.fromMs <= toMs && failure.toMs >= fromMs && causes.includes(failure.cause),
  )
}

async function pause(pids: readonly number[], wait: () => Promise<void>): Promise<void> {
  for (const pid of pids) process.kill(pid, 'SIGSTOP')
  try {
    await wait()
  } finally {
    for (const pid of pids) process.kill(pid, 'SIGCONT')
  }
}

async function end(fleet: Fleet, pid: number, signal: NodeJS.Signals): Promise<void> {
  fleet.doomed.add(pid)
  const exit = fleet.exitOf(pid)
  process.kill(pid, signal)
  await exit
}
