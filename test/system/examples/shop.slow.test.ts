// The shop loses its majority in a directory, and replaces its workers as a client.
import test from 'ava'
import { TEST_MS, WITHOUT_MAJORITY, loseMajority, restartAndEnd } from './shop-checks.js'
import { atGateways, inDirectory } from './shop-deployments.js'

test.serial(`in a directory, ${WITHOUT_MAJORITY}`, loseMajority, inDirectory)

test.serial('as a client, the shop replaces its workers without a failed request', async (t) => {
  t.timeout(TEST_MS)
  await restartAndEnd(t, await atGateways(t))
})
