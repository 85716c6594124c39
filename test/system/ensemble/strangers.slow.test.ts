/**
 * Invalid data on the socket of a running replica: each sender loses its own socket, and the
 * ensemble is not disturbed. (The tests of the transport cover every malformed byte.)
 */
import { randomBytes } from 'node:crypto'
import { connect } from 'node:net'
import { join } from 'node:path'
import ava from 'ava'
import type { ExecutionContext } from 'ava'
import { PROTOCOL_VERSION } from '../../../lib/core/protocol/member.js'
import type { Member } from '../../../lib/core/protocol/member.js'
import { encodeHello } from '../../../lib/shell/transport/handshake.js'
import type { JoinOptions } from '../../../lib/app/join/join-options.js'
import { listed } from '../listed.js'
import { Remote, RemoteError, agreed, ensemble, sorted } from '../remote.js'
import type { RemoteOptions } from '../remote.js'
import { eventually, temporaryDirectory } from '../../support.js'

/** The tests run serially, because each starts several processes. */
const test = ava.serial

/**
 * Any new epoch must be caused by the invalid data, so no process may count as dead because the
 * machine stands still.
 */
const DEBUG: RemoteOptions = {
  env: { DEBUG: 'vivarium:transport', DEBUG_COLORS: 'no' },
  internals: { timing: { silenceMs: 60_000 } },
}

function framed(bytes: Uint8Array): Buffer {
  const head = Buffer.alloc(4)
  head.writeUInt32BE(bytes.length)
  return Buffer.concat([head, bytes])
}

/** Writes the bytes and resolves once the replica has ended the socket. */
function send(path: string, bytes: Uint8Array): Promise<void> {
  return new Promise((resolve) => {
    const socket = connect(path, () => socket.write(bytes))
    socket.on('error', () => undefined)
    socket.on('data', () => undefined)
    socket.once('close', () => resolve())
  })
}

function hello(changes: Partial<Member>, secret = ''): Buffer {
  const member: Member = {
    protocol: PROTOCOL_VERSION,
    clusterId: 'another cluster',
    replicaId: 2,
    voterIds: [1, 2, 3],
    databaseId: 'another database',
    incarnation: 1,
    incarnationKey: 1,
    role: 'voter',
    empty: false,
    process: undefined,
    address: undefined,
    ...changes,
  }
  const nonce = randomBytes(16)
  return framed(encodeHello({ member, nonce, answers: undefined }, Buffer.from(secret)))
}

async function expectUndisturbed(t: ExecutionContext, remotes: readonly Remote[]): Promise<void> {
  const before = await remotes[0]!.call('status')
  await remotes[1]!.call('create', '/after', '')
  await agreed(remotes)
  t.is((await remotes[0]!.call('status')).epoch, before.epoch)
  for (const remote of remotes) t.false(remote.isEnded)
}

test('invalid data ends only its own socket, and is logged with a reason', async (t) => {
  const dir = temporaryDirectory(t)
  const remotes = await ensemble(t, dir, DEBUG)
  const [leader] = await sorted(remotes)
  const path = join(dir, `${leader.id}.sock`)
  const before = await leader.call('status')

  const cases: readonly [Uint8Array, RegExp][] = [
    [Buffer.from('GET / HTTP/1.1\r\n\r\n'), /FRAME_TOO_LARGE/],
    [Buffer.from([0xff, 0xff, 0xff, 0xff]), /FRAME_TOO_LARGE/],
    [Buffer.alloc(4), /FRAME_EMPTY/],
    [framed(randomBytes(100)), /NOT_A_MEMBER/],
    [framed(Buffer.from('vivariumX')), /BAD_HANDSHAKE/],
    [
      hello({ protocol: PROTOCOL_VERSION + 1 }),
      new RegExp(`PROTOCOL_VERSION.*version ${PROTOCOL_VERSION + 1}`),
    ],
    [hello({ replicaId: 7777 }), /UNKNOWN_PEER/],
    [hello({ replicaId: leader.id }), /UNKNOWN_PEER.*which is this one/],
    [hello({ replicaId: (leader.id % 3) + 1 }, 'a secret'), /BAD_PROOF/],
  ]
  for (const [bytes, reason] of cases) {
    const known = leader.output.length
    await send(path, bytes)
    await eventually(String(reason), () => reason.test(leader.output.slice(known)))
  }
  await Promise.all(Array.from({ length: 200 }, () => send(path, randomBytes(64))))
  await expectUndisturbed(t, remotes)
  t.is((await leader.call('status')).epoch, before.epoch)
})

test('a directory of another cluster is refused with its name, and does not disturb the cluster', async (t) => {
  const one = temporaryDirectory(t)
  const two = temporaryDirectory(t)
  const [first, second] = await Promise.all([one, two].map((dir) => members(t, dir)))
  await first![2]!.close()
  await Promise.all(second!.map((remote) => remote.close()))
  // Replica 3 of the second cluster comes with the addresses of the first.
  const lost = Remote.start(t)
  const joining = lost.join({ ...listed(one, 3), dir: listed(two, 3).dir })
  const error = await t.throwsAsync(joining, { instanceOf: RemoteError })
  t.is(error?.code, 'FOREIGN_CLUSTER')
  t.regex(
    error?.message ?? '',
    /replica 1 was refused: it belongs to cluster .*, this member to cluster/,
  )
  t.is(await lost.release(), 0)

  await first![1]!.call('create', '/after', '')
  await agreed(first!.slice(0, 2))
  const back = await Remote.join(t, listed(one, 3))
  t.true(await back.call('exists', '/after'))
})

const MISFITS: readonly [string, (options: JoinOptions) => JoinOptions, RegExp][] = [
  [
    'another secret',
    (options) => ({ ...options, secret: 'wrong secret of the test' }),
    /refused: .*secret|proof/,
  ],
  [
    'another list of peers',
    (options) => ({ ...options, peers: { ...options.peers, 4: 'unix:/nowhere' } }),
    /refused: .*voter lists differ: the peer has 1, 2, 3, this member has 1, 2, 3, 4/,
  ],
]

for (const [what, change, reason] of MISFITS) {
  test(`a member with ${what} is not let in, and both sides can say why`, async (t) => {
    const dir = temporaryDirectory(t)
    const two = await Promise.all(
      [1, 2].map(async (id) => {
        const remote = Remote.start(t)
        await remote.join({
          ...listed(dir, id),
          secret: 'right secret of the test',
          readWithoutLeader: true,
        })
        return remote
      }),
    )
    const misfit = Remote.start(t)
    await misfit.join({
      ...change({ ...listed(dir, 3), secret: 'right secret of the test' }),
      readWithoutLeader: true,
    })
    await eventually('it says why it waits', async () => {
      return reason.test((await misfit.call('status')).waitingFor ?? '')
    })
    await eventually('they say why they wait', async () => {
      return /refused: /.test((await two[0]!.call('status')).waitingFor ?? '')
    })
    t.false((await two[0]!.call('status')).connected.includes(3))
    t.is(await misfit.close(), 0)
  })
}

function members(t: ExecutionContext, dir: string): Promise<Remote[]> {
  return Promise.all([1, 2, 3].map((id) => Remote.join(t, listed(dir, id), DEBUG)))
}
