// A client at a follower that is cut off from its leader. The follower still answers, but the client must know in time
// that it cannot be sure of its lock.
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { fileURLToPath } from 'node:url'
import { connect } from '../../../lib/client/index.js'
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
  await holder.create('/lock', '', { ephemeral: true })
  await other.sync()
  const next = other.watch('/lock').next()
  // The lease of the handshake has ended by then, so only a renewal keeps the lock.
  await pause(TIMEOUT_MS)
  await eventually('the lease is renewed', () => holder.alive)
  servers.cutOff()
  t.like(await next, { value: { type: 'NodeDeleted' } })
  t.false(holder.alive)
}

const ours = (program: string): string[] => [process.execPath, program, 'serve']
const { builds, missing } = await releasedBuilds()

test.serial('at a gateway, `alive` is false before another client sees the ephemeral gone', (t) =>
  cutOff(t, ours(rootPath('dist/module/cli.js'))),
)

const withRelease = missing === undefined ? test.serial : test.serial.skip
withRelease('at a gateway of the last release, `alive` is false in time too', (t) =>
  cutOff(t, ours(fileURLToPath(`${builds.at(-1)?.library}cli/index.js`))),
)

const withApache = zooKeeperMissing() === undefined ? test.serial : test.serial.skip
withApache('at Apache ZooKeeper, `alive` is false in time too', (t) => cutOff(t, QUORUM_COMMAND))
