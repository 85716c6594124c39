/** When a transport dials, and for which reason it refuses a socket or ends a link. */
import { NO_SECRET, scripted } from './scripted-network.js'
import ava from 'ava'
import type { Member } from '../../../lib/core/protocol/member.js'
import { SECRET_ADVICE } from '../../../lib/shell/tls/shared-key.js'
import * as handshake from '../../../lib/shell/transport/handshake.js'
import { receiptOf } from '../../../lib/shell/transport/parts.js'
import { probe, readQuestion } from '../../../lib/shell/transport/probe.js'
import { ID_IN_USE } from '../../../lib/shell/transport/transport.js'
import { framed } from './fake-peer.js'
import { memberOf } from './support.js'

const test = ava.serial
const NONCE = Buffer.alloc(16, 1)
const WELCOME = handshake.encodeWelcome()
const STRAY = handshake.encodeAnswer(NONCE, Buffer.alloc(32))
const helloOf = (id: number, secret: Uint8Array = NO_SECRET): Uint8Array =>
  handshake.encodeHello({ member: memberOf(id), nonce: NONCE, answers: undefined }, secret)
const GUESTS = { peers: new Map(), insecure: true, guests: ({ address }: Member) => address }
const guestAt = (host: string, id = 7): Member => memberOf(id, { address: `tcp://${host}:1` })

test('each fault of a handshake closes its socket, and is reported once with its reason', async (t) => {
  const { clock, news, open, send, greet, pickUp } = await scripted(t)
  for (const [frames, expected] of [
    [
      [Buffer.from('vivariuxH')],
      'NOT_A_MEMBER: the other side sent something other than the handshake of a Vivarium member',
    ],
    [[WELCOME], 'BAD_HANDSHAKE: the peer did not begin its handshake with HELLO'],
    [[helloOf(2), helloOf(2)], 'BAD_HANDSHAKE: the peer sent a second HELLO on one socket'],
    [[helloOf(2), WELCOME], 'BAD_HANDSHAKE: the peer sent WELCOME before it proved its identity'],
    [[helloOf(1)], 'UNKNOWN_PEER: it claims to be replica 1, which is this one'],
    [[helloOf(9)], 'UNKNOWN_PEER: it claims to be replica 9, which is not a peer of this replica'],
    [[helloOf(2, NONCE)], 'BAD_PROOF: this replica has no secret and the other side has one'],
  ] as const) {
    const socket = open()
    await send(socket, ...frames)
    t.deepEqual([news(), socket.destroyed], [[expected], true])
  }
  const [secure, cut, broken] = [open(), open(), open()]
  secure.push(Buffer.of(0x16))
  for (const socket of [cut, broken]) socket.push(Buffer.of(0))
  await clock.advance()
  broken.destroy(new Error('reset'))
  await clock.advance()
  cut.push(null)
  await clock.advance()
  t.deepEqual(news(), [
    'TLS_MISMATCH: ::ffff:192.0.2.1 uses TLS, but this replica has neither `secret` nor `tls`',
    'FRAME_TRUNCATED: the connection ended inside a handshake message: reset',
    'FRAME_TRUNCATED: the connection ended inside a handshake message: the peer closed its socket',
  ])
  const stray = open()
  await send(stray, helloOf(2), ...Array.from({ length: 64 }, () => STRAY))
  t.deepEqual(news(), [])
  await send(stray, STRAY)
  t.deepEqual(news(), [
    'BAD_HANDSHAKE: the peer sent too many handshake ANSWERs that match no pending connection',
  ])
  const { own } = await greet(memberOf(2))
  const { dial, nonce } = await pickUp()
  await send(own, handshake.encodeAnswer(nonce, Buffer.alloc(32)))
  t.deepEqual([news(), dial.destroyed], [['BAD_PROOF: peer 2 does not know the secret'], true])
})

test('at most 64 sockets are in their handshake, each for at most 5 s', async (t) => {
  const { clock, news, open, send, link } = await scripted(t)
  await link()
  const sockets = Array.from({ length: 64 }, () => open())
  t.deepEqual(news(), ['up 2'])
  await send(open(), helloOf(2))
  t.deepEqual(news(), ['TOO_MANY_UNPROVEN: more than 64 sockets are in their handshake'])
  t.deepEqual([sockets[0]?.destroyed, sockets[1]?.destroyed], [true, false])
  await clock.advance(4999)
  t.deepEqual(news(), [])
  await clock.advance(1)
  const late = 'HANDSHAKE_TIMEOUT: the handshake took too long: the peer sent no'
  t.deepEqual([...new Set(news())], [`${late} HELLO`, `${late} valid ANSWER`])
})

