// One lock that Vivarium, Curator and kazoo share, at a gateway and at Apache ZooKeeper.
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { connect } from 'vivarium/client'
import { join } from 'vivarium'
import { serve } from 'vivarium/gateway'
import { pause, temporaryDirectory } from '../../support.js'
import { startZooKeeper } from './apache-zookeeper.js'
import { curator, kazoo, othersMissing, ours } from './contenders.js'
import type { Contender, Kind } from './contenders.js'
import { IS_THOROUGH } from '../../thorough.js'

const ROUNDS = IS_THOROUGH ? 12 : 6
const SHARED: readonly (readonly Kind[])[] = [['lock'], ['lead'], ['write', 'write', 'read']]

/**
 * A holder counts from its report until the order to release. That time is a part of the true one.
 */
async function overlapsOf(
  contenders: Readonly<Record<string, Contender>>,
  kinds: readonly Kind[],
  path: string,
): Promise<string[]> {
  const holders = new Map<string, Kind>()
  const overlaps: string[] = []
  const contend = async ([name, acquire]: [string, Contender], index: number): Promise<void> => {
    for (let round = 0; round < ROUNDS; round++) {
      const kind = kinds[(round + index) % kinds.length] ?? 'lock'
      const release = await acquire(kind, path)
      for (const [other, its] of holders)
        if (kind !== 'read' || its !== 'read') overlaps.push(`${name} and ${other}`)
      holders.set(name, kind)
      await pause(10)
      holders.delete(name)
      await release()
    }
  }
  await Promise.all(Object.entries(contenders).map(contend))
  return overlaps
}

async function share(
  t: ExecutionContext,
  server: string,
  more: Record<string, Contender>,
): Promise<void> {
  const zk = await connect(server, { sessionTimeout: 60_000 })
  t.teardown(() => zk.close({ timeout: 0 }))
  const own = { client: ours(zk), ...more }
  const [java, python] = [curator(t, server), kazoo(t, server)]
  // All programs run before the first round, so that their rounds overlap.
  for (const acquire of [java, python]) await (await acquire('lock', '/start'))()
  // Curator does not count the znodes of kazoo under their usual names.
  const renamed: Contender = (kind, path) => python(kind, path, 'renamed')
  for (const kinds of SHARED) {
    const path = await zk.create(`/${kinds[0]}`)
    t.deepEqual(await overlapsOf({ ...own, java }, kinds, path), [], `${path} with Curator`)
    t.deepEqual(await overlapsOf({ ...own, python }, kinds, path), [], `${path} with kazoo`)
    t.deepEqual(await overlapsOf({ ...own, java, renamed }, kinds, path), [], `${path} with both`)
  }
  // Without `extra_lock_patterns`, kazoo gets a lock that we hold.
  const releases = [await own.client('lock', '/lock'), await python('lock', '/lock', 'unaware')]
  t.is((await zk.getChildren('/lock')).children.length, 2)
  for (const release of releases) await release()
}

const run = othersMissing() === undefined ? test.serial : test.serial.skip

run(
  'at a gateway, a replica, a client, Curator and kazoo never hold a lock together',
  async (t) => {
    const zk = await join({ dir: temporaryDirectory(t), size: 1 })
    t.teardown(() => zk.close())
    const gateway = await serve(zk.replica, {
      host: '127.0.0.1',
      port: 0,
      maxSessionTimeout: 60_000,
    })
    t.teardown(() => gateway.close())
    await share(t, `127.0.0.1:${gateway.port}`, { replica: ours(zk) })
  },
)

run('at Apache ZooKeeper, a client, Curator and kazoo never hold a lock together', async (t) => {
  const server = await startZooKeeper()
  t.teardown(() => server.stop())
  await share(t, `127.0.0.1:${server.port}`, {})
})
