// A member, a gateway and a client each tell of their own certificate before it expires.
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { admin } from '../../../lib/admin/index.js'
import { connect } from '../../../lib/client/index.js'
import { serve } from '../../../lib/gateway/index.js'
import { join } from '../../../lib/index.js'
import { open } from '../../../lib/open/open.js'
import { Authority, HAS_OPENSSL } from '../../parts/tls/authority.js'
import { freePorts, temporaryDirectory, warningsLike } from '../../support.js'
import { where } from '../../systems.js'

const test = where(HAS_OPENSSL)

test('members, gateways and clients warn of their certificates, and export the expiry', async (t) => {
  const authority = new Authority()
  t.teardown(() => authority.remove())
  const now = Math.floor(Date.now() / 1000)
  const endOf = (days: number): number => now + days * 86_400
  const tlsOf = (name: string, days: number) => {
    const until = new Date(endOf(days) * 1000).toISOString().replaceAll(/[-:T]|\.000/g, '')
    const terms = { from: '20200101000000Z', until }
    return { ...authority.issue(name, 'IP:127.0.0.1', terms), ca: authority.ca }
  }
  const scrape = async (handler: ReturnType<typeof admin>, query = ''): Promise<number> => {
    const server = createServer(handler).listen(0, '127.0.0.1')
    await once(server, 'listening')
    const { port } = server.address() as AddressInfo
    const text = await (await fetch(`http://127.0.0.1:${port}/metrics${query}`)).text()
    handler.close()
    server.close().closeAllConnections()
    return Number(/^vivarium_tls_expiry_timestamp_seconds\S* (\d+)$/m.exec(text)?.[1])
  }
  const warnings = warningsLike(t, /expires at/)

  const listen = `tcp://127.0.0.1:${await freePorts(1)}`
  const member = { id: 1, listen, peers: { 1: listen }, tls: tlsOf('member', 20) }
  const zk = await join({ dir: temporaryDirectory(t), ...member })
  t.teardown(() => zk.close())
  t.is(await scrape(admin(zk)), endOf(20))
  t.is(await scrape(admin(zk), '?scope=directory'), endOf(20))

  const gateway = await serve(zk.replica, { port: 0, tls: tlsOf('gateway', 10) })
  t.teardown(() => gateway.close())
  t.is(await scrape(admin(zk)), endOf(10))

  const client = await connect(`127.0.0.1:${gateway.port}`, { tls: tlsOf('client', 5) })
  t.teardown(() => client.close())
  const shared = await open({ session: client })
  t.is(await scrape(admin(shared)), endOf(5))
  await shared.close()
  await client.close()
  await gateway.close()
  t.is(await scrape(admin(zk)), endOf(20))
  t.deepEqual(
    (await warnings()).map((text) => /CN=(\w+)/.exec(text)?.[1]),
    ['member', 'gateway', 'client'],
  )
})
