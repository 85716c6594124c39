/** The log of a burst of writes does not stay in memory. */
import test from 'ava'
import { LOG_BYTES_RETAINED } from '../../../lib/core/base/limits.js'
import { Cluster } from './cluster.js'

const DATA = new Uint8Array(256 * 1024)

test('a replica trims its log when a burst is over, and not during it', (t) => {
  const cluster = new Cluster(1)
  cluster.start(1)
  cluster.run(1000)
  const session = cluster.openSession(1, 1, 60_000)
  const flags = { ephemeral: false, sequential: false }
  cluster.write(1, session, 1, { kind: 'create', path: '/a', data: undefined, ...flags })
  const logBytes = (): number => cluster.node(1).replica?.loaded?.history.logBytes ?? 0
  for (let cxid = 2; cxid < 50; cxid++) {
    cluster.write(1, session, cxid, { kind: 'setData', path: '/a', data: DATA, version: -1 })
    cluster.run(200)
  }
  t.true(logBytes() > 48 * DATA.length)
  cluster.run(5000)
  t.true(logBytes() >= LOG_BYTES_RETAINED && logBytes() < LOG_BYTES_RETAINED + 2 * DATA.length)
})
