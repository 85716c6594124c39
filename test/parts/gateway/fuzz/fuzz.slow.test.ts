/**
 * Invalid bytes are refused without an effect on other clients. fuzz.ts runs the same for longer.
 */
import test from 'ava'
import { ensemble } from '../../../virtual-time.js'
import { IS_THOROUGH } from '../../../thorough.js'
import { fuzzDecoders } from './fuzz-decoders.js'
import { fuzzGateway } from './fuzz-gateway.js'

test('decoding any bytes gives a JuteError, or a record that is the same when read again', (t) => {
  const { cases, refused } = fuzzDecoders(1, IS_THOROUGH ? 100_000 : 20_000)
  t.log(`${refused} of ${cases} refused`)
  // Many damaged records are still valid, for example if only a path, data or a number has changed.
  t.true(refused > cases / 4)
  t.true(refused < (cases * 9) / 10)
})

test('connections with random input end without an effect on others, and leave nothing behind', async (t) => {
  const world = await ensemble({ size: 1, time: 'real', seed: 1 })
  t.teardown(() => world.close())
  const totals = await fuzzGateway(await world.join(1), 1, 4000)
  t.log(totals)
  t.true(totals.connected > totals.connections / 2)
  // Each of these reasons must have occurred. Others are rare.
  for (const reason of ['TRUNCATED', 'TRAILING_BYTES', 'BAD_LENGTH', 'BAD_VALUE']) {
    t.true((totals.refusals[reason] ?? 0) > 0, reason)
  }
  t.true(totals.neighbour.rounds > 10)
})
