// The line that the option `trace` prints for each kind of event.
import test from 'ava'
import {
  Trace,
  arrow,
  describeInput,
  describeMessage,
  describeViewInput,
  describeWrites,
  line,
} from '../../../lib/testing/trace.js'

/** The zxids 1:2 and 1:3. */
const [A, B] = [2 ** 32 + 2, 2 ** 32 + 3]
const entries = [
  { zxid: A, txn: { body: { kind: 'create' } } },
  { zxid: B, txn: { body: { kind: 'delete' } } },
]
const ENTRIES = '1:2 create, 1:3 delete'
const tail = { start: A, end: B }
const sessions = [
  [A, 4],
  [B, 5],
]
const requests = [
  { kind: 'createSession', origin: { number: 4 } },
  { body: { kind: 'create', path: '/a' }, session: A, cxid: 5 },
  { body: { kind: 'multi' }, session: A, cxid: 6 },
]
const REQUESTS = 'open #4, create /a (1:2 cxid 5), multi (1:2 cxid 6)'
const keys = { added: [1, 2], removed: [3] }

type Rows = readonly (readonly [kind: string, fields: object, text: string])[]

function textsOf(rows: Rows, describe: (event: never) => string): [string[], string[]] {
  return [
    rows.map(([kind, fields]) => describe({ kind, ...fields } as never)),
    rows.map((row) => row[2]),
  ]
}

test('a message between replicas is traced in the terms of ZooKeeper', (t) => {
  const vote = { state: 'looking', round: 4, vote: { leader: 2, epoch: 1, zxid: A } }
  const epochs = { epoch: 5, currentEpoch: 4, lastZxid: A }
  const rows: Rows = [
    ['notification', { ...vote, voter: true }, 'VOTE LOOKING round 4 for 2 (epoch 1, 1:2)'],
    [
      'notification',
      { ...vote, established: true },
      'VOTE LOOKING round 4 for 2 (epoch 1, 1:2) without a vote, established',
    ],
    ['followerInfo', { acceptedEpoch: 4, voter: true }, 'FOLLOWERINFO accepted 4'],
    [
      'followerInfo',
      { acceptedEpoch: 4, empty: true },
      'FOLLOWERINFO accepted 4 without a vote empty',
    ],
    ['leaderInfo', epochs, 'LEADERINFO epoch 5'],
    ['ackEpoch', { ...epochs, fresh: true, voter: true }, 'ACKEPOCH 5 current 4 last 1:2'],
    [
      'ackEpoch',
      { ...epochs, empty: true },
      'ACKEPOCH 5 current 4 last 1:2 (not fresh) without a vote empty',
    ],
    ['diff', { from: A }, 'DIFF from 1:2'],
    ['snap', { start: A }, 'SNAP from 1:2'],
    ['newLeader', epochs, 'NEWLEADER 5 last 1:2'],
    ['newLeader', { ...epochs, bootstrap: true }, 'NEWLEADER 5 last 1:2 (bootstrap)'],
    ['ackNewLeader', epochs, 'ACK of NEWLEADER 5, stored up to 1:2'],
    ['upToDate', { epoch: 5, committed: A }, 'UPTODATE 5, decided up to 1:2'],
    ['proposal', { entries }, `PROPOSAL ${ENTRIES}`],
    ['ack', { zxid: A }, 'ACK 1:2'],
    ['commit', { zxid: A }, 'COMMIT 1:2'],
    ['commitIfDurable', { zxid: A }, 'COMMITIFDURABLE 1:2'],
    ['ping', { number: 4 }, 'PING 4'],
    ['pong', { number: 4 }, 'PING 4 answered'],
    ['standing', {}, 'STANDING'],
    ['standing', { isLeaving: true }, 'STANDING leaving'],
    ['verdict', {}, 'VERDICT'],
    ['verdict', { isSettled: true, isReleased: true }, 'VERDICT settled released'],
    ['forward', { requests }, `REQUEST ${REQUESTS}`],
    ['report', { sessions }, 'HEARTBEATS 1:2/4 1:3/5'],
    ['lease', { sessions }, 'LEASES 1:2/4 1:3/5'],
    ['snapNodes', { slice: 4, nodes: [1], sessions }, 'SNAP slice 4: 1 znodes, 2 sessions'],
    ['snapAck', { slice: 4 }, 'SNAP slice 4 stored'],
    ['snapEnd', { tail }, 'SNAP end 1:2..1:3'],
    ['divergence', { zxid: A }, 'DIVERGED at 1:2'],
    ['oldCopy', { newest: { incarnation: 4 } }, 'OLDCOPY the newest opening is 4'],
    ['watching', keys, 'WATCHING 2 more keys, 1 fewer'],
    ['sync', { number: 4 }, 'SYNC 4'],
    ['synced', { number: 4, zxid: A }, 'SYNCED 4 at 1:2'],
  ]
  t.deepEqual(...textsOf(rows, describeMessage))
})

