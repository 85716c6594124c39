/**
 * Messages of the replica's thread that arrive before this thread has loaded the code of its View.
 */
import test from 'ava'
import type { ViewChannel } from '../../../lib/shell/thread/view-channel.js'
import { OpenReplica } from '../../../lib/app/join/replica-handle.js'
import { ThreadPort } from '../../../lib/app/join/thread-port.js'
import { encodeViewInputs } from '../../../lib/shell/wire/port.js'

test('a View that comes late gets every earlier batch, in order', (t) => {
  const port = new ThreadPort()
  const [first, second, third] = [1, 2, 3].map((bytes) => new ArrayBuffer(bytes))
  port.batch(first!)
  port.batch(second!)
  const received: number[] = []
  port.receive(({ byteLength }) => received.push(byteLength))
  port.batch(third!)
  t.deepEqual(received, [1, 2, 3])
})

test('a replica whose first batch came before its handle opens as usual', async (t) => {
  const port = new ThreadPort()
  port.batch(encodeViewInputs([{ kind: 'creditWanted' }]))
  const thread = {
    dir: '/nowhere',
    gone: new Int32Array(new SharedArrayBuffer(64)),
    ended: Promise.resolve(),
    send: () => undefined,
    free: () => undefined,
    leave: () => undefined,
    beginShutdown: () => undefined,
    close: () => Promise.resolve(),
  }
  const replica = new OpenReplica(thread as unknown as ViewChannel, port, {}, () => undefined)
  t.is(replica.status().error, undefined)
  await replica.close()
})

test('a closed View gets nothing more', (t) => {
  const port = new ThreadPort()
  const received: ArrayBuffer[] = []
  port.receive((batch) => received.push(batch))
  port.close()
  port.batch(new ArrayBuffer(1))
  t.deepEqual(received, [])
})

test('a failure before the View exists is not lost', (t) => {
  const port = new ThreadPort()
  const error = new Error('the disk is gone')
  port.failed(error)
  t.is(port.failure, error)
})
