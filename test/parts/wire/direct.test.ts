/** The frames of a direct link, and the leader's socket. */
import { Duplex } from 'node:stream'
import test from 'ava'
import { DIRECT_QUEUE_BYTES_MAX } from '../../../lib/core/base/limits.js'
import type { DirectReply } from '../../../lib/core/replica/direct-link.js'
import type { Input } from '../../../lib/core/replica/input.js'
import { DirectSockets } from '../../../lib/shell/host/direct-sockets.js'
import { Traffic } from '../../../lib/shell/host/traffic.js'
import { DirectJournal } from '../../../lib/shell/wire/direct-journal.js'
import { DIRECT_BATCHES, DIRECT_REPLIES } from '../../../lib/shell/wire/direct.js'

const SYNCED: DirectReply = { kind: 'synced', round: 3, zxid: 2 ** 32 + 5 }

/** The other end never reads. */
function blockedLink() {
  const inputs: Input[] = []
  const sockets = new DirectSockets((input) => inputs.push(input), new Traffic())
  const socket = new Duplex({ read() {}, write() {} })
  const closed = new Promise((resolve) => socket.once('close', resolve))
  return { inputs, sockets, socket, closed, id: sockets.add(socket as never) }
}

test('frames arrive whole, wherever their bytes are split', (t) => {
  const replies: DirectReply[] = [{ kind: 'opened' }, SYNCED]
  const bytes = Buffer.concat(replies.map((reply) => DIRECT_REPLIES.encode([reply])))
  for (let at = 0; at <= bytes.length; at++) {
    const decode = DIRECT_REPLIES.decoder()
    t.deepEqual([...decode(bytes.subarray(0, at)), ...decode(bytes.subarray(at))], replies)
  }
})

test('a leader closes the link of a View that does not read', async (t) => {
  const { inputs, sockets, socket, closed, id } = blockedLink()
  while (!socket.destroyed && socket.writableLength < 2 * DIRECT_QUEUE_BYTES_MAX)
    sockets.send(id, [SYNCED, SYNCED, SYNCED])
  t.true(socket.destroyed)
  await closed
  t.deepEqual(inputs, [{ kind: 'directDown', id }])
})

test('a leader closes a link that sends invalid bytes', async (t) => {
  const { inputs, socket, closed, id } = blockedLink()
  socket.push(Buffer.from('{"ask":"status"}\n'))
  await closed
  t.deepEqual(inputs, [{ kind: 'directDown', id }])
})

test('a journal keeps the latest frames in order, and gives them once', (t) => {
  const written = DirectJournal.create(400)
  const read = new DirectJournal(written.memory)
  const cxids = () =>
    (read.take(0) as { requests: { cxid: number }[] } | undefined)?.requests.map(({ cxid }) => cxid)
  t.is(cxids(), undefined)
  for (let cxid = 1; cxid < 200; cxid++) {
    const request = {
      kind: 'request',
      session: 7,
      cxid,
      settled: 0,
      body: { kind: 'sync' },
    } as const
    const frame = DIRECT_BATCHES.encode([{ position: 0, requests: [request], round: undefined }])
    written.batches.append(frame)
    const found = cxids()!
    t.true(found.length >= Math.min(cxid, Math.floor(400 / frame.length)))
    t.true(found.every((one, at) => one === cxid - found.length + 1 + at))
  }
  t.is(cxids(), undefined)
  written.batches.clear()
  t.deepEqual(cxids(), [])
})
