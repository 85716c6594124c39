// Members with a secret encrypt their TCP traffic, and say why they cannot link.
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import type { AddressInfo } from 'node:net'
import test, { type ExecutionContext } from 'ava'
import { checkTls } from '../../../lib/shell/tls/credentials.js'
import { SocketTransport } from '../../../lib/shell/transport/socket-transport.js'
import type { SocketTransportOptions } from '../../../lib/shell/transport/socket-transport.js'
import { eventually, freePorts } from '../../support.js'
import { Authority, HAS_OPENSSL } from '../tls/authority.js'
import { Recorder, memberOf } from './support.js'

const secret = Buffer.from('the secret of the test')
const VALUE = '4000-1234-5678-9017'
const DESCRIPTOR = {
  service: 'the-name-of-the-service',
  clusterId: '',
  incarnationKey: 1,
  hasData: false,
  epoch: 0,
  zxid: 0,
  voter: false,
  leader: undefined,
  founders: undefined,
  known: [],
}

/** Starts a member behind a relay that records all bytes, and can hang up on TLS or flip a bit. */
async function start(t: ExecutionContext, id: number, options: Partial<SocketTransportOptions>) {
  const port = await freePorts(1)
  const line = { carried: '', dials: 0, breaksTls: false, flipsBit: false }
  const relay = createServer((near) => {
    line.dials += 1
    const far = connect(port, '127.0.0.1')
    near.once('data', (first: Buffer) => {
      if (line.breaksTls && first[0] === 0x16) far.destroy()
    })
    near.on('data', (bytes: Buffer) => {
      if (!line.flipsBit) return
      line.flipsBit = false
      bytes[bytes.length - 1]! ^= 1
    })
    for (const [from, to] of [
      [near, far],
      [far, near],
    ] as const) {
      from.on('data', (bytes: Buffer) => (line.carried += bytes.toString('latin1')))
      from.on('error', () => undefined).on('close', () => to.end())
      from.pipe(to)
    }
  })
  await once(relay.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => void relay.close())
  const address = `tcp://127.0.0.1:${(relay.address() as AddressInfo).port}`
  const transport = new SocketTransport({
    identity: () => memberOf(id, { address }),
    accept: () => undefined,
    guests: (member) => member.address,
    listen: `tcp://127.0.0.1:${port}`,
    peers: new Map(),
    ...options,
  })
  const host = Object.assign(new Recorder(), { probed: () => ({ ...DESCRIPTOR, id, address }) })
  t.teardown(() => transport.close())
  await transport.start(host)
  const dial = (other: { id: number; address: string }): void =>
    transport.setPeers(new Map([[other.id, [other.address]]]))
  const refuses = (reason: RegExp): Promise<unknown> =>
    eventually(`member ${id} says ${reason}`, () =>
      host.of('refused').some(({ detail }) => reason.test(detail)),
    )
  return { id, address, transport, host, line, dial, refuses }
}

for (const [name, options, isClear] of [
  ['with a secret, no', { secret }, false],
  ['with only `insecure`, a', { insecure: true }, true],
] as const) {
  test(`${name} frame or descriptor is readable on the network`, async (t) => {
    const [one, two] = [await start(t, 1, options), await start(t, 2, options)]
    one.dial(two)
    for (const [from, to] of [
      [one, two],
      [two, one],
    ] as const) {
      ;(await from.host.linkTo(to.id)).send(Buffer.from(VALUE))
      await to.host.until(() => to.host.frames.includes(VALUE))
      t.like(await from.transport.probe(to.address), { descriptor: { id: to.id } })
      for (const text of [VALUE, DESCRIPTOR.service]) t.is(to.line.carried.includes(text), isClear)
    }
  })
}

test('a network that breaks TLS in one direction gets no link or descriptor in clear text', async (t) => {
  const [one, two] = [await start(t, 1, { secret }), await start(t, 2, { secret })]
  two.line.breaksTls = true
  one.dial(two)
  two.dial(one)
  await eventually('they have exchanged proofs three times', () => {
    return two.line.carried.split('vivariumA').length > 3 || one.host.links.length > 0
  })
  t.true('failure' in (await one.transport.probe(two.address)))
  t.deepEqual([one.host.links, two.host.links], [[], []])
  two.line.breaksTls = false
  await one.host.linkTo(2)
})

test('a flipped bit ends an encrypted link, and is reported', async (t) => {
  const [one, two] = [await start(t, 1, { secret }), await start(t, 2, { secret })]
  one.dial(two)
  const [link] = await Promise.all([one.host.linkTo(2), two.host.linkTo(1)])
  two.line.flipsBit = true
  link.send(Buffer.from(VALUE))
  await two.host.until(() => two.host.of('down').length > 0)
  t.deepEqual([two.host.refusals, two.host.frames], [['FRAME_DAMAGED'], []])
})

test('both sides name a wrong secret, even if only one of them dials', async (t) => {
  const one = await start(t, 1, { secret })
  const two = await start(t, 2, { secret: Buffer.from('another secret of the test') })
  one.dial(two)
  await one.refuses(/^peer 2 does not know the secret.*acceptSecret/)
  await two.refuses(/^127\.0\.0\.1 does not know the secret.*acceptSecret/)
  t.deepEqual(new Set([...one.host.refusals, ...two.host.refusals]), new Set(['BAD_PROOF']))
})

test('a refused dial is counted once', async (t) => {
  const one = await start(t, 1, { secret })
  const two = await start(t, 2, { secret: Buffer.from('another secret of the test') })
  one.dial(two)
  await eventually('five dials were refused', () => one.transport.refusals >= 5)
  t.true(one.transport.refusals <= two.line.dials)
})

test('both sides name a missing secret', async (t) => {
  const [one, two] = [await start(t, 1, { secret }), await start(t, 2, { insecure: true })]
  one.dial(two)
  two.dial(one)
  await one.refuses(/^the peer has no secret/)
  await two.refuses(/^this replica has no secret/)
  t.deepEqual([one.host.links, two.host.links], [[], []])
})

const withOpenssl = HAS_OPENSSL ? test : test.skip

withOpenssl(
  'a secret replaces a certificate only with allowPlain, and still encrypts',
  async (t) => {
    const authority = new Authority()
    t.teardown(() => authority.remove())
    const files = { ...authority.issue('a', 'IP:127.0.0.1'), ca: authority.ca }
    const pair = async (allowPlain: boolean) => {
      const one = await start(t, 1, { secret, tls: checkTls({ ...files, allowPlain }) })
      const two = await start(t, 2, { secret })
      one.dial(two)
      two.dial(one)
      return [one, two] as const
    }
    const [strict, refused] = await pair(false)
    await refused.refuses(/^peer 1 requires TLS with certificates/)
    await refused.refuses(/uses TLS with certificates, but this replica has only a secret/)
    await strict.refuses(/^peer 2 has no certificate.*allowPlain/)
    t.deepEqual(strict.host.links, [])
    const [one, two] = await pair(true)
    ;(await one.host.linkTo(2)).send(Buffer.from(VALUE))
    await two.host.until(() => two.host.frames.includes(VALUE))
    t.false(two.line.carried.includes(VALUE))
  },
)
