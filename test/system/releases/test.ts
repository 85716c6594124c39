/**
 * Registers tests that need released builds. Where there are none, one line says so, and nothing
 * else runs.
 */
import ava from 'ava'
import type { ExecutionContext } from 'ava'
import { TODAY, releasedBuilds } from './builds.js'
import type { Build } from './builds.js'
import { HANG_MS } from './member.js'

const { builds, missing } = await releasedBuilds()
if (missing !== undefined) ava.skip(`skipped, ${missing}`, (t) => t.fail())

function release(version: string): Build {
  return missing === undefined ? builds.find(({ name }) => name === version)! : TODAY
}

export const RELEASED: readonly Build[] = builds
/** The first release. It cannot change the voters, and knows no restore. */
export const V0_1_0_EARLY: Build = release('0.1.0-early')
/** The later build of 0.1.0. Its gateway tells no lease, and it knows no listed observers. */
export const V0_1_0: Build = release('0.1.0')
/** Its queue knows no ids and no keys. */
export const V0_2_0: Build = release('0.2.0')
/** It has no `acceptSecret`, its schedules record no runs, and it knows no multi with parts. */
export const V0_3_0: Build = release('0.3.0')
/** It has no timed pause, no large messages and no kept backups, and keeps no epoch. */
export const V0_4_0: Build = release('0.4.0')
/** Its queue has no results, no progress and no stored schedules. */
export const V0_5_0: Build = release('0.5.0')
/** Its stored schedules have no option `overlap`. */
export const V0_6_0: Build = release('0.6.0')
/** It has no direct link, and its locks have no tokens or wills. */
export const V0_7_0: Build = release('0.7.0')
export const BEFORE_0_3_0: readonly Build[] = builds.slice(0, 3)

/** The last release; where there is none no test uses it. */
export const LAST: Build = builds.at(-1) ?? TODAY

/** The tests run serially, because each starts several processes. */
export function test(title: string, run: (t: ExecutionContext) => Promise<void>): void {
  if (missing !== undefined) return
  ava.serial(title, async (t) => {
    t.timeout(5 * HANG_MS)
    await run(t)
  })
}
