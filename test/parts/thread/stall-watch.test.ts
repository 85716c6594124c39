/** When `StallWatch` names a voter that holds its slot and does not answer. */
import net from 'node:net'
import { join } from 'node:path'
import type { ExecutionContext } from 'ava'
import { VirtualTime, replaceExport } from './virtual-time.js'
import { SlotLock } from '../../../lib/shell/storage/slot-lock.js'
import { StallWatch } from '../../../lib/shell/thread/stall-watch.js'
import { emitterAs, errorWith } from '../../fake-process.js'
import { temporaryDirectory } from '../../support.js'
import { onUnix } from '../../systems.js'

const test = onUnix.serial
const REASON = 'a process with an unknown pid holds the vote of replica 2 and does not answer'

/** The watch of replica 1, which has no leader. Slots 1 and 2 are held, and slot 3 is free. */
function scene(t: ExecutionContext, refusal?: string) {
  const dir = temporaryDirectory(t)
  const time = new VirtualTime(t)
  const slot = (id: number) => ({ lockPath: join(dir, `${id}.lock`) })
  const locks = [1, 2].map((id) => new SlotLock(slot(id).lockPath))
  for (const lock of locks) lock.acquire()
  const peer = { refusal, queries: [] as string[], open: new Set<net.Socket>() }
  replaceExport(t, net, 'connect', () => {
    const close = (hasFailed = false) => peer.open.delete(socket) && socket.emit('close', hasFailed)
    const write = (text: string) => peer.queries.push(text)
    const socket: net.Socket = emitterAs({ write, destroy: close })
    peer.open.add(socket)
    queueMicrotask(() => {
      if (peer.refusal === undefined) socket.emit('connect')
      else if (socket.emit('error', errorWith(peer.refusal))) close(true)
    })
    return socket
  })
  let stalled: readonly object[] = []
  const slots = { dir, slot, localVoterIds: [1, 2, 3] }
  const watch = new StallWatch(slots as never, 1, (found) => (stalled = found))
  t.teardown(() => void [watch.close(), locks.map((lock) => lock.release())])
  watch.onStatus({ established: false })
  const msUntilStalled = () => time.msUntil(() => stalled.length > 0, 5000)
  return { time, watch, peer, lock: locks[1]!, stalled: () => stalled, msUntilStalled }
}

test('a voter is stalled after six checks without an answer, until there is a leader', async (t) => {
  const { time, watch, peer, stalled, msUntilStalled } = scene(t)
  await time.advance(3000)
  t.deepEqual(peer.queries, ['{"ask":"status"}\n'])
  for (const socket of peer.open) socket.emit('data')
  watch.onStatus({ established: false })
  t.is(await msUntilStalled(), 3500)
  t.deepEqual([stalled(), peer.queries.length], [[{ id: 2, pid: undefined, reason: REASON }], 2])
  watch.onStatus({ established: true })
  t.deepEqual([stalled(), peer.open.size, time.timers.size], [[], 0, 0])
  watch.onStatus({ established: false })
  t.is(await msUntilStalled(), 3500)
  watch.close()
  watch.onStatus({ established: false })
  t.is(time.timers.size, 0)
})

test('the time before a voter listens does not count against it', async (t) => {
  const { peer, msUntilStalled } = scene(t, 'ECONNREFUSED')
  t.is(await msUntilStalled(), Infinity)
  peer.refusal = undefined
  t.is(await msUntilStalled(), 2500)
})

test('a voter whose backlog is full is stalled', async (t) => {
  t.is(await scene(t, 'EAGAIN').msUntilStalled(), 3500)
})

test('the silence of a process does not count against its successor', async (t) => {
  const { time, peer, lock, stalled, msUntilStalled } = scene(t)
  await time.advance(3000)
  for (const socket of peer.open) socket.destroy()
  t.deepEqual([await msUntilStalled(), peer.queries.length], [2500, 2])
  lock.release()
  await time.advance(500)
  t.deepEqual([stalled(), peer.open.size], [[], 0])
  lock.acquire()
  t.is(await msUntilStalled(), 3500)
})
