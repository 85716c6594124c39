// `Counter`: concurrent additions share a write, and each has the result that it would have had
// alone.
import test from 'ava'

import type { Session } from '../../../../lib/index.js'
import { Counter } from '../../../../lib/recipes/index.js'
import { codeOf, scene } from '../support.js'

const MAX = Number.MAX_SAFE_INTEGER

function outcomesOf(calls: Promise<unknown>[]): Promise<unknown[]> {
  return Promise.all(calls.map((call) => call.catch(() => codeOf(call))))
}

/** Makes a counter with that value, whose queue has the addition of a blocked process. */
async function contended(session: Session, value: number): Promise<Counter> {
  const { stat } = await session.create('/count', String(value), { stat: true })
  await session.createPath(`/counters/${stat.czxid}/0-add-`, '0', { sequential: true })
  return new Counter(session, '/count')
}

test('concurrent additions share a write, and get their sums in the order of the calls', async (t) => {
  const [one] = (await scene(t)).sessions
  await one.create('/count', '10')
  const add = (n: number): Promise<number> => new Counter(one, '/count').add(n)
  const calls = [add(1), add(-5), add(2), new Counter(one, '/count').set(100), add(3), add(4)]
  t.deepEqual(await Promise.all(calls), [11, 6, 8, undefined, 103, 107])
  t.is(one.existsSync('/count')?.version, 3)
})

test('only the addition whose own sum is not safe is refused', async (t) => {
  const [one] = (await scene(t)).sessions
  const counter = new Counter(one, '/count')
  await counter.set(-MAX)
  t.deepEqual(await outcomesOf([MAX, MAX - 2, 1, 5, -3, 4].map((n) => counter.add(n))), [
    0,
    MAX - 2,
    MAX - 1,
    'BAD_ARGUMENTS',
    MAX - 4,
    MAX,
  ])
})

for (const [amounts, outcomes] of [
  [
    [1, 5, 1],
    [MAX - 1, 'BAD_ARGUMENTS', MAX],
  ],
  [
    [1, 5, -6],
    [MAX - 1, MAX - 2, MAX - 7],
  ],
] as const) {
  test(`the sums of ${amounts.join(', ')} are safe although the value changes while they are queued`, async (t) => {
    const [one] = (await scene(t)).sessions
    const counter = await contended(one, 0)
    const setting = one.setData('/count', String(MAX - 2))
    t.deepEqual(await outcomesOf(amounts.map((n) => counter.add(n))), [...outcomes])
    await setting
  })
}

test('an abort ends only its own addition, which does not count unless it was sent', async (t) => {
  const { world, sessions } = await scene(t, { sessionTimeout: 60_000 })
  const [one] = sessions
  const counter = new Counter(one, '/count')
  await counter.set(0)
  await world.partition([1])
  const [early, late] = [new AbortController(), new AbortController()]
  const first = counter.add(1)
  const aborted = [
    counter.add(10, { signal: early.signal }),
    counter.add(100, { signal: late.signal }),
  ].map(codeOf)
  const last = counter.add(1000)
  early.abort('enough')
  await world.advance(10)
  aborted.push(codeOf(counter.add(10_000, { signal: late.signal })))
  late.abort('enough')
  t.deepEqual(await Promise.all(aborted), ['enough', 'OUTCOME_UNKNOWN', 'enough'])
  await world.heal()
  t.deepEqual([await first, await last, counter.value], [1, 1101, 1101])
})

test('processes with many callers share the writes evenly, and need few txns', async (t) => {
  const { sessions } = await scene(t)
  const { lastZxid } = sessions[0].replica.status()
  const sums: number[] = []
  const counts = [0, 0, 0]
  const repeat = async (session: Session, index: number): Promise<void> => {
    for (; sums.length < 1500; counts[index]! += 1)
      sums.push(await new Counter(session, '/count').add(1))
  }
  await Promise.all(
    sessions.flatMap((session, index) => Array.from({ length: 50 }, () => repeat(session, index))),
  )
  t.deepEqual([new Set(sums).size, Math.max(...sums)], [sums.length, sums.length])
  t.true(Math.min(...counts) > Math.max(...counts) / 4, counts.join())
  t.true(sessions[0].replica.status().lastZxid - lastZxid < sums.length / 10)
})
