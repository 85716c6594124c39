/** A few kills during handovers; `npm run long -- handover` makes 200. */
import test from 'ava'
import { FORMS, handovers } from './handover-run.js'
import { IS_THOROUGH } from '../../thorough.js'

for (const form of FORMS) {
  test.serial(
    `${form}: kills during a handover lose no write, and a lock has one holder`,
    async (t) => {
      t.timeout(180_000)
      // Beside other tests, a handover can outlast the default timeout, which the long run keeps.
      const options = { form, kills: IS_THOROUGH ? 4 : 2, seed: 1, timeoutMs: 60_000 }
      const { writes, holders } = await handovers(t, options)
      t.true(writes > 0 && holders > 1)
    },
  )
}
