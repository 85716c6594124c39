import test from 'ava'
import { Random } from '../../../lib/core/base/random.js'
import { TransientMap } from '../../../lib/core/base/transient.js'

test('a transient map behaves like a Map, also for an iterator that stays open', (t) => {
  const random = new Random(5)
  const [map, model] = [new TransientMap<number, number>(), new Map<number, number>()]
  const change = (): void => {
    const key = random.integer(20)
    if (random.chance(0.0005)) for (const each of [map, model]) each.clear()
    else if (random.chance(0.5)) for (const each of [map, model]) each.set(key, -key)
    else if (map.delete(key) !== model.delete(key)) t.fail(`delete(${key}) differs`)
  }
  for (let round = 0; round < 10; round++) {
    for (let step = 0; step < 3000; step++) change()
    t.deepEqual([...map.entries()], [...model])
    const expected = model.keys()
    let left = 5
    for (const key of map.keys()) {
      t.is(key, expected.next().value!)
      for (let step = 0; step < 3000; step++) change()
      if (--left === 0) break
    }
    t.deepEqual(map.copyKeys(), [...model.keys()])
  }
})
