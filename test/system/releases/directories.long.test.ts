/** Downgrades to each release, and upgrades of a damaged directory from the older ones. */
import { TODAY } from './builds.js'
import { testDamagedReplica, testOneReplica } from './directories.js'
import { LAST, RELEASED } from './test.js'

for (const release of RELEASED) {
  testOneReplica(TODAY, release)
  testDamagedReplica(TODAY, release)
  if (release !== LAST) testDamagedReplica(release, TODAY)
}
