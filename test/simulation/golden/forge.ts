/** Forges messages that no replica would send. Scripts check that they are refused. */
import type { LoadedReplica } from '../../../lib/core/replica/loaded-replica.js'
import type { Message } from '../../../lib/core/replica/message.js'
import { Tree } from '../../../lib/core/tree/tree.js'
import type { Zxid } from '../../../lib/core/protocol/zxid.js'
import type { Words } from './words.js'

/** @param loaded  The sender. Some messages take their content from it. */
export function forge(words: Words, loaded: LoadedReplica | undefined): readonly Message[] {
  const kind = words.next('a kind of message')
  if (kind !== 'snapshot') return [forgeOne(kind, words)]
  if (loaded === undefined) throw new Error('it is loading')
  return snapshotOf(loaded, words.zxid(), words.accept('damaged'))
}

function forgeOne(kind: string, words: Words): Message {
  switch (kind) {
    case 'leaderInfo':
      return { kind, epoch: words.number('an epoch') }
    case 'followerInfo': {
      const acceptedEpoch = words.number('an epoch')
      return { kind, acceptedEpoch, voter: true, empty: false, role: 'voter' }
    }
    case 'leads':
      return {
        kind: 'notification',
        state: 'leading',
        round: 1,
        vote: { leader: words.number('a replica'), epoch: 9, zxid: words.zxid() },
        voter: false,
        empty: false,
        established: true,
      }
    case 'divergence':
      return { kind, zxid: words.zxid() }
    case 'diff':
      return { kind, from: words.zxid() }
    case 'commit':
    case 'commitIfDurable':
      return { kind, zxid: words.zxid() }
    case 'ack':
      return { kind, zxid: words.zxid(), voter: true }
    case 'upToDate':
      return { kind, epoch: words.number('an epoch'), committed: words.zxid() }
    case 'proposal': {
      const body = { kind: 'create', path: words.next('a path') } as const
      const create = { ...body, data: undefined, owner: 0, parentCreated: 1 }
      const txn = { time: 0, origin: undefined, digest: 1, body: create }
      return { kind, entries: [{ zxid: words.zxid(), txn }] }
    }
    default:
      throw new Error(`${kind} cannot be forged`)
  }
}

/** Returns the messages from SNAP to NEWLEADER of a leader whose history ends at `end`. */
function snapshotOf({ history }: LoadedReplica, end: Zxid, isDamaged: boolean): readonly Message[] {
  const tree = new Tree()
  for (const entry of history.between(0, end)) tree.apply(entry, 'strict')
  const nodes = tree.walk(end).next(Infinity)
  const { sessions, ...rest } = tree.tail(end)
  const digest = isDamaged ? rest.digest + 1 : rest.digest
  const { clusterId, currentEpoch: epoch } = history.meta
  const registry = history.registry.snapshot(history.lastZxid)
  return [
    { kind: 'snap', start: end },
    { kind: 'snapNodes', slice: 0, nodes, sessions },
    { kind: 'snapEnd', tail: { ...rest, digest, sessions: [] } },
    { kind: 'newLeader', epoch, clusterId, lastZxid: end, registry, bootstrap: false },
  ]
}
