/** Uses a smaller tree; `node dist/test/system/load/large.js` measures 500,000. */
import test from 'ava'
import { large } from './large-run.js'
import { IS_THOROUGH } from '../../thorough.js'

const ZNODES = IS_THOROUGH ? 50_000 : 10_000
const SMALL_LOG = { bounds: { logBytesBeforeSnapshot: 4 * 2 ** 20 } }

test(`a tree of ${ZNODES} znodes is snapshotted while it is written, and recovered whole with an equal digest`, async (t) => {
  t.timeout(300_000)
  const report = await large(t, ZNODES, IS_THOROUGH ? {} : SMALL_LOG)
  t.log(JSON.stringify(report))
  t.true(report.snapshots > 0)
  t.true(report.writesDuringSnapshot > 0)
})
