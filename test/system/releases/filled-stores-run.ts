/**
 * Opens the stores that the last release has filled until a refusal or a full heap. The exit code
 * is 1 if the release reads a store, and today's code cannot read all of it or write to it.
 *
 *   npm run long -- filled-stores [--heap-mib 64,256]
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import '../../guard.js'
import { expectProgress } from '../../progress.js'
import { releasedBuilds } from './builds.js'
import { fillAndOpen } from './filled-stores.js'

const DAY_MS = 86_400_000
const SHAPES = {
  numbers: { valueBytes: 0 },
  counts: { valueBytes: 0, ttl: DAY_MS, evict: true },
  logins: { valueBytes: 1000, ttl: DAY_MS },
  pages: { valueBytes: 50_000, evict: true },
}

const { values } = parseArgs({
  options: { 'heap-mib': { type: 'string', default: '64,256' } },
})
const { builds, missing } = await releasedBuilds()
if (missing !== undefined) throw new Error(missing)

let [stores, readable] = [0, 0]
for (const heapMib of values['heap-mib'].split(',').map(Number)) {
  for (const release of builds) {
    for (const [name, shape] of Object.entries(SHAPES)) {
      const dir = mkdtempSync(join(tmpdir(), 'vivarium-filled-'))
      const outcome = await fillAndOpen(release, dir, heapMib, shape)
      rmSync(dir, { recursive: true, force: true })
      const { stored, keys, keysAfter = 0 } = outcome
      stores += 1
      if (stored !== undefined && stored > 0) readable += 1
      // The new key of a full cache replaces a few old ones.
      const isRight = stored === undefined || (keys === stored && keysAfter >= stored - 3)
      if (!isRight) process.exitCode = 1
      const title = `${release.name}, ${heapMib} MiB, ${name}`
      console.log(`${isRight ? 'right' : 'fault'}: ${title}: ${JSON.stringify(outcome)}`)
    }
  }
}
expectProgress('stores that their release can read', readable, stores / 4)
