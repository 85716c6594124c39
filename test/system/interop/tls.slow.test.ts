/** ZooKeeper's own Java client at a gateway with TLS, set up as its manual says. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { served } from '../../parts/gateway/support.js'
import { Authority, HAS_OPENSSL } from '../../parts/tls/authority.js'
import { zkCliPath } from './apache-zookeeper.js'
import { runZkCli } from './zk-cli.js'

const CLASSES = ['zookeeper', 'netty-all', 'netty-codec', 'netty-resolver', 'slf4j-nop'].map(
  (name) => `/usr/share/java/${name}.jar`,
)

const run = HAS_OPENSSL && zkCliPath() !== undefined ? test : test.skip

run('zkCli.sh works with zookeeper.client.secure=true and a certificate', async (t) => {
  const authority = new Authority()
  t.teardown(() => authority.remove())
  const tls = { ...authority.issue('server', 'DNS:localhost,IP:127.0.0.1'), ca: authority.ca }
  const { port, gateway } = await served(t, { tls })
  const client = authority.issue('client', 'DNS:client')
  const store = join(authority.dir, 'store.pem')
  writeFileSync(store, authority.text(client.key) + authority.text(client.cert))
  const flags = [
    // Debian's package does not name all parts of Netty that TLS needs.
    `-cp ${CLASSES.join(':')}`,
    '-Dzookeeper.client.secure=true',
    '-Dzookeeper.clientCnxnSocket=org.apache.zookeeper.ClientCnxnSocketNetty',
    `-Dzookeeper.ssl.keyStore.location=${store}`,
    `-Dzookeeper.ssl.trustStore.location=${authority.ca}`,
  ]
  const { lines } = await runZkCli(
    `127.0.0.1:${port}`,
    ['create /secure yes', 'get /secure'],
    flags.join(' '),
  )
  t.deepEqual(
    [lines.includes('Created /secure'), lines.includes('yes')],
    [true, true],
    lines.join('\n'),
  )
  t.deepEqual(gateway.refusals(), {})
})
