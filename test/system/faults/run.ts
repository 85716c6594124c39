/**
 * `npm run long -- faults --rounds 200 --seed 7` runs the rounds of rounds.ts. The exit code is 1
 * if a write was lost.
 */
import { parseArgs } from 'node:util'
import { expectProgress } from '../../progress.js'
import { enterGround } from './ground.js'
import { Rounds } from './rounds.js'

/** A shorter run may lack disk faults, so that it works on every system. */
const FULL_RUN_ROUNDS = 40

const { values } = parseArgs({
  options: { rounds: { type: 'string', default: '200' }, seed: { type: 'string' } },
})
const count = Number(values.rounds)
const seed = Number(values.seed ?? Date.now() % 2 ** 31)
const ground = enterGround()
const rounds = new Rounds(ground, seed)
console.log(`seed ${seed}, ${count} rounds`)

let round = 0
try {
  for (round = 1; round <= count; round += 1) {
    await rounds.run()
    if (round % 10 === 0) console.log(`${round} rounds`)
  }
  console.log(rounds.tally)
  console.log('nothing that was resolved is lost, nothing was applied twice, every ensemble opened')
  const writes = Object.entries(rounds.tally).filter(([name]) => name.endsWith('resolved writes'))
  expectProgress(
    'checked writes',
    writes.reduce((sum, [, each]) => sum + each, 0),
    count,
  )
  const diskFaults = Number(ground.mayFill) + Number(ground.shim !== undefined)
  if (count >= FULL_RUN_ROUNDS) expectProgress('kinds of disk faults', diskFaults, 2)
} catch (error) {
  console.log(rounds.tally)
  console.error(`round ${round}:`, error)
  process.exitCode = 1
} finally {
  await rounds.close()
}