test('dials pause for a tenth of the time without a stable link, from 20 ms to 1 s, with jitter', async (t) => {
  const { clock, dials, link } = await scripted(t)
  const pauseAfter = async (ms: number, socket = dials.at(-1)): Promise<number> => {
    await clock.advance(ms)
    const { length } = dials
    socket?.destroy()
    return 2 * (await clock.msUntil(() => dials.length > length))
  }
  t.deepEqual([await pauseAfter(0), await pauseAfter(3990)], [20, 400])
  await clock.advance(30_000)
  t.is(await pauseAfter(999, (await link()).own), 1000)
  t.is(await pauseAfter(1000, (await link()).own), 20)
})

test('a new list of addresses is dialled in turn, and ends only a dial that is stuck at a former one', async (t) => {
  const { clock, transport, dials, pickUp, link, news } = await scripted(t)
  const list = async (...hosts: string[]): Promise<string> => {
    const addresses = ['nonsense', ...hosts.map((host) => `tcp://${host}:1`)]
    transport.setPeers(
      new Map([
        [1, ['tcp://a:1']],
        [2, addresses],
        [3, ['nonsense']],
      ]),
    )
    await clock.advance()
    return dials.map(({ host, destroyed }) => (destroyed ? `(${host})` : host)).join()
  }
  t.is(await list('c', 'b'), 'b')
  t.is(await list('c', 'd'), '(b),d')
  await pickUp()
  t.is(await list('e', 'f'), '(b),d')
  await clock.advance(5600)
  t.is(await list('e', 'f'), '(b),(d),e')
  const { own } = await link()
  transport.setPeers(new Map())
  await clock.advance()
  t.deepEqual(news(), ['up 2'], 'a member that is no longer listed keeps its link')
  own.push(null)
  await clock.advance(5000)
  t.deepEqual([news(), dials.length], [['down 2: the peer closed its socket'], 3])
  await list('g')
  t.is(dials.at(-1)?.host, 'g')
})

test('beside a link, a HELLO counts only if it replies to nothing or to the pending dial', async (t) => {
  const { news, link, greet, pickUp } = await scripted(t)
  await link()
  const unasked =
    'BAD_HANDSHAKE: the HELLO of the peer replies to no pending connection of this replica'
  await greet(memberOf(2), NONCE)
  const { nonce } = await greet(memberOf(2))
  const dialled = await pickUp()
  t.deepEqual(dialled.answers, nonce)
  await greet(memberOf(2), NONCE)
  t.deepEqual(news(), ['up 2', unasked, unasked])
  const { own } = await greet(memberOf(2), dialled.nonce)
  await link()
  t.deepEqual([news(), own.destroyed], [['down 2: the peer made a newer link', 'up 2'], true])
})

test('a second process with the id of a linked member is refused, and told why if it can read that', async (t) => {
  const { clock, news, link, greet, pickUp } = await scripted(t)
  await link()
  const twin =
    'ID_IN_USE: two processes use id 2: this member is linked with one, and refuses the other'
  for (const [changes, isRefused, told] of [
    [{ incarnationKey: 9 }, true, ID_IN_USE],
    [{ incarnationKey: 9, service: 's' }, false, ''],
    [{}, false, ''],
  ] as const) {
    news()
    const { own } = await greet(memberOf(2, changes))
    const { dial } = await pickUp()
    dial.destroy()
    await clock.advance()
    t.deepEqual([news(), own.written.toString()], [isRefused ? [twin] : [], told])
    own.destroy()
    await clock.advance()
  }
})

test('bytes on a dialled socket end it, and may say that this id is in use', async (t) => {
  const { clock, news, pickUp } = await scripted(t)
  for (const [text, expected] of Object.entries({
    [ID_IN_USE]:
      'ID_IN_USE: two processes use id 1: a member is linked with the other one, and refuses this one',
    other: 'UNEXPECTED_BYTES: peer 2 wrote on a socket that it should only read',
  })) {
    const { dial } = await pickUp()
    dial.push(text)
    await clock.advance(20)
    t.deepEqual([news(), dial.destroyed], [[expected], true])
  }
})

test('the policy refuses a peer with its own reason', async (t) => {
  const reasons = ['not now', ID_IN_USE]
  const { news, link } = await scripted(t, { accept: () => reasons.shift() })
  await link()
  const { own } = await link()
  t.regex(news().join('\n'), /^NOT_ACCEPTED: peer 2: not now\nID_IN_USE: [^\n]+$/)
  t.is(own.written.toString(), ID_IN_USE)
})

