/** Today's recipes share their znodes with those of the last release, and work at the gateways of every release. */
import type { ExecutionContext } from 'ava'
import type * as Gateway from '../../../lib/gateway/index.js'
import { connect } from '../../../lib/client/index.js'
import type * as Library from '../../../lib/index.js'
import * as recipes from '../../../lib/recipes/index.js'
import { temporaryDirectory } from '../../support.js'
import { TODAY } from './builds.js'
import type { Build } from './builds.js'
import { LAST, RELEASED, test } from './test.js'

async function start(
  t: ExecutionContext,
  build: Build,
  base: string,
  id: number,
): Promise<Library.Session> {
  const { join } = (await import(`${build.library}index.js`)) as typeof Library
  const peers = { 1: `unix:${base}/1.sock` }
  const place = { dir: `${base}/${id}`, id, listen: `unix:${base}/${id}.sock`, peers }
  const zk = await join({ ...place, observer: id !== 1, sessionTimeout: 60_000 })
  t.teardown(() => zk.close({ timeout: 0 }))
  return zk
}

for (const leader of [LAST, TODAY]) {
  test(`both builds count together while ${leader.name} leads`, async (t) => {
    const base = temporaryDirectory(t)
    const builds = [leader, leader === LAST ? TODAY : LAST]
    const users = []
    for (const [index, build] of builds.entries()) {
      const kinds = (await import(`${build.library}recipes/index.js`)) as typeof recipes
      users.push({ zk: await start(t, build, base, index + 1), ...kinds })
    }
    const taken: string[] = []
    await Promise.all(
      users.map(async ({ zk, Config, Counter, Queue, Store }, user) => {
        const config = new Config(zk, '/config', { validate: Number, initial: 0 })
        for (let n = 0; n < 10; n++) {
          await new Counter(zk, '/count').add(1)
          await new Store(zk, '/store').update('n', (sum) => Number(sum ?? 0) + 1)
          await config.update((sum) => sum + 1)
          await new Queue(zk, '/jobs').put(`${user}.${n}`)
          taken.push(String(await new Queue(zk, '/jobs').take()))
        }
      }),
    )
    t.is(new Set(taken).size, 20)
    const versions = new Set<unknown>()
    for (const { zk, Config, Counter, Store } of users) {
      const entry = (await new Store(zk, '/store').ready()).entry('n')
      const config = await new Config(zk, '/config', { validate: Number }).ready()
      t.deepEqual([await new Counter(zk, '/count').ready(), entry?.value, config], [20, 20, 20])
      versions.add(entry?.version)
    }
    t.is(versions.size, 1)
  })
}

for (const build of RELEASED) {
  test(`a client recognizes the gateway of ${build.name}, and its recipes work there`, async (t) => {
    const zk = await start(t, build, temporaryDirectory(t), 1)
    const { serve } = (await import(`${build.library}gateway/index.js`)) as typeof Gateway
    const gateway = await serve(zk.replica, { port: 0 })
    t.teardown(() => gateway.close())
    const client = await connect(`127.0.0.1:${gateway.port}`)
    t.teardown(() => client.close())
    t.false(client.origin.isZooKeeper())
    const counter = new recipes.Counter(client, '/count')
    t.deepEqual([await counter.add(1), await counter.add(1)], [1, 2])
  })
}
