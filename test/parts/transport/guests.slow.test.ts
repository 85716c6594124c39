/**
 * Guests: members that are not in a replica's list. The tests check which ones it dials back, and
 * that nothing is kept about them.
 */
import { join } from 'node:path'
import test, { type ExecutionContext } from 'ava'
import { GUESTS_MAX } from '../../../lib/core/base/limits.js'
import type { Member } from '../../../lib/core/protocol/member.js'
import { encodeWelcome } from '../../../lib/shell/transport/handshake.js'
import {
  SocketTransport,
  type SocketTransportOptions,
} from '../../../lib/shell/transport/socket-transport.js'
import { FakePeer, framed } from './fake-peer.js'
import { Recorder, freePort, memberOf, openResources, temporaryDirectory } from './support.js'

interface Scene {
  readonly t: ExecutionContext
  readonly host: Recorder
  /** Guest 4, which the test controls. */
  readonly guest: FakePeer
  /** Another process that falsely uses the id of guest 4 and listens at another address. */
  readonly rival: FakePeer
  readonly transport: SocketTransport
}

const secret = Buffer.from('right')

/**
 * The list of replica 1 contains only itself, so every member that it dials is a guest. The tests
 * are serial, because they check the open resources of the process.
 */
function scene(
  title: string,
  body: (scene: Scene) => Promise<void>,
  options: Partial<SocketTransportOptions> = {},
): void {
  test.serial(title, async (t) => {
    const directory = temporaryDirectory()
    const path = (name: string): string => join(directory.path, name)
    const guestAt = (name: string): FakePeer => {
      const member = memberOf(4, { role: 'observer', address: `unix:${path(name)}` })
      return FakePeer.create({
        path: path(name),
        targetPath: path('1'),
        member,
        secret: options.secret ?? new Uint8Array(0),
      })
    }
    const [guest, rival] = [guestAt('4'), guestAt('rival')]
    const transport = new SocketTransport({
      identity: () => memberOf(1),
      accept: () => undefined,
      listen: `unix:${path('1')}`,
      peers: new Map(),
      guests: ({ address }) => address,
      // With this timeout, nothing in these tests ends only because time has passed.
      handshakeTimeoutMs: 60_000,
      ...options,
    })
    const host = new Recorder()
    try {
      await transport.start(host)
      await body({ t, host, guest, rival, transport })
    } finally {
      await transport.close()
      await Promise.all([guest.close(), rival.close()])
      directory.remove()
    }
    t.deepEqual(host.violations, [])
  })
}

scene('a guest that has left is not dialled again, and nothing stays open', async (given) => {
  const { t, host, guest } = given
  const before = await openResources()
  for (const visit of [1, 2]) {
    const { own, theirs } = await guest.pair()
    await host.linkTo(4)
    own.socket.destroy()
    await Promise.all([own.ended, theirs.ended])
    await host.until(() => host.of('down').length === visit)
    t.deepEqual(await openResources(), before)
    t.is(guest.dials, visit)
  }
})

scene(
  'the connection back to a guest is closed when the guest aborts its handshake',
  async (given) => {
    const { t, guest } = given
    const before = await openResources()
    const own = guest.open()
    own.write(guest.hello())
    const theirs = await guest.accept()
    await theirs.message('hello')
    own.socket.destroy()
    await theirs.ended
    t.deepEqual(await openResources(), before)
  },
)

scene('an unreachable guest is dialled only once per hello', async (given) => {
  const { t, host, guest } = given
  const before = await openResources()
  const address = `${guest.member.address}-nobody`
  const own = guest.open()
  own.write(guest.hello({ member: { ...guest.member, address } }))
  await own.ended
  t.deepEqual(await openResources(), before)
  t.deepEqual(host.refusals, [])
})

scene(
  'of two processes with the same guest id, the last to authenticate gets the link',
  async (given) => {
    const { t, host, guest, rival } = given
    const old = await guest.pair()
    const former = await host.linkTo(4)
    const own = rival.open()
    const hello = rival.hello()
    own.write(hello)
    const theirs = await rival.accept()
    const answer = rival.answerTo(await theirs.message('hello'), hello)
    t.deepEqual(host.links, [former], 'who only says so changes nothing')
    own.write(answer, encodeWelcome())
    own.send(Buffer.from('the newest'))
    await Promise.all([old.own.ended, old.theirs.ended])
    await host.until(() => host.frames.includes('the newest'))
    t.deepEqual(
      host.events.map((event) => event.kind),
      ['up', 'down', 'up', 'frame'],
    )
  },
)

scene(
  'if the id of a guest is listed at another address, the guest loses its link',
  async (given) => {
    const { t, host, guest, rival, transport } = given
    const addressOf = (peer: FakePeer): string[] => [String(peer.member.address)]
    const old = await guest.pair()
    await host.linkTo(4)
    transport.setPeers(new Map([[4, addressOf(rival)]]))
    await Promise.all([old.own.ended, old.theirs.ended])
    await rival.pair()
    const link = await host.linkTo(4)
    // The guest is at the listed address, so it keeps its link.
    transport.setPeers(new Map([[4, addressOf(rival)]]))
    t.deepEqual(host.links, [link])
  },
)

scene('a guest that is listed at its own address keeps its link', async (given) => {
  const { t, host, guest, transport } = given
  await guest.pair()
  const link = await host.linkTo(4)
  transport.setPeers(new Map([[4, [String(guest.member.address)]]]))
  transport.setPeers(new Map())
  t.deepEqual(host.links, [link])
})

