// A member with two secrets finds the one that each address knows.
import test, { type ExecutionContext } from 'ava'
import { checkTls, type CheckedTls } from '../../../lib/shell/tls/credentials.js'
import { SocketTransport } from '../../../lib/shell/transport/socket-transport.js'
import { eventually, freePorts } from '../../support.js'
import { Authority, HAS_OPENSSL } from '../tls/authority.js'
import { Recorder, memberOf } from './support.js'

const DESCRIPTOR = {
  service: '',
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

async function start(t: ExecutionContext, id: number, secrets: string[], tls?: CheckedTls) {
  const address = `tcp://127.0.0.1:${await freePorts(1)}`
  const [secret, ...otherSecrets] = secrets.map((each) => Buffer.from(each))
  const transport = new SocketTransport({
    identity: () => memberOf(id, { address }),
    accept: () => undefined,
    guests: (member) => member.address,
    listen: address,
    peers: new Map(),
    secret,
    otherSecrets,
    tls,
  })
  const host = Object.assign(new Recorder(), { probed: () => ({ ...DESCRIPTOR, id, address }) })
  t.teardown(() => transport.close())
  await transport.start(host)
  return { address, transport, host }
}

test('each address of a peer gets each secret', async (t) => {
  const own = await start(t, 1, ['new', 'old'])
  const [peer, stranger] = [await start(t, 2, ['old']), await start(t, 3, ['other'])]
  own.transport.setPeers(new Map([[2, [peer.address, stranger.address]]]))
  await eventually('they link', () => own.host.links.length > 0)
  t.regex(peer.host.of('refused')[0]!.detail, /does not know the secret.*acceptSecret/)
})

for (const kind of HAS_OPENSSL ? ['TCP', 'TLS'] : ['TCP']) {
  test.serial(
    `probes over ${kind} work in both directions, and only the first is refused`,
    async (t) => {
      const authority = kind === 'TLS' ? new Authority() : undefined
      t.teardown(() => authority?.remove())
      const tls =
        authority && checkTls({ ...authority.issue('a', 'IP:127.0.0.1'), ca: authority.ca })
      const [both, old] = [await start(t, 1, ['new', 'old'], tls), await start(t, 2, ['old'], tls)]
      for (let round = 0; round < 3; round += 1) {
        t.like(await both.transport.probe(old.address), { descriptor: { id: 2 } })
        t.like(await old.transport.probe(both.address), { descriptor: { id: 1 } })
      }
      const refusals = [old, both].map(
        ({ host }) => host.refusals.filter((each) => each === 'BAD_PROOF').length,
      )
      t.deepEqual(refusals, [1, 0])
    },
  )
}
