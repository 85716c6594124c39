/** When a replica takes a snapshot, and how a snapshot is cut into slices and sent. */
import test from 'ava'
import { counterOf, makeZxid } from '../../../lib/core/protocol/zxid.js'
import { DEFAULT_BOUNDS } from '../../../lib/core/replica/options.js'
import { joinSessions, sliceSessions } from '../../../lib/core/replica/snapshots/session-slices.js'
import { SnapshotReceiver } from '../../../lib/core/replica/snapshots/snapshot-receiver.js'
import { SnapshotSender } from '../../../lib/core/replica/snapshots/snapshot-sender.js'
import { SnapshotTaker } from '../../../lib/core/replica/snapshots/snapshot-taker.js'
import { Snapshots } from '../../../lib/core/replica/snapshots/snapshots.js'
import type { Write } from '../../../lib/core/replica/effect.js'
import type { SessionRecord } from '../../../lib/core/tree/record.js'
import { History } from '../../../lib/core/zab/history.js'
import { Journal } from '../../../lib/core/zab/journal.js'
import { Leader, create } from '../tree/leader.js'

const MIB = 2 ** 20

/** Each txn of this log has one byte, so a zxid is also a position in bytes. */
function logOf(committed: number, base = 0): never {
  return { base, committed, bytesBetween: (from: number, to: number) => to - from } as never
}

function treeOf(bytes: number, aclBytes = 0): never {
  return { bytes, acls: { bytes: aclBytes }, walk: () => ({ next: () => [{}] }) } as never
}

function takerOf(random = 0, journal = new Journal<Write>()): SnapshotTaker {
  return new SnapshotTaker(journal, { next: () => random } as never, DEFAULT_BOUNDS, 7, 0)
}

test('a snapshot is due after a log of half the tree, between 16 and 32 MiB, and a jitter', (t) => {
  for (const [treeMib, aclMib, random, logMib] of [
    [100, 0, 0, 32],
    [50, 0, 0, 25],
    [50, 10, 0, 20],
    [10, 0, 0, 16],
    [10, 0, 0.5, 20],
  ] as const)
    for (const excessBytes of [0, 1]) {
      const [taker, committed] = [takerOf(random), logMib * MIB + excessBytes]
      taker.advance(0, treeOf(treeMib * MIB, aclMib * MIB), logOf(committed), 0, committed)
      t.is(taker.isRunning, excessBytes > 0)
    }
})

test('a quiet second after a burst begins a snapshot that frees enough memory', (t) => {
  const rows: [peakMib: number, treeMib: number, logBytes: number, begins: boolean][] = [
    [1, 1, 8 * MIB, false],
    [1, 1, 8 * MIB + 1, true],
    [60, 60, 10 * MIB, false],
    [60, 60, 10 * MIB + 1, true],
    [9, 1, MIB, false],
    [9.5, 1, MIB, true],
    [40, 20, MIB, false],
    [41, 20, MIB, true],
  ]
  for (const [peakMib, treeMib, committed, begins] of rows) {
    const taker = takerOf()
    const isRunningAt = (now: number, mib: number, unsentBytes = 0): boolean => {
      taker.advance(now, treeOf(mib * MIB), logOf(committed), 0, committed - unsentBytes)
      return taker.isRunning
    }
    t.false(isRunningAt(0, peakMib))
    t.false(isRunningAt(999, treeMib))
    t.false(isRunningAt(1000, treeMib, 65_536))
    t.is(isRunningAt(2000, treeMib, 65_535), begins)
  }
})

test('a replica whose log begins after its snapshot takes one a second after its start', (t) => {
  const taker = takerOf()
  for (const now of [500, 1499, 1500]) {
    taker.advance(now, treeOf(1), logOf(9, 9), 0, 9)
    t.is(taker.isRunning, now === 1500)
  }
})

