/** An epoch that the only voter has kept over a restart is an ordinary one for 0.4.0. */
import { EPOCH_MAX, EPOCHS_LOW } from '../../../lib/core/protocol/zxid.js'
import type * as Library from '../../../lib/index.js'
import { temporaryDirectory } from '../../support.js'
import { ageDatabase } from '../disk/aged-database.js'
import { TODAY } from './builds.js'
import type { Build } from './builds.js'
import { V0_4_0, test } from './test.js'

const LATE = EPOCH_MAX - EPOCHS_LOW + 1

test('0.4.0 observes a voter that keeps its epoch, and takes over its directory', async (t) => {
  const base = temporaryDirectory(t)
  const start = async (build: Build, id: number): Promise<Library.Session> => {
    const { join } = (await import(`${build.library}index.js`)) as typeof Library
    const place = { dir: `${base}/${id}`, id, listen: `unix:${base}/${id}.sock` }
    const peers = { 1: `unix:${base}/1.sock` }
    const zk = await join({ ...place, peers, observer: id !== 1, sessionTimeout: 60_000 })
    t.teardown(() => zk.close({ timeout: 0 }))
    return zk
  }
  let voter = await start(V0_4_0, 1)
  const observer = await start(V0_4_0, 2)
  const epochs = []
  for (const [round, build] of [TODAY, TODAY, TODAY, V0_4_0, TODAY].entries()) {
    await voter.close()
    if (round === 0) ageDatabase(`${base}/1`, 1, { starts: 10_000 })
    if (round === 1) ageDatabase(`${base}/1`, 1, { epoch: LATE })
    voter = await start(build, 1)
    await observer.create(`/${round}`)
    await voter.sync()
    t.truthy(voter.existsSync(`/${round}`))
    epochs.push(voter.replica.status().epoch)
  }
  // Many starts alone do not make a listed voter keep its epoch.
  t.deepEqual([epochs[0], epochs[2], epochs[4]], [2, LATE, epochs[3]])
  t.like(observer.replica.metrics(), { reloads: 0, snapshotsReceived: 0 })
})
