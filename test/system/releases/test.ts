/**
 * Registers tests that need released builds. Where there are none, one line says so, and nothing
 * else runs.
 */
import ava from 'ava'
import type { ExecutionContext } from 'ava'
import { TODAY, releasedBuilds } from './builds.js'
import type { Build } from './builds.js'

const { builds, missing } = await releasedBuilds()
if (missing !== undefined) ava.skip(`skipped, ${missing}`, (t) => t.fail())

function release(version: string): Build {
  return missing === undefined ? builds.find(({ name }) => name === version)! : TODAY
}

// Only test/contracts/compare.slow.test.ts names these releases, which have no build.
export const V0_3_0: Build = release('0.3.0')
export const V0_4_0: Build = release('0.4.0')
export const V0_5_0: Build = release('0.5.0')
export const V0_6_0: Build = release('0.6.0')

/** The last release; where there is none no test uses it. */
export const LAST: Build = builds.at(-1) ?? TODAY

/** The tests run serially, because each starts several processes. */
export function test(title: string, run: (t: ExecutionContext) => Promise<void>): void {
  if (missing !== undefined) return
  ava.serial(title, async (t) => {
    t.timeout(600_000)
    await run(t)
  })
}