test('the rows of an abandoned snapshot are deleted, once', (t) => {
  const journal = new Journal<Write>()
  const taker = takerOf(0, journal)
  taker.advance(0, treeOf(1), logOf(17 * MIB), 0, 0)
  t.like(journal.take(), { writes: [{ kind: 'snapshotNodes', snapshot: 7 }] })
  taker.abandon(0)
  taker.abandon(0)
  t.deepEqual(journal.writes, [{ kind: 'snapshotAbort', snapshot: 7 }])
})

test('sessions are sent in slices of 256 KiB, also one that is larger, and joined again', (t) => {
  const created = (length: number) => ({ kind: 'create', path: 'x'.repeat(length) })
  const ok = (result: object) => ({ cxid: 1, outcome: { kind: 'ok', result } })
  const failed = { cxid: 1, outcome: { kind: 'error' } }
  const multi = (length: number) => ok({ kind: 'multi', results: [created(length), {}] })
  // A session counts 128 bytes, an outcome or a result 192, and a path its length.
  const rows: [outcomesOfSessions: object[][], counts: number[][]][] = [
    [[], []],
    [[[ok(created(300_000))]], [[1]]],
    [[[failed, ok(created(261_760))]], [[2]]],
    [[[failed, ok(created(261_761)), multi(0)]], [[1], [1], [1]]],
    [[[multi(261_312)], []], [[1, 0]]],
    [
      [[multi(261_313)], [], []],
      [[1], [0, 0]],
    ],
  ]
  for (const [all, counts] of rows) {
    const sessions = all.map((outcomes, id) => ({ id, outcomes })) as unknown as SessionRecord[]
    const slices = sliceSessions(sessions)
    t.deepEqual(
      slices.map((slice) => slice.map(({ outcomes }) => outcomes.length)),
      counts,
    )
    const joined: SessionRecord[] = []
    for (const slice of slices) joinSessions(joined, slice)
    t.deepEqual(joined, sessions)
  }
})

function senderOfZnodes(): { sender: SnapshotSender; start: number } {
  const leader = new Leader()
  const session = leader.openSession()
  for (let index = 0; index < 9; index++) leader.submit(session, create(`/n${index}`))
  leader.commit()
  const start = leader.tree.lastZxid
  return { sender: new SnapshotSender(leader.tree, start, 1), start }
}

test('a sender is at most four slices ahead of the acknowledgements', (t) => {
  const { sender } = senderOfZnodes()
  const slicesAfter = (slice: number): unknown[] => {
    sender.ack(slice)
    return sender.next().map((message) => message.kind === 'snapNodes' && message.slice)
  }
  t.deepEqual([0, 4, 1, 0, 2].map(slicesAfter), [[0, 1, 2, 3], [], [4, 5], [], [6]])
})

test('a receiver acknowledges durable slices, and refuses all after a missing one', (t) => {
  const { sender, start } = senderOfZnodes()
  const [first, second, third, fourth] = sender.next() as never[]
  const journal = new Journal<Write>()
  const receiver = new SnapshotReceiver(1, start, 7, journal, undefined)
  t.true(receiver.onNodes(first!))
  const { ticket } = journal.take()!
  t.true(receiver.onNodes(second!))
  t.deepEqual(receiver.onPersisted(), [])
  journal.persisted(ticket)
  t.deepEqual(receiver.onPersisted(), [{ kind: 'snapAck', slice: 0 }])
  journal.take()
  t.deepEqual([receiver.onNodes(fourth!), receiver.onNodes(third!)], [false, false])
  receiver.discard()
  t.deepEqual(journal.writes, [{ kind: 'snapshotAbort', snapshot: 7 }])
})

