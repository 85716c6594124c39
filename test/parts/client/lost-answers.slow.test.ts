// A client's writes with backpressure take effect once and get their outcomes, also if its
// connections break.
import test from 'ava'
import { Random } from '../../../lib/core/base/random.js'
import { IS_THOROUGH } from '../../thorough.js'
import { writeThroughLosses } from './lost-answers.js'
import { linkOf, simulated } from './simulated.js'

const SEEDS = IS_THOROUGH ? 200 : 2

for (let seed = 1; seed <= SEEDS; seed++) {
  test.serial(
    `patient writes take effect once, in order, and get their outcomes (seed ${seed})`,
    async (t) => {
      const { world, machine, client, other } = await simulated(t, { seed, sessionTimeout: 60_000 })
      const random = new Random(seed)
      let [moves, writes] = [0, 0]
      client.on('state', (state) => (moves += state === 'connected' ? 1 : 0))
      machine.onWrite = () => {
        // A slow way to the server lets a first try arrive after the client has moved on.
        machine.delayMs = {
          up: random.next() < 0.1 ? random.integer(60) : 0,
          down: random.integer(3),
        }
        // Chance alone leaves a few seeds without any loss.
        if (++writes === 10 && moves === 0) return machine.cut()
        if (random.next() > 0.08) return
        if (random.next() < 0.5) machine.cut()
        else
          machine.setTimer(
            random.integer(10),
            () => client.state === 'connected' && linkOf(client).move(),
          )
      }
      // Virtual time passes only while somebody waits for it.
      let isOver = false
      const writing = writeThroughLosses({ writer: client, other, random, bursts: 25 })
      void writing.catch(() => undefined).finally(() => (isOver = true))
      await world.until(() => isOver, { timeout: 600_000 })
      await writing
      t.true(moves > 0, `${moves} moves`)
      const receipts = other.getChildrenSync('/zookeeper').children.length - 2
      t.true(receipts > 0 && receipts <= 32)
      machine.onWrite = undefined
      await client.close()
      await other.sync()
      t.deepEqual(other.getChildrenSync('/zookeeper').children.sort(), ['config', 'quota'])
    },
  )
}
