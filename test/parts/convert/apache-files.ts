// Declares a test that converts and restores the files of Debian's Apache ZooKeeper.
import { cpSync, rmSync } from 'node:fs'
import { basename, join } from 'node:path'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import type { ZooKeeperClient } from '../jute/one-connection.js'
import { convert } from '../../../lib/app/convert/convert.js'
import { serve } from '../../../lib/gateway/index.js'
import { OPEN_ACL } from '../../../lib/core/protocol/acl.js'
import { checkBackup, restore } from '../../../lib/app/tools/backup.js'
import { joinWith } from '../../../lib/app/join/join.js'
import {
  SUPER_DIGEST,
  startZooKeeper,
  zooKeeperMissing,
} from '../../system/interop/apache-zookeeper.js'
import { temporaryDirectory } from '../../support.js'
import { connectAsSuperuser, fill, nextSequential, readTree } from './workload.js'

const missing = zooKeeperMissing()
const run = missing === undefined ? test.serial : test.serial.skip
const reason = missing === undefined ? '' : `: skipped, ${missing}`

/** @param lines Further lines of the server's configuration. */
export function testConversion(name: string, znodes: number, lines: readonly string[]): void {
  run(
    `${znodes} znodes of ZooKeeper with ${name} keep data, ACLs, stats and counters${reason}`,
    async (t) => {
      t.timeout(600_000)
      const server = await startZooKeeper(lines)
      t.teardown(() => server.stop())
      await fill(server.port, znodes, znodes)
      const old = await connectAsSuperuser(server.port)
      t.teardown(() => old.drop())
      await setQuota(old)
      const before = await readTree(old)
      const copy = temporaryDirectory(t)
      cpSync(server.dataDir, copy, { recursive: true })

      const file = join(copy, 'backup')
      const made = convert({ dir: copy }, file, (note) => t.log(note))
      t.like(made, { znodes: before.size, zooKeeperDigest: 'equal', zxid: old.session.lastZxid })
      t.true(made.znodes > znodes)
      const fresh = await restored(t, file)
      const after = await readTree(fresh)
      t.is(after.size, before.size)
      for (const [path, znode] of before) t.deepEqual(after.get(path), znode, path)
      const parents = [...before.keys()].filter((path) => !path.startsWith('/zookeeper'))
      t.deepEqual(await nextSequential(fresh, parents), await nextSequential(old, parents))
      t.true(fresh.session.lastZxid > old.session.lastZxid)
      await checkOlderSnapshots(t, copy, file)
    },
  )
}

/** Sets a quota as ZooKeeper's shell does, and changes its usage. */
async function setQuota(client: ZooKeeperClient): Promise<void> {
  const quota = '/zookeeper/quota/limited'
  const znodes = [
    ['/limited', 'x'],
    [quota, ''],
    [`${quota}/zookeeper_limits`, 'count=5,bytes=-1'],
    [`${quota}/zookeeper_stats`, 'count=0,bytes=0'],
    ['/limited/child', 'more than ten bytes'],
  ] as const
  for (const [path, text] of znodes) {
    await client.request({ kind: 'create', path, data: Buffer.from(text), acl: OPEN_ACL, flags: 0 })
  }
}

async function restored(t: ExecutionContext, file: string): Promise<ZooKeeperClient> {
  const dir = temporaryDirectory(t)
  await restore(file, dir, { afterToken: 'none' })
  const zk = await joinWith({ dir }, { bounds: { containerIntervalMs: 86_400_000 } })
  t.teardown(() => zk.close({ timeout: 0 }))
  const gateway = await serve(zk.replica, { port: 0, superDigest: SUPER_DIGEST })
  t.teardown(() => gateway.close())
  const client = await connectAsSuperuser(gateway.port)
  t.teardown(() => client.drop())
  return client
}

/**
 * ZooKeeper wrote its snapshots during the writes. With the logs each of them must give the same
 * state.
 */
async function checkOlderSnapshots(t: ExecutionContext, dir: string, file: string): Promise<void> {
  const { digest } = await checkBackup(file)
  let used = 0
  for (let isFirst = false; !isFirst; used++) {
    const { snapshot } = convert({ dir }, file, (note) => t.log(note))
    t.is((await checkBackup(file)).digest, digest, snapshot)
    rmSync(snapshot)
    isFirst = basename(snapshot).split('.')[1] === '0'
  }
  t.true(used > 1)
}