test('an input of a replica is traced with its link, its disk or its view', (t) => {
  const meta = { acceptedEpoch: 5, currentEpoch: 4, voter: true }
  const recovered = { incarnation: 6, meta, base: A, entries: [] }
  const asks = (kind: string, fields: object, text: string): Rows[number] => [
    'view',
    { view: 2, output: { kind, ...fields } },
    `view 2 asks: ${text}`,
  ]
  const message = { kind: 'ping', number: 4 }
  const rows: Rows = [
    ['message', { link: 7, message }, '3→1#7 PING 4'],
    ['message', { link: 8, message }, '?→1#8 PING 4'],
    ['linkUp', { link: 7, member: { replicaId: 3 } }, 'link #7 to 3 is up'],
    ['linkDown', { link: 7 }, 'link #7 to 3 is down'],
    ['linkDown', { link: 8 }, 'link #8 to ? is down'],
    ['persisted', { ticket: 4 }, 'disk: write 4 is done'],
    ['diskSlow', { writeMs: 4.4, blockedMs: 5.6 }, 'disk: slow, 4 ms, blocked for 6'],
    ['start', { recovered }, 'start: incarnation 6, epochs 5 accepted, 4 current, log 1:2..1:2'],
    [
      'start',
      {
        recovered: {
          ...recovered,
          base: 0,
          entries,
          snapshot: { tail },
          damage: 'why',
          meta: { ...meta, voter: false },
        },
      },
      'start: incarnation 6, epochs 5 accepted, 4 current, log 0:0..1:3, snapshot 1:3, without a vote, damaged: why',
    ],
    ['timeout', {}, 'timeout'],
    ['processGone', { replica: 3 }, 'process of 3 is gone'],
    ['other', {}, '{"kind":"other"}'],
    asks('requests', { requests }, REQUESTS),
    asks('sync', { round: 4 }, 'for the zxid of round 4'),
    asks('heartbeat', { heartbeat: 4, sessions: [A, B] }, 'heartbeat 4 of 1:2 1:3'),
    asks('credit', { lastZxid: A }, 'nothing; has applied 1:2'),
    asks('diverged', { zxid: A }, 'for a snapshot: diverged at 1:2'),
    asks('watching', keys, 'for the txns of 2 more keys, 1 fewer'),
    asks('trace', { on: ['a', 'b'] }, 'for traces of a, b'),
  ]
  t.deepEqual(
    ...textsOf(rows, (input) => describeInput(1, input, (link) => (link === 7 ? 3 : undefined))),
  )
})

test('writes to a disk and inputs of a view are traced', (t) => {
  const meta = { acceptedEpoch: 5, currentEpoch: 4 }
  const writes: Rows = [
    ['meta', { meta }, 'epochs 5 accepted, 4 current, no vote'],
    ['meta', { meta: { ...meta, voter: true } }, 'epochs 5 accepted, 4 current'],
    ['append', { entries }, `append ${ENTRIES}`],
    ['truncate', { after: A }, 'truncate after 1:2'],
    ['resetLog', { base: A }, 'a new log from 1:2'],
    ['trim', { upTo: A }, 'trim up to 1:2'],
    ['snapshotNodes', { snapshot: 4, nodes: [1] }, 'snapshot 4: 1 znodes'],
    ['snapshotComplete', { snapshot: 4, tail }, 'snapshot 4 complete, 1:2..1:3'],
    ['snapshotAbort', { snapshot: 4 }, 'snapshot 4 void'],
  ]
  t.is(
    describeWrites(9, writes.map(([kind, fields]) => ({ kind, ...fields })) as never),
    `disk: write 9: ${writes.map((row) => row[2]).join(', ')}`,
  )
  const inputs: Rows = [
    ['txns', { entries }, `txns ${ENTRIES}`],
    ['snapshotBegin', {}, 'a snapshot begins'],
    ['snapshotNodes', { nodes: [1] }, "a snapshot's 1 znodes"],
    ['snapshotTxns', { entries }, "a snapshot's 2 txns"],
    ['snapshotEnd', { tail }, 'a snapshot ends 1:2..1:3'],
    ['lease', { sessions }, 'leases 1:2/4 1:3/5'],
    ['status', { status: { role: 'following', leader: 3 } }, 'status following, leader 3'],
    ['status', { status: { role: 'looking' } }, 'status looking, leader none'],
    ['divergence', { zxid: A }, 'the replica diverged at 1:2'],
    ['other', {}, '{"kind":"other"}'],
  ]
  t.deepEqual(...textsOf(inputs, describeViewInput))
})

test('a trace keeps and prints aligned lines as it is told, and hashes each part of an event', (t) => {
  const printed: string[] = []
  const traces = [new Trace(true), new Trace(false, (text) => printed.push(text)), new Trace()]
  for (const trace of traces)
    trace.add(1500, 'a', [1], () => line('who', `${arrow(1, 2, 3)} ${arrow(1, undefined, 3)}`))
  const text = '   1.5000  who              1→2#3 1→?#3'
  t.deepEqual([...traces.map(({ lines }) => lines), printed], [[text], [], [], [text]])
  for (const [now, kind, value] of [
    [1500.5, 'a', 1],
    [1500, 'b', 1],
    [1500, 'a', 2],
    [1500, 'a', 1 + 2 ** 32],
  ] as const) {
    const other = new Trace()
    other.add(now, kind, [value], () => '')
    traces.push(other)
  }
  t.is(new Set(traces.map(({ hash }) => hash)).size, 5)
})
