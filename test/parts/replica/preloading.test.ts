/** What Views get while their replica loads its disk. */
import test from 'ava'
import { makeZxid } from '../../../lib/core/protocol/zxid.js'
import { loadTree } from '../../../lib/core/replica/load.js'
import { Tree } from '../../../lib/core/tree/tree.js'
import { Leader } from '../tree/leader.js'

const KIB = 1024
const at = (counter: number): number => makeZxid(7, counter)

function logOf(length: number, approximateBytes: number): Leader['log'] {
  const leader = new Leader()
  const session = leader.openSession()
  while (leader.log.length < length) leader.submit(session, { kind: 'sync' })
  return leader.log.map(({ zxid, txn }) => ({ zxid, txn: { ...txn, approximateBytes } }))
}

/** A snapshot that began after the first txn, and ended after the fourth. */
function snapshotOf(log: Leader['log']): object {
  const tree = new Tree()
  tree.apply(log[0]!, 'strict')
  const nodes = [tree.walk(at(1)).next(Infinity)]
  for (const entry of log.slice(1, 4)) tree.apply(entry, 'strict')
  return { nodes, tail: tree.tail(at(1)), batches: 1 }
}

/** Returns the kind of each message, the number of its txns, and whether it has a tail. */
function preloaded(entries: Leader['log'], decided: number, snapshot?: object): string[] {
  const seen: string[] = []
  loadTree({ base: 0, entries, decided: at(decided), snapshot } as never, (input) => {
    const txns = 'entries' in input ? ` ${input.entries.length}` : ''
    seen.push(`${input.kind}${txns}${'tail' in input && input.tail !== undefined ? ' tail' : ''}`)
  })
  return seen
}

const BEGIN = ['snapshotBegin', 'snapshotNodes']

test('without a snapshot, Views get a decided log of more than 512 KiB, in parts of that size', (t) => {
  const empty = [...BEGIN, 'snapshotEnd 0 tail']
  t.deepEqual(preloaded(logOf(5, 128 * KIB), 4), [])
  t.deepEqual(preloaded(logOf(5, 128 * KIB + 1), 4), [...empty, 'txns 4'])
  t.deepEqual(preloaded(logOf(5, 256 * KIB), 5), [...empty, 'txns 2', 'txns 2', 'txns 1'])
})

test('the log of a fuzzy snapshot comes in parts, of which the first and the last have its tail', (t) => {
  const log = logOf(6, 512 * KIB)
  const fuzzy = ['snapshotTxns 1 tail', 'snapshotTxns 1', 'snapshotEnd 1 tail']
  t.deepEqual(preloaded(log, 5, snapshotOf(log)), [...BEGIN, ...fuzzy, 'txns 1'])
})

test('Views get a snapshot with at most 8000 txns for each of its batches', (t) => {
  const log = logOf(8002, 1)
  t.deepEqual(preloaded(log, 8001, snapshotOf(log)), [...BEGIN, 'snapshotEnd 3 tail', 'txns 7997'])
  t.deepEqual(preloaded(log, 8002, snapshotOf(log)), [])
})
