/**
 * A sync stays right beside released builds. Those before 0.3.0 answer it by a txn and publish no
 * zxid.
 */
import type * as Library from '../../../lib/index.js'
import { ZxidReader } from '../../../lib/shell/directory/published-zxid.js'
import { canPublish } from '../../parts/directory/publishing.js'
import { eventually, temporaryDirectory } from '../../support.js'
import { Remote } from '../remote.js'
import { TODAY } from './builds.js'
import type { Build } from './builds.js'
import { BEFORE_0_3_0, LAST, V0_2_0, test } from './test.js'

async function start(build: Build, dir: string): Promise<Library.Session> {
  const { join } = (await import(`${build.library}index.js`)) as typeof Library
  return join({ dir, size: 1, sessionTimeout: 60_000 })
}

for (const [leading, other] of [
  [V0_2_0, TODAY],
  [TODAY, V0_2_0],
  [LAST, TODAY],
  [TODAY, LAST],
] as const) {
  const release = leading === TODAY ? other : leading
  const isTxn = release === V0_2_0
  test(`a sync of ${other.name} is fresh${isTxn ? ', and a txn,' : ''} while ${leading.name} leads`, async (t) => {
    const dir = temporaryDirectory(t)
    // One process cannot hold two versions.
    const first = leading === TODAY ? await Remote.join(t, { dir }) : undefined
    await using released = await start(release, dir)
    const today = first ?? (await Remote.join(t, { dir }))
    const ofToday = {
      create: (path: string) => today.call('create', path, ''),
      sync: () => today.call('sync'),
      status: () => today.call('status'),
    }
    const ofReleased = {
      create: (path: string) => released.create(path),
      sync: () => released.sync(),
      status: async () => released.replica.status(),
    }
    const [leader, reader] = leading === TODAY ? [ofToday, ofReleased] : [ofReleased, ofToday]
    for (let n = 0; n < 50; n++) {
      await leader.create(`/${n}`)
      const written = (await leader.status()).lastZxid
      await reader.sync()
      t.true((await reader.status()).lastZxid >= written + (isTxn ? 1 : 0))
    }
  })
}

for (const build of canPublish ? BEFORE_0_3_0 : []) {
  test(`the zxid of a killed voter no longer counts when ${build.name} has its slot`, async (t) => {
    const dir = temporaryDirectory(t)
    const voter = await Remote.join(t, { dir })
    const reader = new ZxidReader(dir)
    t.teardown(() => reader.close())
    await eventually('the zxid is read', () => reader.readPublished(1) !== undefined)
    await voter.kill()
    const zk = await start(build, dir)
    t.teardown(() => zk.close())
    t.is(zk.replica.status().id, 1)
    t.is(reader.readPublished(1), undefined)
  })
}
