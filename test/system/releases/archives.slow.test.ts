/** Today's code shares an archive with the first release that has one, and with the last. */
import { testDiskSnapshot, testRestores } from './archives.js'
import { LAST, V0_4_0 } from './test.js'

for (const build of [V0_4_0, LAST]) testRestores(build)
testDiskSnapshot(V0_4_0)
