/**
 * `npm run long -- faults --rounds 200 --seed 7` runs the rounds of rounds.ts. The exit code is 1
 * if a write was lost.
 */
import { parseArgs } from 'node:util'
import { enterGround } from './ground.js'
import { Rounds } from './rounds.js'

const { values } = parseArgs({
  options: { rounds: { type: 'string', default: '200' }, seed: { type: 'string' } },
})
const count = Number(values.rounds)
const seed = Number(values.seed ?? Date.now() % 2 ** 31)
const rounds = new Rounds(enterGround(), seed)
console.log(`seed ${seed}, ${count} rounds`)

let round = 0
try {
  for (round = 1; round <= count; round += 1) {
    await rounds.run()
    if (round % 10 === 0) console.log(`${round} rounds`)
  }
  console.log(rounds.tally)
  console.log('nothing that was resolved is lost, nothing was applied twice, every ensemble opened')
} catch (error) {
  console.log(rounds.tally)
  console.error(`round ${round}:`, error)
  process.exitCode = 1
} finally {
  await rounds.close()
}
