// `Queue`: calls with ids and keys that meet other calls, and what `cancel` leaves behind.
import test from 'ava'
import { Queue } from '../../../../lib/recipes/index.js'
import type { Coordinator } from '../../../../lib/index.js'
import { simulated } from '../../client/simulated.js'

for (const kind of ['replica', 'client']) {
  test(`lasting and temporary puts of one ${kind} keep their order without await`, async (t) => {
    const { client, other } = await simulated(t)
    const session: Coordinator = kind === 'client' ? client : other
    for (const order of ['lt', 'tl', 'tlt', 'ltl', 'Tlt', 'Ltl']) {
      const path = `/${order}`
      const puts = []
      for (const [index, letter] of order.split('').entries()) {
        const queue = new Queue(session, path, { temporary: letter.toLowerCase() === 't' })
        puts.push(queue.put(String(index), { key: 'k' }))
        // After a capital letter, one of the two folders is known.
        if (letter < 'a') await puts.at(-1)
      }
      await Promise.all(puts)
      for (const index of puts.keys())
        t.is(String(await new Queue(other, path).take()), String(index), order)
    }
  })
}
