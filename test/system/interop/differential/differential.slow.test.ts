/**
 * Apache ZooKeeper and the gateway give the same answers, except as listed in
 * docs/internals/gateway.md.
 */
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { IS_THOROUGH } from '../../../thorough.js'
import { zooKeeperMissing } from '../apache-zookeeper.js'
import { differ } from './differential.js'
import { generate } from './generate.js'
import { SCENARIOS } from './scenarios.js'
import type { Step } from '../script.js'

const SEEDS = IS_THOROUGH ? [101, 102] : [101]
const OPERATIONS = IS_THOROUGH ? 1500 : 500

const MISSING = zooKeeperMissing()
const SKIPPED = MISSING === undefined ? '' : `: skipped, ${MISSING}`
const run = MISSING === undefined ? test.serial : test.serial.skip

for (const seed of SEEDS) {
  run(`as ZooKeeper: ${OPERATIONS} random operations, seed ${seed}${SKIPPED}`, async (t) => {
    await same(t, generate(seed, OPERATIONS))
  })
}

for (const { title, steps, lines } of SCENARIOS) {
  run(`as ZooKeeper: ${title}${SKIPPED}`, async (t) => {
    await same(t, steps, lines)
  })
}

async function same(
  t: ExecutionContext,
  steps: readonly Step[],
  lines?: readonly string[],
): Promise<void> {
  t.timeout(120_000)
  const { differences, compared } = await differ(steps, undefined, lines)
  t.true(compared > 20, 'something was compared')
  t.is(differences[0]?.text, undefined)
}
