/**
 * Messages between a replica and a View: they arrive as they were sent, in one buffer that can be
 * transferred.
 */
import test from 'ava'
import { Random } from '../../../lib/core/base/random.js'
import {
  decodeViewInputs,
  decodeViewOutputs,
  encodeViewInputs,
  encodeViewOutputs,
} from '../../../lib/shell/wire/port.js'
import { VIEW_INPUTS, VIEW_OUTPUTS } from './arbitrary-message.js'
import { times } from './arbitrary.js'
import { assertEqual } from './equal.js'
import { plain } from './plain.js'

for (const [kind, make] of Object.entries(VIEW_INPUTS)) {
  test(`a view input ${kind} arrives as it was sent`, (t) => {
    const random = new Random(1)
    for (let round = 0; round < 30; round++) {
      const sent = times(random.integer(4), () => make(random))
      assertEqual(t, plain(decodeViewInputs(encodeViewInputs(sent))), sent)
    }
  })
}

for (const [kind, make] of Object.entries(VIEW_OUTPUTS)) {
  test(`a view output ${kind} arrives as it was sent`, (t) => {
    const random = new Random(2)
    for (let round = 0; round < 30; round++) {
      const sent = times(random.integer(4), () => make(random))
      assertEqual(t, decodeViewOutputs(encodeViewOutputs(sent)), sent)
    }
  })
}

test('the messages of a tick are transferred in their own buffer, and the encoder still works after that', (t) => {
  const random = new Random(3)
  const sent = [VIEW_INPUTS.txns(random), VIEW_INPUTS.status(random)]
  const buffer = encodeViewInputs(sent)
  const moved = structuredClone(buffer, { transfer: [buffer] })
  t.is(buffer.byteLength, 0)
  assertEqual(t, plain(decodeViewInputs(encodeViewInputs(sent))), sent)
  assertEqual(t, plain(decodeViewInputs(moved)), sent)
  t.is(encodeViewInputs(sent).byteLength, moved.byteLength)
})
