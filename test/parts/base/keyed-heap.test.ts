import test from 'ava'
import { KeyedHeap } from '../../../lib/core/base/keyed-heap.js'
import { Random } from '../../../lib/core/base/random.js'

test('the key with the lowest rank comes first, after any moves and removals', (t) => {
  const random = new Random(1)
  const heap = new KeyedHeap<number>()
  const ranks = new Map<number, number>()
  for (let step = 0; step < 5000; step++) {
    const [key, rank] = [random.integer(200), random.integer(1000)]
    if (random.chance(0.6)) {
      heap.set(key, rank)
      ranks.set(key, rank)
    } else if (random.chance(0.5)) {
      heap.delete(key)
      ranks.delete(key)
    } else {
      const lowest = Math.min(...ranks.values())
      const popped = heap.popBelow(rank) ?? -1
      t.is(ranks.get(popped), lowest < rank ? lowest : undefined)
      ranks.delete(popped)
    }
  }
  t.is(heap.size, ranks.size)
})
