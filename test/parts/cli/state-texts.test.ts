// The texts in which commands describe members, workers and znodes.
import test from 'ava'
import { memberTable, membersOf } from '../../../lib/cli/commands/member-table.js'
import { timeText } from '../../../lib/cli/times.js'
import { describeResult, progressListener } from '../../../lib/cli/workers/progress.js'
import { statText } from '../../../lib/cli/znode-text.js'

test('the table of members has what the leader knows, and why a member waits', (t) => {
  const peers = [
    { id: 5, connected: false },
    { id: 4, connected: true, acked: 16, lagTxns: 1 },
    { id: 3, acked: 15, lagTxns: 2 },
    { id: 2, lagTxns: 0 },
  ]
  const statuses = [
    { id: 6, role: 'looking', pid: 60, peers: [], waitingFor: 'a quorum' },
    { id: 1, role: 'following', established: true, pid: 10, peers: [] },
    {
      id: 2,
      role: 'leading',
      established: true,
      pid: 20,
      peers,
      state: { zxid: 17, znodes: 8, sessions: 9 },
    },
    { id: 7, role: 'observing', established: true, pid: 70, peers: [] },
  ]
  t.is(
    memberTable(membersOf(statuses as never, [{ id: 3, pid: 30 }] as never)),
    `MEMBER  MODE       ZXID  ZNODES  SESSIONS  LAG  PID
1       follower   -     -       -         -     10
2       leader     0x11       8         9    0   20
3       no answer  0xf   -       -           2   30
4       elsewhere  0x10  -       -           1  -
5       no link    -     -       -         -    -
6       looking    -     -       -         -     60
7       observer   -     -       -         -     70

it waits for a quorum
`,
  )
})

test('each step of a worker is printed once, also after another worker has died', (t) => {
  const lines: string[] = []
  const listener = progressListener(
    () => [{ number: 1, pid: 10, state: 'ready' }] as never,
    (line) => lines.push(line),
  )
  const events = [
    [1, 10, 'starting'],
    [2, 20, 'starting'],
    [2, 20, 'ready'],
    [2, 20, 'starting'],
    [2, 20, 'ready'],
    [2, undefined, 'waiting'],
    [1, 10, 'ready'],
    [2, 20, 'starting'],
    [1, 10, 'stopping'],
  ] as const
  for (const [number, pid, state] of events)
    listener({ number, pid, state, death: { code: 3 } } as never)
  t.deepEqual(lines, [
    'worker 2: process 20 is starting',
    'worker 2: process 20 is ready',
    'worker 2 has died with exit code 3, and is restarted',
    'worker 2: process 20 is starting',
    'worker 1: process 10 is stopping',
  ])
  t.is(
    describeResult({ command: 'reload' }, { workers: 1, program: 'a.js' }),
    'deployed a.js to 1 worker',
  )
  t.is(
    describeResult({ command: 'scale', workers: 2 }, { workers: 2, program: '' }),
    'scaled to 2 workers',
  )
})

test('a stat is printed with hexadecimal ids, and with dates where there are any', (t) => {
  const stat = {
    czxid: 10,
    mzxid: 11,
    pzxid: 12,
    ctime: 0,
    mtime: 1000,
    version: 1,
    cversion: 2,
    aversion: 3,
    ephemeralOwner: 255,
    dataLength: 4,
    numChildren: 5,
  }
  t.is(
    statText(stat),
    `czxid           0xa
mzxid           0xb
pzxid           0xc
ctime           1970-01-01T00:00:00.000Z
mtime           1970-01-01T00:00:01.000Z
version         1
cversion        2
aversion        3
ephemeralOwner  0xff
dataLength      4
numChildren     5
`,
  )
  t.deepEqual([8.64e15, -8.64e15 - 1].map(timeText), [
    '+275760-09-13T00:00:00.000Z',
    '-8640000000000001',
  ])
})
