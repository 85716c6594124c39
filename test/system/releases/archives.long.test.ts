/** Today's code shares an archive with the other releases. */
import { testDiskSnapshot, testRestores } from './archives.js'
import { LAST, V0_5_0, V0_6_0, V0_7_0 } from './test.js'

for (const build of [V0_5_0, V0_6_0, V0_7_0]) testRestores(build)
for (const build of [V0_5_0, V0_6_0, V0_7_0, LAST]) testDiskSnapshot(build)