test('a quiet peer with an address is asked after 4 s, and loses its link after 10 s', async (t) => {
  const { clock, news, link } = await scripted(t)
  const { own, dial } = await link(memberOf(2, { address: 'tcp://b:1' }))
  const sent = (): Buffer => dial.written.subarray(-16)
  await clock.advance(300)
  own.push(receiptOf(0, 0, true).joined)
  await clock.advance()
  t.deepEqual([news(), sent()], [['up 2', 'heard'], receiptOf(0, 0).joined])
  // The check after 2 s is the last one that finds a sign of life.
  await clock.advance(5699)
  t.deepEqual(sent(), receiptOf(0, 0).joined)
  await clock.advance(1)
  t.deepEqual(sent(), receiptOf(0, 1, true).joined)
  t.is(await clock.msUntil(() => own.destroyed), 6000)
  t.deepEqual(news(), ['down 2: the peer is silent'])
  const quiet = await link(memberOf(2))
  await clock.advance(20_000)
  quiet.own.push(receiptOf(1, 0).joined)
  await clock.advance()
  const reason = 'the peer acknowledged 1 bytes, more than are in transit'
  t.deepEqual(news(), ['up 2', `FRAME_DAMAGED: ${reason}`, `down 2: ${reason}`])
})

test('a guest is dialled back, at its own host instead of a wildcard that includes that host', async (t) => {
  const { dials, greet } = await scripted(t, GUESTS)
  for (const [id, told, from, expected] of [
    [4, 'g', '192.0.2.1', 'g'],
    [5, '0.0.0.0', '::ffff:192.0.2.1', '192.0.2.1'],
    [6, '0.0.0.0', '2001:db8::1', '0.0.0.0'],
    [7, '[::]', '2001:db8::1', '2001:db8::1'],
  ] as const) {
    await greet(guestAt(told, id), undefined, from)
    t.is(dials.at(-1)?.host, expected)
  }
})

test('a guest loses its link only to a newer one with its id, or to a list with another address', async (t) => {
  const { clock, transport, news, link, greet } = await scripted(t, GUESTS)
  for (const guest of [guestAt('g'), guestAt('192.0.2.8', 8), guestAt('h')]) await link(guest)
  t.deepEqual(news(), ['up 7', 'up 8', 'down 7: the peer made a newer link', 'up 7'])
  const waiting = await greet(guestAt('i', 9))
  await link(guestAt('j', 9))
  t.deepEqual([news(), waiting.own.destroyed], [['up 9'], true])
  transport.setPeers(
    new Map([
      [7, ['tcp://h:2', 'tcp://h:1']],
      [8, ['tcp://192.0.2.9:1']],
    ]),
  )
  await clock.advance()
  t.deepEqual(news(), ['down 8: the list has another address for its id'])
  await clock.msOf(transport.close())
  t.deepEqual(news(), ['down 7: this replica closes', 'down 9: this replica closes'])
  t.is(clock.timers.size, 0)
})

test('a probe returns the descriptor, or says why there is none', async (t) => {
  const { clock, transport, dials } = await scripted(t, { peers: new Map() })
  const asker = { address: 'tcp://a:1', incarnationKey: 1 }
  const descriptor = {
    ...asker,
    service: 's',
    isNamed: true,
    id: 2,
    clusterId: 'c',
    hasData: true,
    epoch: 3,
    zxid: 4,
    voter: false,
    leader: 5,
    founders: [1, 2],
    known: ['tcp://b:1'],
  }
  const options = { asker, secret: NONCE, encryption: undefined, onSocket: () => undefined }
  const result = async (reply: (question: Buffer) => Uint8Array | Error | undefined) => {
    const probing = probe('tcp://b:1', options)
    const dial = dials.at(-1)!
    dial.emit('connect')
    const answer = reply(dial.written.subarray(4))
    if (answer instanceof Error) dial.destroy(answer)
    else if (answer) dial.push(answer)
    t.is(await clock.msOf(probing), answer ? 0 : 2000)
    t.true(dial.destroyed)
    return probing
  }
  const answered = await result((question) => {
    t.throws(() => readQuestion(question, [NO_SECRET]), {
      message: /^a probe came with another secret\. A change/,
    })
    const read = readQuestion(question, [NO_SECRET, NONCE])
    t.deepEqual(read.asker, asker)
    return read.answer(descriptor)
  })
  t.deepEqual(answered, { descriptor })
  for (const [answer, failure] of [
    [undefined, 'no answer within 2000 ms'],
    [new Error('reset'), 'reset'],
    [framed(Buffer.alloc(40)), 'it has another secret'],
    [Buffer.from('go away\n'), 'it sent no node descriptor: go away?'],
  ] as const)
    t.deepEqual(await result(() => answer), { failure })
  t.deepEqual(await transport.probe('nonsense'), { failure: 'it is no address of TCP' })
  const dropped = transport.probe('tcp://b:1')
  dials.at(-1)?.destroy()
  t.like(await dropped, {
    failure: `it hung up: it has another \`secret\` or \`tls\`, is still starting, or is no instance. ${SECRET_ADVICE}`,
  })
  await clock.msOf(transport.close())
  t.deepEqual(await transport.probe('tcp://b:1'), { failure: 'this replica closes' })
})
