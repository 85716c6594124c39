/**
 * A fault that waits until a certain message reaches a replica. Soon afterwards the receiver or the
 * sender dies or pauses, or their link breaks. So faults often hit discovery and synchronization,
 * which last only milliseconds.
 */
import type { Input } from '../../../../lib/core/replica/input.js'
import type { Message } from '../../../../lib/core/replica/message.js'
import type { Process } from '../../../../lib/testing/process.js'
import { pauseReplicaFor } from './pauses.js'
import type { Inject, FaultContext } from './context.js'

/** Called with every input, right after the replica has handled it. */
export type Ambush = (process: Process, input: Input) => void

const MOMENTS: readonly Message['kind'][] = [
  'followerInfo',
  'leaderInfo',
  'ackEpoch',
  'diff',
  'snap',
  'snapNodes',
  'snapEnd',
  'newLeader',
  'ackNewLeader',
  'upToDate',
]
const BLOWS = ['crash', 'crashPeer', 'breakLink', 'pause', 'pausePeer'] as const
type Blow = (typeof BLOWS)[number]

/** The fault strikes at one of the first this many matching messages. */
const AMONG = 4
const STARTS_AFTER_MS = 600

export const ambush: Inject = (context) => {
  const { random, experiment } = context
  const moment = random.pick(MOMENTS)
  const blow = random.pick(BLOWS)
  const ms = random.pick([0, 0.5, 5, 30]) * random.next()
  const lastsMs = random.integer(STARTS_AFTER_MS)
  let passes = random.integer(AMONG)
  const spring: Ambush = (process, input) => {
    if (input.kind !== 'message' || input.message.kind !== moment) return
    passes -= 1
    if (passes >= 0) return
    experiment.ambushes.delete(spring)
    const { link } = input
    const peer = process.replica.loaded?.zab.links.get(link)?.member.replicaId
    context.after(ms, () => strike(context, { blow, moment, process, link, peer, lastsMs }))
  }
  experiment.ambushes.add(spring)
}

interface Strike {
  readonly blow: Blow
  readonly moment: string
  readonly process: Process
  readonly link: number
  readonly peer: number | undefined
  readonly lastsMs: number
}

function strike(
  context: FaultContext,
  { blow, moment, process, link, peer, lastsMs }: Strike,
): void {
  const victim =
    blow.endsWith('Peer') && peer !== undefined ? context.world.machine(peer) : process.machine
  const what = `${victim.id} for ${lastsMs} ms, in the middle of something (${moment})`
  switch (blow) {
    case 'breakLink':
      context.world.network.break(link)
      return context.tell(`break link ${link} in the middle of something (${moment})`)
    case 'pause':
    case 'pausePeer':
      if (pauseReplicaFor(context, victim, lastsMs)) context.tell(`pause ${what}`)
      return
    case 'crash':
    case 'crashPeer':
      if (!context.kill(victim)) return
      context.tell(`crash ${what}`)
      return context.startAfter(victim, lastsMs)
  }
}
