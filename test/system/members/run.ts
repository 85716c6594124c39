/**
 * `npm run long -- members --rounds 20 --rate 3500`: members come and go under load while processes
 * are killed (rounds.ts). Prints the longest time without an answer. Ends with 1 if a write is
 * lost.
 *
 * With `--shared` they are processes of one directory, and its `size` changes.
 *
 * The rate is that of all five processes together. Those that are started again write nothing
 * meanwhile, so fewer writes are counted: more than 2000 a second with the default.
 */
import '../../guard.js'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { expectProgress } from '../../progress.js'
import { Rounds } from './rounds.js'

const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '20' },
    rate: { type: 'string', default: '3500' },
    seed: { type: 'string' },
    shared: { type: 'boolean', default: false },
  },
})
function gapOf(longestGapMs: number, longestStopMs: number): string {
  const [gap, stop] = [Math.round(longestGapMs), Math.round(longestStopMs)]
  return `longest gap ${gap} ms, with one or two voters ${stop} ms`
}

const seed = Number(values.seed ?? Date.now() % 2 ** 31)
const dir = mkdtempSync(join(tmpdir(), 'vivarium-members-'))
const rounds = new Rounds(dir, seed, Number(values.rate), values.shared)
console.log(`seed ${seed}`)
let [writes, kills, longestGapMs, longestStopMs] = [0, 0, 0, 0]
try {
  for (let number = 1; number <= Number(values.rounds); number += 1) {
    const round = await rounds.run()
    writes += round.writes
    kills += round.kills
    longestGapMs = Math.max(longestGapMs, round.longestGapMs)
    longestStopMs = Math.max(longestStopMs, round.longestStopMs)
    const rate = Math.round(round.writes / round.seconds)
    const gap = gapOf(round.longestGapMs, round.longestStopMs)
    console.log(
      `round ${number}: 1, 3, 5, 3, 1 voters in ${round.seconds.toFixed(1)} s, ${rate} writes/s, ${round.kills} kills, ${gap}`,
    )
  }
  console.log(`none of ${writes} writes is lost; ${gapOf(longestGapMs, longestStopMs)}`)
  // A round takes at least twelve seconds, and must have the writes of half a second.
  expectProgress('writes', writes, (Number(values.rounds) * Number(values.rate)) / 2)
  expectProgress('kills', kills, Number(values.rounds) / 2)
} finally {
  await rounds.close()
  rmSync(dir, { recursive: true, force: true })
}
