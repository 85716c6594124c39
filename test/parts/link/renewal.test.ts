// The lease at servers that do not tell its age: Apache ZooKeeper, and the gateways of earlier releases.
import test from 'ava'
import { Lease } from '../../../lib/app/api/lease.js'
import { WIRE_ERROR } from '../../../lib/shell/jute/opcodes.js'
import { APACHE_ID, StandIn, TIMEOUT_MS } from './stand-in.js'

const KINDS = { 'Apache ZooKeeper': APACHE_ID, 'an older gateway': 7 }

interface Leased {
  readonly lease: Lease
  /** The least time that was left when the lease was renewed. */
  leastMs: number
  /** The least time between a sign of life and its confirmation, after the handshake. */
  youngestMs: number
}

function leased(servers: StandIn): Leased {
  const made = { lease: new Lease(TIMEOUT_MS), leastMs: Infinity, youngestMs: Infinity }
  servers.link('a', {
    onLease: (sent) => {
      if (made.lease.until > 0) {
        made.leastMs = Math.min(made.leastMs, made.lease.until - servers.mono())
        made.youngestMs = Math.min(made.youngestMs, servers.mono() - sent.mono)
      }
      made.lease.confirm(sent)
    },
  })
  return made
}

for (const [kind, sessionId] of Object.entries(KINDS)) {
  test(`at ${kind}, an idle client stays alive and allows for late reports`, async (t) => {
    const servers = Object.assign(new StandIn(), { sessionId })
    const client = leased(servers)
    await servers.advance(10 * TIMEOUT_MS)
    t.true(client.lease.until > servers.mono())
    t.true(client.leastMs > TIMEOUT_MS / 5)
    t.true(client.youngestMs > TIMEOUT_MS / 4)
    t.true(servers.zxid - 100 <= 32)
  })

  test(`at ${kind}, answers without a quorum renew no lease`, async (t) => {
    const servers = Object.assign(new StandIn(), { sessionId })
    const { lease } = leased(servers)
    await servers.advance(TIMEOUT_MS)
    servers.hasQuorum = false
    const { until } = lease
    await servers.advance(3 * TIMEOUT_MS)
    t.true(servers.greetings.length > 2)
    t.is(lease.until, until)
  })
}

test('at Apache ZooKeeper, 200 idle clients share a few txns', async (t) => {
  const servers = new StandIn()
  const clients: Leased[] = []
  while (clients.length < 200) {
    clients.push(leased(servers))
    await servers.advance(17)
  }
  await servers.advance(2 * TIMEOUT_MS)
  t.true(clients.every(({ lease, leastMs }) => leastMs > 0 && lease.until > servers.mono()))
  t.true(servers.zxid - 100 < 70, `${servers.zxid - 100} txns`)
})

test('a check that the ACL forbids renews the lease, but one of an expired session does not', async (t) => {
  for (const name of ['NO_AUTH', 'SESSION_EXPIRED'] as const) {
    const servers = Object.assign(new StandIn(), { checkErr: WIRE_ERROR[name] })
    const { lease } = leased(servers)
    await servers.advance(2 * TIMEOUT_MS)
    t.is(lease.until > servers.mono(), name === 'NO_AUTH')
  }
})
