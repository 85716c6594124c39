/** How the messages to one peer are combined into frames. */
import test from 'ava'
import { PeerBatch } from '../../../lib/shell/host/peer-batch.js'

test('a batch drops only an ack that is directly followed by another', (t) => {
  const ack = (zxid: number) => ({ kind: 'ack', zxid })
  const [vote, pong] = [{ kind: 'notification' }, { kind: 'pong' }]
  const batch = new PeerBatch()
  for (const message of [ack(1), ack(2), vote, vote, ack(3), pong, ack(4)])
    batch.push(message as never)
  t.deepEqual(
    batch.take().map(({ messages }) => messages),
    [[ack(2), vote, vote, ack(3)], [pong], [ack(4)]],
  )
})
