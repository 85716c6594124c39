/**
 * Each build opens the directories of the other with all data: an upgrade of all processes at once,
 * and a downgrade.
 */
import { existsSync, statSync, truncateSync } from 'node:fs'
import { join as joinPath } from 'node:path'
import { markIncomplete } from '../../../lib/shell/directory/ensemble-file.js'
import type * as Inspection from '../../../lib/app/tools/inspect.js'
import { join } from '../../../lib/index.js'
import type * as Vivarium from '../../../lib/index.js'
import { temporaryDirectory } from '../../support.js'
import { IS_THOROUGH } from '../../thorough.js'
import { TODAY } from './builds.js'
import type { Build } from './builds.js'
import { Ensemble } from './ensemble.js'
import { LAST, RELEASED, V0_1_0, V0_1_0_EARLY, test } from './test.js'

/** Everything in the files of a replica that does not run, as a build reads it. */
async function stateIn(dir: string, id: number, build: Build): Promise<unknown> {
  const file = [V0_1_0_EARLY, V0_1_0].includes(build) ? 'host/inspect.js' : 'app/tools/inspect.js'
  const { recoverState } = (await import(`${build.library}${file}`)) as typeof Inspection
  const { digest, lastZxid, znodes } = (await recoverState(dir, id)).tree
  // AVA needs seconds to compare a large Buffer.
  const shown = Array.from(znodes, ([path, { stat, data, acl }]) => ({
    path,
    stat,
    data: data && Buffer.from(data).toString('latin1'),
    acl,
  }))
  return { digest, lastZxid, znodes: shown }
}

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

const UPGRADES = RELEASED.map((release) => ({ writer: release, reader: TODAY }))
const PAIRS = [...UPGRADES, ...RELEASED.map((release) => ({ writer: TODAY, reader: release }))]

// Each of these tests also lets the writer read what the reader has left.
for (const { writer, reader } of IS_THOROUGH ? PAIRS : UPGRADES) {
  const title = `build ${reader.name} opens what build ${writer.name} left`

  test(`${title}: one replica with a snapshot and a trimmed log, killed`, async (t) => {
    const ensemble = await Ensemble.create(t, { form: 'shared', voters: 1 })
    const dir = ensemble.directoryOf(1)
    ensemble.start(1, writer, true)
    await ensemble.written()
    await ensemble.end('kill')
    t.deepEqual(await stateIn(dir, 1, reader), await stateIn(dir, 1, writer))
    ensemble.start(1, reader)
    await ensemble.written()
    t.deepEqual((await ensemble.tally()).failures, [])
    // The writer can also read the files after the reader has closed them.
    await ensemble.end('leave')
    t.deepEqual(await stateIn(dir, 1, reader), await stateIn(dir, 1, writer))
  })
}

for (const { writer, reader } of PAIRS) {
  if (!IS_THOROUGH && writer !== LAST) continue
  const title = `build ${reader.name} opens what build ${writer.name} left`

  test(`${title}: three replicas in a long path, killed, one of them damaged and put aside`, async (t) => {
    // With a path this long, the sockets are in another directory.
    const folder = 'a-long-path'.repeat(10)
    const ensemble = await Ensemble.create(t, { form: 'shared', voters: 3, folder })
    for (const place of ensemble.places) ensemble.start(place, writer)
    await ensemble.written()
    // Closed in good order: the database that will replace its own cannot prove that this process
    // is gone, and its ephemeral would stay until the session's timeout.
    const first =
      ensemble.places.find((place) => ensemble.member(place).report?.status.id === 1) ?? 0
    await ensemble.member(first).end('leave')
    await ensemble.end('kill')
    const dir = ensemble.directoryOf(1)
    for (const id of [1, 2, 3]) {
      t.deepEqual(await stateIn(dir, id, reader), await stateIn(dir, id, writer))
    }
    const database = joinPath(dir, '1.db')
    truncateSync(database, statSync(database).size / 2)
    ensemble.start(1, writer)
    await ensemble.until('it is put aside', () => existsSync(`${database}.damaged`))
    await ensemble.end('kill')

    for (const place of ensemble.places) ensemble.start(place, reader)
    await ensemble.written()
    t.deepEqual((await ensemble.tally()).failures, [])
  })
}
