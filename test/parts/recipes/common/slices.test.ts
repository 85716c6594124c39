// How far a long loop runs ahead of its reads, and how it gives way to other calls.
import test from 'ava'
import { setImmediate as nextTick } from 'node:timers/promises'
import { Deferred } from '../../../../lib/app/api/deferred.js'
import { SLICE_SIZE, inSlices } from '../../../../lib/recipes/common/slices.js'
import type { Pacing } from '../../../../lib/recipes/common/slices.js'

/** Begins a loop over five slices. The visits of a slice wait for its answer. */
function loop(pacing: Pacing) {
  const session = { clock: { mono: () => 0, afterTurn: queueMicrotask } }
  const answers = Array.from({ length: 5 }, () => new Deferred<void>())
  const values = answers.flatMap((answer) => Array.from({ length: SLICE_SIZE }, () => answer))
  const visited = new Set<unknown>()
  const visit = (answer: Deferred<void>) => {
    visited.add(answer)
    return answer.promise
  }
  const ended = inSlices(session as never, values, visit, pacing)
  return { answers, ended, begun: () => nextTick().then(() => visited.size) }
}

test('a long loop reads ahead by the given slices, and reports a failure of the last one', async (t) => {
  const { answers, ended, begun } = loop({ slicesAhead: 2 })
  t.is(await begun(), 1)
  answers[0]!.resolve()
  t.is(await begun(), 4)
  for (const answer of answers.slice(1, 4)) answer.resolve()
  t.is(await begun(), 5)
  answers[4]!.reject(new Error('refused'))
  await t.throwsAsync(ended, { message: 'refused' })
})

test('a long loop begins no slice during a pause', async (t) => {
  const pause = new Deferred<void>()
  const { answers, ended, begun } = loop({ pause: () => pause.promise })
  for (const answer of answers) answer.resolve()
  t.is(await begun(), 1)
  pause.resolve()
  await ended
  t.is(await begun(), 5)
})
