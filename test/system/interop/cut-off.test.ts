// A client at a follower that is cut off from its leader. The follower still answers, but the client must know in time
// that it cannot be sure of its lock.
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { fileURLToPath } from 'node:url'
import { connect } from '../../../lib/client/index.js'
import { Lock } from '../../../lib/recipes/index.js'
import { eventually, pause, rootPath } from '../../support.js'
import { releasedBuilds } from '../releases/builds.js'
import { QUORUM_COMMAND, zooKeeperMissing } from './apache-zookeeper.js'
import { startDivisible } from './divisible.js'

const TIMEOUT_MS = 6000

async function cutOff(t: ExecutionContext, command: readonly string[]): Promise<void> {
  const servers = await startDivisible(t, command)
  const holder = await connect(servers.follower, { sessionTimeout: TIMEOUT_MS })
  const other = await connect(servers.leader, { sessionTimeout: 10 * TIMEOUT_MS })
  t.teardown(() => Promise.all([holder, other].map((zk) => zk.close({ timeout: 0 }))).then())
  t.true(holder.alive)
  const handle = await new Lock(holder, '/lock').acquire()
  const next = new Lock(other, '/lock').acquire()
  // The lease of the handshake has ended by then, so only a renewal keeps the lock.
  await pause(TIMEOUT_MS)
  await eventually('the lease is renewed', () => holder.alive)
  t.true(handle.held)
  servers.cutOff()
  const successor = await next
  t.false(handle.held)
  t.false(holder.alive)
  t.true(successor.token > handle.token)
}

const ours = (program: string): string[] => [process.execPath, program, 'serve']
const { builds, missing } = await releasedBuilds()

test.serial('at a gateway, `held` is false before another client gets the lock', (t) =>
  cutOff(t, ours(rootPath('dist/module/cli.js'))),
)

const withRelease = missing === undefined ? test.serial : test.serial.skip
withRelease('at a gateway of the last release, `held` is false in time too', (t) =>
  cutOff(t, ours(fileURLToPath(`${builds.at(-1)?.library}cli/index.js`))),
)

const withApache = zooKeeperMissing() === undefined ? test.serial : test.serial.skip
withApache('at Apache ZooKeeper, `held` is false in time too', (t) => cutOff(t, QUORUM_COMMAND))
