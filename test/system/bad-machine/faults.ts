/** The faults, which are the rows of the table. */
import type { Machine } from './machine.js'

export interface Fault {
  readonly title: string
  readonly strikes: 'leader' | 'follower' | 'all'
  readonly durationMs?: number
  readonly losesSent?: true
  readonly losesReceived?: true
  readonly syncDelayMs?: number
}

export const FAULTS: Readonly<Record<string, Fault>> = {
  'leader-vanishes': {
    title: "The leader's machine vanishes",
    strikes: 'leader',
    losesSent: true,
    losesReceived: true,
  },
  'follower-vanishes': {
    title: "A follower's machine vanishes",
    strikes: 'follower',
    losesSent: true,
    losesReceived: true,
  },
  'leader-mute': { title: 'The leader sends nothing', strikes: 'leader', losesSent: true },
  'leader-deaf': { title: 'The leader hears nothing', strikes: 'leader', losesReceived: true },
  'leader-slow': { title: 'Fsyncs of 2 s on the leader', strikes: 'leader', syncDelayMs: 2000 },
  'follower-slow': { title: 'Fsyncs of 2 s on a follower', strikes: 'follower', syncDelayMs: 2000 },
  'leader-stalls': { title: "The leader's disk stalls", strikes: 'leader', syncDelayMs: 3_600_000 },
  'all-slow': {
    title: 'Fsyncs of 3.5 s on all disks',
    strikes: 'all',
    durationMs: 40_000,
    syncDelayMs: 3500,
  },
}

export function strike(fault: Fault, victim: Machine, machines: readonly Machine[]): void {
  const others = machines.filter((each) => each !== victim)
  if (fault.losesSent) victim.losePacketsTo(others)
  if (fault.losesReceived) for (const other of others) other.losePacketsTo([victim])
  if (fault.syncDelayMs !== undefined) victim.delaySyncs(fault.syncDelayMs)
}
