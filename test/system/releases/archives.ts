/** Declares tests in which today's code and a release share an archive, in both directions. */
import { cpSync, lstatSync, readdirSync } from 'node:fs'
import { join as pathOf } from 'node:path'
import { Listing } from '../../../lib/app/archive/listing.js'
import { join } from '../../../lib/app/join/join.js'
import type { Session } from '../../../lib/app/session/session.js'
import { eventually, temporaryDirectory, warningsLike } from '../../support.js'
import { Service } from '../discover/service.js'
import type { Build } from './builds.js'
import { test } from './test.js'

async function releasedJoin(build: Build): Promise<typeof join> {
  return ((await import(`${build.library}index.js`)) as { join: typeof join }).join
}

export function testRestores(build: Build): void {
  test(`${build.name} and today's code restore from each other, and replace each other in one ensemble`, async (t) => {
    const [archive, old] = [temporaryDirectory(t), await releasedJoin(build)]
    const warnings = warningsLike(t, /^(?!.*waits for).*archive/)
    const paths: string[] = []
    // The first instance of a service restores, and the second one replaces it.
    for (const releases of [[old, join], [old], [join, old]]) {
      const service = new Service(t)
      let former: Session | undefined
      for (const release of releases) {
        service.joinBy = release
        const zk = await service.start(`${paths.length}`, { archive, founders: 1 })
        await former?.drain()
        former = zk
        t.true(paths.every((path) => zk.existsSync(path) !== null))
        paths.push(`/${paths.length}`)
        await zk.create(paths.at(-1)!)
        await eventually(
          'the leader has a heartbeat',
          () => readdirSync(archive).some((name) => name.endsWith('.alive')),
          60_000,
        )
      }
      await former?.drain()
    }
    t.deepEqual(await warnings(), [])
  })
}

export function testDiskSnapshot(build: Build): void {
  test(`a snapshot is noticed in an archive of ${build.name}, which then prunes no kept copy`, async (t) => {
    const [archive, root, old] = [
      temporaryDirectory(t),
      temporaryDirectory(t),
      await releasedJoin(build),
    ]
    const [dir, snapshot] = [pathOf(root, 'data'), pathOf(root, 'snapshot')]
    const run = async (release: typeof join, place: string): Promise<void> => {
      await using zk = await release({ dir: place, archive })
      await zk.create('/n-', '', { sequential: true })
    }
    const warnings = warningsLike(t, /archive/)
    for (const release of [old, join, old]) await run(release, dir)
    cpSync(dir, snapshot, { recursive: true, filter: (file) => !lstatSync(file).isSocket() })
    await run(old, dir)
    const { name } = new Listing(readdirSync(archive)).newestBackup!
    for (const release of [join, old, old, old, old, old, old, join]) await run(release, snapshot)
    const kept = [name.replace('.backup', '.kept.backup')]
    t.like(new Listing(readdirSync(archive)), { kept, generation: 2, hasEndedInOrder: true })
    t.deepEqual(
      (await warnings()).map((text) => text.includes('older copy')),
      [true],
    )
  })
}
