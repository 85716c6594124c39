/** Upgrades of all processes at once, and directories that a release must refuse. */
import { markIncomplete } from '../../../lib/shell/directory/ensemble-file.js'
import { join } from '../../../lib/index.js'
import type * as Vivarium from '../../../lib/index.js'
import { temporaryDirectory } from '../../support.js'
import { TODAY } from './builds.js'
import { testDamagedReplica, testOneReplica } from './directories.js'
import { LAST, RELEASED, V0_1_0_EARLY, test } from './test.js'

test('no release starts a replica in a directory whose restore was interrupted', async (t) => {
  const dir = temporaryDirectory(t)
  markIncomplete(dir, [1])
  for (const release of RELEASED) {
    const { join: joinAsBefore } = (await import(`${release.library}index.js`)) as typeof Vivarium
    const code = release === V0_1_0_EARLY ? 'NEWER_FORMAT' : 'DAMAGED'
    await t.throwsAsync(joinAsBefore({ dir }), { code })
  }
})

test('the first release starts no replica in a directory whose size was changed, and leaves it as it is', async (t) => {
  const dir = temporaryDirectory(t)
  const zk = await join({ dir })
  await zk.create('/kept', 'kept')
  await zk.replica.reconfigure({ size: 2 })
  await zk.replica.reconfigure({ size: 1 })
  await zk.close()
  const { join: joinAsBefore } = (await import(
    `${V0_1_0_EARLY.library}index.js`
  )) as typeof Vivarium
  await t.throwsAsync(joinAsBefore({ dir }), { code: 'NEWER_FORMAT' })
  const again = await join({ dir })
  t.teardown(() => again.close())
  t.is(again.getDataSync('/kept', { encoding: 'utf8' }).data, 'kept')
})

for (const release of RELEASED) testOneReplica(release, TODAY)
testDamagedReplica(LAST, TODAY)