test('a receiver refuses invalid rows, a wrong end, and everything after the end', (t) => {
  const { tree } = new Leader()
  const [nodes, tail] = [tree.walk(0).next(Infinity), tree.tail(0)]
  const rows = (slice: number, changes = {}) => ({ slice, nodes, sessions: [], ...changes })
  for (const [parts, expected] of [
    [
      [rows(0), tail, rows(1, { nodes: [] })],
      [true, true, false],
    ],
    [
      [rows(0), tail, tail],
      [true, true, false],
    ],
    [
      [rows(0, { nodes: nodes.slice(1) }), tail],
      [false, false],
    ],
    [
      [rows(0), { ...tail, start: 1, end: 1 }],
      [true, false],
    ],
    [
      [rows(0), { ...tail, digest: 1 }],
      [true, false],
    ],
  ] as [object[], boolean[]][]) {
    const receiver = new SnapshotReceiver(1, 0, 7, new Journal<Write>(), undefined)
    const take = (part: object): boolean =>
      'slice' in part ? receiver.onNodes(part as never) : receiver.onEnd(part as never)
    t.deepEqual(parts.map(take), expected)
  }
})

const at = (counter: number): number => makeZxid(7, counter)

/** The tree has 20 txns of 8 MiB each. The log begins after `base`, and keeps two txns. */
function snapshotsOf(base = 0, committed = 20) {
  const leader = new Leader()
  const session = leader.openSession()
  while (leader.log.length < 20) leader.submit(session, create(`/${leader.log.length}`))
  leader.commit()
  const meta = { acceptedEpoch: 7, currentEpoch: 7, registry: { asOf: 0, voters: [] } }
  const disk = { meta, base: base && at(base), entries: leader.log.slice(base), nextSnapshot: 7 }
  const journal = new Journal<Write>()
  const history = new History(disk as never, at(committed), journal as never, () => 8 * MIB)
  const bounds = { ...DEFAULT_BOUNDS, logBytesRetained: 16 * MIB, snapshotSliceBytes: 1 }
  const durations: number[] = []
  const ended = (since: { mono: number }, now: { mono: number }) =>
    durations.push(now.mono - since.mono)
  const [zab, random] = [{ history } as never, { next: () => 0 } as never]
  const snapshots = new Snapshots(
    zab,
    journal,
    random,
    bounds,
    disk as never,
    { ended } as never,
    () => {},
  )
  /** Takes 50 steps of a millisecond, and returns the writes other than znodes. */
  const run = (pinned = Infinity): string[] => {
    const writes: Write[] = []
    for (let mono = 0; mono < 50; mono++) {
      snapshots.advance({ mono, wall: 0 }, leader.tree, pinned, 0)
      const batch = journal.take()
      if (batch !== undefined) journal.persisted(batch.ticket)
      writes.push(...(batch?.writes ?? []))
    }
    return writes
      .filter(({ kind }) => kind !== 'snapshotNodes')
      .map((write) => (write.kind === 'trim' ? `trim ${counterOf(write.upTo)}` : write.kind))
  }
  return { snapshots, history, tree: leader.tree, durations, run }
}

test('the log is trimmed as far as readers allow, once it has twice the retained size', (t) => {
  const { snapshots, tree, durations, run } = snapshotsOf()
  t.deepEqual([run(at(4)), snapshots.taken, durations], [['snapshotComplete'], 1, [tree.size]])
  const trims = [at(5), at(7), Infinity].map((pinned) => run(pinned))
  t.deepEqual(trims, [['meta', 'trim 3'], [], ['meta', 'trim 18']])
})

test('a snapshot of a shared tree waits for its last txn, and trims the log that was not loaded', (t) => {
  const { history, run } = snapshotsOf(16, 19)
  t.deepEqual(run(), [])
  history.commit(at(20))
  t.deepEqual(run(), ['snapshotComplete', 'meta', 'trim 16'])
})

test('a learner that is being sent a snapshot pins at most 96 MiB of the log', (t) => {
  for (const [start, stops, trim] of [
    [8, false, 'trim 6'],
    [7, false, 'trim 18'],
    [8, true, 'trim 18'],
  ] as const) {
    const { snapshots, run } = snapshotsOf()
    const endless = { lastZxid: at(start), walk: () => ({ next: () => [{}] }) }
    snapshots.send({ mono: 0, wall: 0 }, 2, endless as never, at(start))
    if (stops) snapshots.stopSending(2)
    t.deepEqual(run(), ['snapshotComplete', 'meta', trim])
  }
})
