// The lease at Apache ZooKeeper, which does not tell its age.
import test from 'ava'
import { Lease } from '../../../lib/app/api/lease.js'
import type { Client } from '../../../lib/client/index.js'
import { connectIn } from '../../../lib/client/session/connect.js'
import { OPEN_ACL } from '../../../lib/core/protocol/acl.js'
import { CREATE_FLAGS, WIRE_ERROR } from '../../../lib/shell/jute/opcodes.js'
import { linkOf } from '../client/simulated.js'
import { APACHE_ID, StandIn, TIMEOUT_MS } from './stand-in.js'

const KINDS = {
  'Apache ZooKeeper': { sessionId: APACHE_ID },
  'Apache ZooKeeper with small session ids': { sessionId: 7 },
}

interface Leased {
  readonly lease: Lease
  /** The least time that was left when the lease was renewed. */
  leastMs: number
  /** The least time between a heartbeat and its confirmation, after the handshake. */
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

for (const [kind, settings] of Object.entries(KINDS)) {
  test(`at ${kind}, an idle client stays alive and allows for late reports`, async (t) => {
    const servers = Object.assign(new StandIn(), settings)
    const client = leased(servers)
    await servers.advance(10 * TIMEOUT_MS)
    t.true(client.lease.until > servers.mono())
    t.true(client.leastMs > TIMEOUT_MS / 5)
    t.true(client.youngestMs > TIMEOUT_MS / 4)
    t.true(servers.zxid - 100 <= 32)
  })

  test(`at ${kind}, answers without a quorum renew no lease`, async (t) => {
    const servers = Object.assign(new StandIn(), settings)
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

/** A client with one ephemeral, at a server that commits a txn of others every 50 ms. */
async function owner(servers: StandIn): Promise<{ lease: Lease; othersTxns: () => number }> {
  const lease = new Lease(TIMEOUT_MS)
  const link = servers.link('a', { onLease: (sent) => lease.confirm(sent) })
  let count = 0
  const commit = (): void => {
    count += 1
    servers.zxid += 1
    servers.setTimer(50, commit)
  }
  commit()
  await servers.advance(100)
  const flags = CREATE_FLAGS.ephemeral
  link.send({ kind: 'create', path: '/a', data: undefined, acl: OPEN_ACL, flags }, () => undefined)
  await servers.advance(2 * TIMEOUT_MS)
  return { lease, othersTxns: () => count }
}

test('old txns that a deposed leader still commits do not renew the lease of an owner', async (t) => {
  const servers = new StandIn()
  const { lease } = await owner(servers)
  t.true(lease.until > servers.mono())
  servers.hasQuorum = false
  const { until } = lease
  await servers.advance(TIMEOUT_MS)
  t.is(lease.until, until)
})

test('a client writes no more txns for its lease when its last ephemeral is gone', async (t) => {
  const servers = new StandIn()
  const { lease, othersTxns } = await owner(servers)
  servers.ephemerals = []
  await servers.advance(TIMEOUT_MS)
  const own = servers.zxid - othersTxns()
  await servers.advance(3 * TIMEOUT_MS)
  t.is(servers.zxid - othersTxns(), own)
  t.true(lease.until > servers.mono())
})

test('a client writes no txns for the znode that shows its worker', async (t) => {
  const servers = new StandIn()
  const client = await moved(servers, () => TIMEOUT_MS)
  await servers.advance(TIMEOUT_MS)
  const [path, flags] = ['/zookeeper/workers/%2Fqueues%2Fmails/7-1', CREATE_FLAGS.ephemeral]
  linkOf(client).send({ kind: 'create', path, data: undefined, acl: OPEN_ACL, flags }, () => {})
  await servers.advance(TIMEOUT_MS)
  const before = servers.zxid
  const othersTxns = (3 * TIMEOUT_MS) / 50
  for (let count = 0; count < othersTxns; count++) {
    servers.zxid += 1
    await servers.advance(50)
  }
  t.is(servers.zxid - before, othersTxns)
  t.true(client.alive)
})

test('a check that the ACL forbids renews the lease, but one of an expired session does not', async (t) => {
  for (const name of ['NO_AUTH', 'SESSION_EXPIRED'] as const) {
    const servers = Object.assign(new StandIn(), { checkErr: WIRE_ERROR[name] })
    const { lease } = leased(servers)
    await servers.advance(2 * TIMEOUT_MS)
    t.is(lease.until > servers.mono(), name === 'NO_AUTH')
  }
})

/** Moves a client from a server that has granted `TIMEOUT_MS` to one with other limits. */
async function moved(servers: StandIn, grant: StandIn['grant']): Promise<Client> {
  servers.grant = () => TIMEOUT_MS
  const surroundings = { clock: servers, network: servers, random: { next: () => 0 } }
  const connecting = connectIn(surroundings, 'a', { sessionTimeout: 3 * TIMEOUT_MS })
  await servers.advance(100)
  const client = await connecting
  servers.grant = grant
  linkOf(client).move()
  return client
}

const GRANTS: Readonly<Record<string, StandIn['grant']>> = {
  'allows a longer timeout': (askedMs) => askedMs,
  'demands a longer timeout': () => 3 * TIMEOUT_MS,
  'demands a shorter timeout': () => TIMEOUT_MS / 2,
}

for (const [name, grant] of Object.entries(GRANTS)) {
  test(`the lease does not lapse after a move to a server that ${name}`, async (t) => {
    const servers = new StandIn()
    const client = await moved(servers, grant)
    let lapses = 0
    client.on('lapse', () => (lapses += 1))
    await servers.advance(10 * TIMEOUT_MS)
    t.is(lapses, 0)
    t.true(client.alive)
  })
}

test('a shorter timeout shortens the lease before any renewal', async (t) => {
  const servers = new StandIn()
  const client = await moved(servers, () => TIMEOUT_MS / 2)
  servers.hasQuorum = false
  await servers.advance(TIMEOUT_MS / 2)
  t.false(client.alive)
})
