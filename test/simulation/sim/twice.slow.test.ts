import test from 'ava'
import { IS_THOROUGH } from '../../thorough.js'
import { drawOptions } from './options.js'
import { differenceOf, simulateTwice } from './twice.js'
import type { Run } from './twice.js'

const OPTIONS = IS_THOROUGH ? {} : { size: 3, observers: 1, faultMs: 3000 }

test('two runs of one seed give the same trace, line by line', async (t) => {
  for (const seed of IS_THOROUGH ? [13, 29] : [13]) {
    const { violation } = await simulateTwice(seed, { ...drawOptions(seed), ...OPTIONS })
    t.is(violation?.message, undefined, `seed ${seed}`)
  }
})

test('the report names the first line at which a second run differs', (t) => {
  const outcome = { hash: 'h', events: 9, decided: 3 }
  const run = (lines: string[], change = {}): Run => ({ lines, outcome: { ...outcome, ...change } })
  t.is(differenceOf(run(['a', 'b']), run(['a', 'b'])), undefined)
  t.regex(differenceOf(run(['a', 'b']), run(['a', 'c'])) ?? '', /line 2/)
  t.regex(differenceOf(run(['a']), run(['a', 'b'])) ?? '', /line 2/)
  t.regex(differenceOf(run(['a']), run(['a'], { events: 8 })) ?? '', /events is 9, and 8/)
})
