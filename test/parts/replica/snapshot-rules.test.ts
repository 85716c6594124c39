/** When a replica takes a snapshot, and how a snapshot is cut into slices and sent. */
import test from 'ava'
import { DEFAULT_BOUNDS } from '../../../lib/core/replica/options.js'
import { joinSessions, sliceSessions } from '../../../lib/core/replica/snapshots/session-slices.js'
import { SnapshotReceiver } from '../../../lib/core/replica/snapshots/snapshot-receiver.js'
import { SnapshotSender } from '../../../lib/core/replica/snapshots/snapshot-sender.js'
import { SnapshotTaker } from '../../../lib/core/replica/snapshots/snapshot-taker.js'
import type { Write } from '../../../lib/core/replica/effect.js'
import type { SessionRecord } from '../../../lib/core/tree/record.js'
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