const asked: Member[] = []

scene(
  'a stranger without the secret cannot make a replica dial',
  async ({ t, host, guest }) => {
    for (const wrong of [Buffer.from('wrong'), new Uint8Array(0)]) {
      const own = guest.open()
      own.write(guest.hello({}, wrong))
      await own.ended
    }
    t.deepEqual(host.refusals, ['BAD_PROOF', 'BAD_PROOF'])
    t.is(asked.length, 0)
    await guest.pair()
    await host.linkTo(4)
    t.is(guest.dials, 1)
  },
  {
    secret,
    guests: (member) => {
      asked.push(member)
      return member.address
    },
  },
)

scene(
  "a guest's recorded handshake gives one dial to its address and no link",
  async ({ t, host, guest }) => {
    const own = guest.open()
    const hello = guest.hello()
    own.write(hello)
    const theirs = await guest.accept()
    const answer = guest.answerTo(await theirs.message('hello'), hello)
    own.write(answer)
    await theirs.message('welcome')
    own.socket.destroy()
    await theirs.ended
    const before = await openResources()

    const replay = guest.open()
    replay.socket.write(Buffer.concat([hello, answer].map(framed)))
    const dialled = await guest.accept()
    await Promise.all([replay.ended, dialled.ended])
    t.deepEqual(host.refusals, ['HANDSHAKE_TIMEOUT'])
    t.is(host.of('up').length, 0)
    t.deepEqual(await openResources(), before)
    t.is(guest.dials, 2)
  },
  { secret, handshakeTimeoutMs: 2000 },
)

scene('no more guests are linked than the bound says', async ({ t, host, guest }) => {
  const memberAt = (index: number): Member => ({ ...guest.member, replicaId: 4 + index })
  for (let index = 0; index < GUESTS_MAX; index++) await guest.pair(memberAt(index))
  await host.until(() => host.links.length === GUESTS_MAX)
  const own = guest.open()
  own.write(guest.hello({ member: memberAt(GUESTS_MAX) }))
  await own.ended
  t.deepEqual(host.refusals, ['TOO_MANY_GUESTS'])
  host.links[0]?.close('to make room')
  await host.until(() => host.of('down').length === 1)
  await guest.pair(memberAt(GUESTS_MAX))
  await host.linkTo(4 + GUESTS_MAX)
  t.is(host.links.length, GUESTS_MAX)
})

scene(
  'an unusable address from the policy ends only the guest’s socket',
  async ({ t, host, guest }) => {
    const own = guest.open()
    own.write(guest.hello())
    await own.ended
    t.deepEqual(host.refusals, ['BAD_HANDSHAKE'])
  },
  { guests: () => `unix:/${'long'.repeat(100)}` },
)

for (const kinds of ['tcp tcp', 'tcp unix', 'unix tcp'] as const) {
  const [voterKind, guestKind] = kinds.split(' ')
  test(`without a secret a guest (${guestKind}) of a replica (${voterKind}) links only with insecure`, async (t) => {
    const directory = temporaryDirectory()
    const addressFor = async (kind: string | undefined, name: string): Promise<string> =>
      kind === 'unix' ? `unix:${join(directory.path, name)}` : `tcp://127.0.0.1:${await freePort()}`
    // Without a secret, a TCP listener exists only with `insecure`.
    for (const insecure of voterKind === 'unix' ? [false, true] : [true]) {
      const listen = await addressFor(voterKind, '1')
      const address = await addressFor(guestKind, '4')
      const accept = (): undefined => undefined
      const voter = new SocketTransport({
        identity: () => memberOf(1),
        accept,
        listen,
        peers: new Map(),
        guests: (member) => member.address,
        insecure,
      })
      const guest = new SocketTransport({
        identity: () => memberOf(4, { address }),
        accept,
        listen: address,
        peers: new Map([[1, listen]]),
        insecure: true,
      })
      const [host, guestHost] = [new Recorder(), new Recorder()]
      try {
        await voter.start(host)
        await guest.start(guestHost)
        if (insecure) {
          await host.linkTo(4)
          t.deepEqual(host.refusals, [])
        } else {
          await host.until(() => host.refusals.length >= 2)
          t.deepEqual([...new Set(host.refusals)], ['UNKNOWN_PEER'])
          t.regex(host.of('refused')[0]!.detail, /needs a secret/)
          t.is(host.of('up').length, 0)
        }
      } finally {
        await Promise.all([voter.close(), guest.close()])
      }
    }
    directory.remove()
  })
}

test('a guest that announces a wildcard is dialled at the host from which it has connected', async (t) => {
  const [listen, port] = [`tcp://127.0.0.1:${await freePort()}`, await freePort()]
  const common = { accept: (): undefined => undefined, secret }
  const voter = new SocketTransport({
    ...common,
    identity: () => memberOf(1),
    listen,
    peers: new Map(),
    guests: ({ address }) => address,
  })
  // As on another machine, nothing listens where the wildcard leads.
  const guest = new SocketTransport({
    ...common,
    identity: () => memberOf(4, { address: `tcp://[::]:${port}` }),
    listen: `tcp://127.0.0.1:${port}`,
    peers: new Map([[1, listen]]),
  })
  t.teardown(() => Promise.all([voter.close(), guest.close()]).then(() => undefined))
  const host = new Recorder()
  await voter.start(host)
  await guest.start(new Recorder())
  await t.notThrowsAsync(host.linkTo(4))
})
