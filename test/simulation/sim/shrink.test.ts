/** Tests the shrinker with fake runs, which fail exactly for certain combinations of options. */
import test from 'ava'
import { caseOf, optionsOf } from './case.js'
import { drawOptions } from './options.js'
import type { SimOptions } from './options.js'
import { failure } from './report.js'
import type { Report, Task } from './report.js'
import { Shrinker } from './shrink.js'
import type { Runs } from './shrink.js'

const FAULTS = 40

/** Fake runs. `isRed` decides whether the checker "planted" fails. */
function made(
  isRed: (options: SimOptions) => boolean,
  other: (options: SimOptions) => boolean,
): Runs {
  const run = (task: Task): Report => {
    const options = task.options ?? drawOptions(task.seed)
    const green = { ...failure(task.seed, ''), violation: undefined, checker: undefined }
    if (isRed(options)) return { ...failure(task.seed, 'planted: red'), faults: FAULTS }
    return other(options) ? failure(task.seed, 'other: red') : { ...green, faults: FAULTS }
  }
  return {
    run: (task) => Promise.resolve(run(task)),
    runAll: (take, add) => {
      for (let task = take(); task !== undefined; task = take()) add(run(task), task)
      return Promise.resolve()
    },
  }
}

const OPTIONS = {
  ...drawOptions(1),
  size: 5,
  sessionsPerView: 3,
  throughWire: true,
  faultMs: 15_000,
}
const MS = 60_000

test('the shrinker finds the smallest world in which the same checker fails', async (t) => {
  const runs = made(
    ({ size, throughWire }) => size >= 3 && throughWire,
    ({ size }) => size === 1,
  )
  const shrunk = await Shrinker.shrink(runs, OPTIONS, MS, () => undefined)
  const options = shrunk?.options
  t.is(options?.size, 3)
  t.is(options?.throughWire, true)
  t.is(options?.sessionsPerView, 1)
  t.true(Object.values(options?.faults ?? {}).every((meanMs) => meanMs === Infinity))
  t.is(shrunk?.report.checker, 'planted')
})

test('the shrinker keeps only the two of forty faults that cause the failure', async (t) => {
  const needed = [3, 17]
  const runs = made(
    ({ skippedFaults }) => needed.every((fault) => !skippedFaults.includes(fault)),
    () => false,
  )
  const shrunk = await Shrinker.shrink(runs, OPTIONS, MS, () => undefined)
  const skipped = new Set(shrunk?.options.skippedFaults)
  const kept = Array.from({ length: FAULTS }, (_, index) => index + 1).filter(
    (each) => !skipped.has(each),
  )
  t.deepEqual(kept, needed)
})

test('the shrinker accepts a simpler world that fails only with another seed', async (t) => {
  const runs = made(
    ({ seed, size }) => size === 5 || (size === 1 && seed === 4),
    () => false,
  )
  const shrunk = await Shrinker.shrink(runs, OPTIONS, MS, () => undefined)
  t.is(shrunk?.options.size, 1)
  t.is(shrunk?.options.seed, 4)
})

test('a green run is not shrunk', async (t) => {
  const runs = made(
    () => false,
    () => false,
  )
  t.is(await Shrinker.shrink(runs, OPTIONS, MS, () => undefined), undefined)
})

test('a saved case restores all its options, including infinite ones', (t) => {
  const options: SimOptions = { ...OPTIONS, faultMs: 1234, skippedFaults: [2, 5] }
  const written = JSON.parse(JSON.stringify(caseOf(options, 'a story')))
  t.deepEqual(optionsOf(written), options)
})

test('an option that a saved case lacks is drawn from its seed', (t) => {
  const drawn = drawOptions(9)
  const old = { seed: 9, story: '', options: { size: 2, bounds: { counterMax: 77 } } }
  t.deepEqual(optionsOf(old), { ...drawn, size: 2, bounds: { ...drawn.bounds, counterMax: 77 } })
})
