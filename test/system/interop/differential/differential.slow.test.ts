/**
 * Apache ZooKeeper and the gateway give the same answers, except as listed in
 * docs/internals/gateway.md.
 */
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { IS_THOROUGH } from '../../../thorough.js'
import { zooKeeperMissing } from '../apache-zookeeper.js'
import { play } from '../play.js'
import { targets } from '../targets.js'
import { compare } from './compare.js'
import type { Comparison } from './compare.js'
import { differ } from './differential.js'
import { generate } from './generate.js'
import { SCENARIOS } from './scenarios.js'
import type { Step } from '../script.js'

const SEEDS = IS_THOROUGH ? [101, 102] : [101]
const OPERATIONS = IS_THOROUGH ? 1500 : 500

const MISSING = zooKeeperMissing()
const SKIPPED = MISSING === undefined ? '' : `: skipped, ${MISSING}`
const run = MISSING === undefined ? test.serial : test.serial.skip

const TARGETS = targets(test)
const CLEAR: readonly Step[] = [
  { kind: 'open', client: 0 },
  { kind: 'clear', client: 0, path: '/zookeeper/quota' },
  { kind: 'clear', client: 0, path: '/' },
]

for (const seed of SEEDS) {
  run(`as ZooKeeper: ${OPERATIONS} random operations, seed ${seed}${SKIPPED}`, async (t) => {
    await same(t, differ(generate(seed, OPERATIONS)))
  })
}

for (const { title, steps, lines } of SCENARIOS) {
  run(`as ZooKeeper: ${title}${SKIPPED}`, async (t) => {
    await same(t, lines === undefined ? differAtShared(steps) : differ(steps, undefined, lines))
  })
}

/** The scenarios with the usual zoo.cfg share two servers. */
async function differAtShared(steps: readonly Step[]): Promise<Comparison> {
  const [ours, theirs] = await Promise.all(
    TARGETS.map(async (target) => {
      const server = await target.server()
      await play(server, CLEAR)
      return play(server, steps)
    }),
  )
  return compare(theirs!, ours!)
}

async function same(t: ExecutionContext, comparing: Promise<Comparison>): Promise<void> {
  t.timeout(120_000)
  const { differences, compared } = await comparing
  t.true(compared > 20, 'something was compared')
  t.is(differences[0]?.text, undefined)
}
