// A client at a follower that is cut off from its leader. The follower still answers, but the
// client must know in time that it cannot be sure of its lock.
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { fileURLToPath } from 'node:url'
import { connect } from 'vivarium/client'
import { Lock } from 'vivarium/recipes'
import { Child, pause, rootPath } from '../../support.js'
import { QUORUM_COMMAND, zooKeeperMissing } from './apache-zookeeper.js'
import { startDivisible } from './divisible.js'

const TIMEOUT_MS = 6000
const NEXT_HOLDER = fileURLToPath(new URL('next-holder.js', import.meta.url))

async function cutOff(t: ExecutionContext, command: readonly string[]): Promise<void> {
  const servers = await startDivisible(t, command)
  const holder = await connect(servers.follower, { sessionTimeout: TIMEOUT_MS })
  t.teardown(() => holder.close({ timeout: 0 }))
  const handle = await new Lock(holder, '/lock').acquire()
  const next = Child.start(t, NEXT_HOLDER, [servers.leader])
  await next.said('waiting')
  // The lease of the handshake has ended by then, so only a renewal keeps the lock.
  await pause(TIMEOUT_MS)
  t.true(handle.held)
  servers.cutOff()
  let heldAt = process.hrtime.bigint()
  for (let now = heldAt; handle.held && !next.isEnded; now = process.hrtime.bigint()) {
    heldAt = now
    await pause(1)
  }
  await next.end()
  const marginMs = Number(BigInt(next.lines[1] ?? 0) - heldAt) / 1e6
  t.log(`the next process got the lock ${Math.round(marginMs)} ms after \`held\` was last true`)
  t.true(marginMs > 0)
  t.true(handle.lost.aborted)
}

test.serial('at a gateway, `held` is false before another process gets the lock', (t) =>
  cutOff(t, [process.execPath, rootPath('dist/module/cli.js'), 'serve', '--insecure']),
)

const withApache = zooKeeperMissing() === undefined ? test.serial : test.serial.skip
withApache('at Apache ZooKeeper, `held` is false in time too', (t) => cutOff(t, QUORUM_COMMAND))
