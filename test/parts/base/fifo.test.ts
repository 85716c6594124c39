import test from 'ava'
import { Fifo } from '../../../lib/core/base/fifo.js'
import { Random } from '../../../lib/core/base/random.js'

test('a queue behaves like an array with push and shift, while it grows and empties', (t) => {
  const random = new Random(1)
  const [fifo, array] = [new Fifo<number>(), [] as number[]]
  for (let step = 0; step < 3000; step++) {
    if (random.next() < (step % 1000 < 400 ? 0.8 : 0.2)) {
      fifo.push(step)
      array.push(step)
    } else t.is(fifo.shift(), array.shift())
    t.is(
      [fifo.length, fifo.first, fifo.last, fifo.at(3), fifo.toArray()].join(),
      [array.length, array[0], array.at(-1), array[3], array].join(),
    )
  }
})
