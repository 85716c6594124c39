/** Declares tests in which one build opens the directories of another with all data. */
import { existsSync, statSync, truncateSync } from 'node:fs'
import { join as joinPath } from 'node:path'
import type * as Inspection from '../../../lib/app/tools/inspect.js'
import type { Build } from './builds.js'
import { Ensemble } from './ensemble.js'
import { V0_1_0, V0_1_0_EARLY, test } from './test.js'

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

/** The writer then also reads what the reader has left. */
export function testOneReplica(writer: Build, reader: Build): void {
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

export function testDamagedReplica(writer: Build, reader: Build): void {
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
