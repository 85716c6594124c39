/** What the replica's thread does with each message, and what it posts. Adoption is a fake. */
import { join } from 'node:path'
import ava from 'ava'
import type { ExecutionContext } from 'ava'
import { noting } from './virtual-time.js'
import { Directory } from './replicas.js'
import type { Kind } from './replicas.js'
import { heldSlotsOf } from '../../../lib/shell/directory/ensemble-file.js'
import { SlotLock } from '../../../lib/shell/storage/slot-lock.js'
import { Adoption } from '../../../lib/shell/thread/adoption.js'
import type { Adopter } from '../../../lib/shell/thread/adopted-slot.js'
import { Departure } from '../../../lib/shell/thread/departure.js'
import { FileWatch } from '../../../lib/shell/thread/file-watch.js'
import { ParentCalls } from '../../../lib/shell/thread/parent-calls.js'
import { QueryServer } from '../../../lib/shell/thread/query-server.js'
import { FLAGS, FLAG_GONE, FLAG_RELEASED } from '../../../lib/shell/thread/thread-options.js'
import type { FromThread } from '../../../lib/shell/thread/thread-options.js'
import { DirectJournal } from '../../../lib/shell/wire/direct-journal.js'
import { ThreadSide } from '../../../lib/shell/thread/thread-side.js'
import { errorWith, replace } from '../../fake-process.js'
import { eventually, pause } from '../../support.js'

const test = ava.serial
const [READY, GONE] = [{ kind: 'ready', id: 1 }, { kind: 'gone' }]

function scene(t: ExecutionContext, kind: Kind, others: object = {}) {
  const place = new Directory(t)
  const { dir, hosts } = place
  const calls: string[] = []
  const posted: object[] = []
  const seen = { batches: 0, isClosed: false, adopter: {} as Adopter, vacate() {} }
  const lent = new SlotLock(join(dir, '2.lent'))
  const adoption = {
    ...Object.fromEntries(['wantSize', 'release', 'close'].map((one) => [one, noting(calls, one)])),
    hostedSlots: [{ lent, beginShutdown: noting(calls, 'hosted shutdown') }],
    isEnding: false,
    onStatus() {},
  }
  replace(t, Adoption, 'of', (adopter: Adopter, _: unknown, vacate: () => void) => {
    Object.assign(seen, { adopter, vacate })
    return adoption
  })
  const port = {
    postMessage(message: FromThread) {
      if (message instanceof ArrayBuffer) seen.batches += 1
      // Other warnings depend on the speed of the machine.
      else if (message.kind === 'warn' && !message.text.includes('hand over')) return
      else if (message.kind !== 'lookUp') posted.push(message)
    },
    unref() {},
    close: () => (seen.isClosed = true),
  }
  const flags = new Int32Array(new SharedArrayBuffer(FLAGS * Int32Array.BYTES_PER_ELEMENT))
  const options = place.options(kind, {}, others)
  const side = new ThreadSide({
    options,
    flags,
    taken: new Int32Array(1),
    journal: DirectJournal.create().memory,
    port: port as never,
  })
  const close = (timeoutMs = 0) => {
    side.onMessage({ kind: 'close', timeoutMs })
    return eventually('the slot is released', () => flags[FLAG_RELEASED] === 1)
  }
  t.teardown(() => close().then(() => hosts[0]?.close()))
  const led = () => eventually('it leads', () => hosts[0]!.status?.established === true)
  const state = () => [flags[FLAG_GONE], flags[FLAG_RELEASED], heldSlotsOf(dir)]
  return { dir, hosts, side, adoption, calls, posted, seen, close, led, state }
}

test('each message reaches its part of the thread, and a close ends all parts once', async (t) => {
  const { side, adoption, calls, posted, seen, close, led, state } = scene(t, 'shared')
  replace(t, FileWatch.prototype, 'beginShutdown', noting(calls, 'own shutdown'))
  replace(t, ParentCalls.prototype, 'onArchive', noting(calls, 'archive'))
  replace(t, ParentCalls.prototype, 'onListed', () => calls.push('listed'))
  await side.open()
  await led()
  seen.vacate()
  side.onMessage({ kind: 'wantSize', size: 3 })
  side.onMessage({ kind: 'listed', number: 1, addresses: [] })
  side.onMessage({ kind: 'archive', answer: 'empty' as never })
  side.onMessage({ kind: 'shutdown', isGraceful: false })
  side.onMessage({ kind: 'leave' })
  await eventually('it has left', () => posted.length === 3)
  t.deepEqual([adoption.isEnding, seen.batches > 0, state()], [true, true, [0, 0, [1]]])
  await Promise.all([close(), close()])
  side.onMessage({ kind: 'wantSize', size: 5 })
  const shutdown = ['hosted shutdown false', 'own shutdown false']
  t.deepEqual(calls, ['wantSize 3', 'listed', 'archive empty', ...shutdown, 'close'])
  t.deepEqual(posted, [READY, { kind: 'vacant' }, { kind: 'left' }, GONE])
  t.deepEqual([seen.isClosed, state()], [true, [1, 1, []]])
})

test('an adopted slot has no View, and reports its voters once', async (t) => {
  const { side, posted, seen, close, led } = scene(t, 'shared', { hosted: { id: 1, adopter: 2 } })
  await side.open()
  await led()
  await close()
  t.deepEqual([posted, seen.batches], [[READY, { kind: 'voters', voterIds: [1] }, GONE], 0])
})

test('an exit releases all slots at once, and shares the tree no longer', async (t) => {
  const { side, calls, seen, led, state } = scene(t, 'shared')
  await side.open()
  await led()
  t.truthy(seen.adopter.sharedTree())
  side.onMessage({ kind: 'exit' })
  t.deepEqual([calls, state(), seen.adopter.sharedTree()], [['release'], [1, 1, []], undefined])
})

test('a failed replica ends the leases, and reports its code', async (t) => {
  const { side, hosts, posted, state } = scene(t, 'shared')
  await side.open()
  hosts[0]!.abort('DAMAGED', 'torn')
  t.deepEqual(posted, [READY, { kind: 'failed', code: 'DAMAGED', reason: 'torn' }])
  t.deepEqual(state(), [1, 0, []])
})

test('a replica that is closed while it opens never becomes ready', async (t) => {
  const { side, posted, close, state } = scene(t, 'shared')
  await Promise.all([close(), side.open()])
  t.deepEqual([posted, state()], [[GONE], [1, 1, []]])
})

test('an error after the opening of the slot releases it, and refuses the start', async (t) => {
  const { side, posted, seen, state } = scene(t, 'shared')
  replace(t, QueryServer.prototype, 'start', () => {
    throw errorWith('EMFILE')
  })
  await side.open()
  t.deepEqual(posted, [{ kind: 'refused', code: 'STORAGE', reason: 'EMFILE' }])
  t.deepEqual([seen.isClosed, state()], [true, [1, 1, []]])
})

/** Returns an instance that has begun to hand over its vote, and a function that finishes that. */
async function leaving(t: ExecutionContext, others?: object) {
  const instance = scene(t, 'instance', others)
  let finish!: () => void
  replace(t, Departure.prototype, 'leave', function (this: Departure) {
    this.isFree = false
    return new Promise((resolve) => (finish = () => resolve((this.isFree = true))))
  })
  await instance.side.open()
  instance.side.onMessage({ kind: 'leave' })
  instance.posted.length = 0
  return { ...instance, finish }
}

test('a close waits for the hand-over of the vote', async (t) => {
  const { posted, close, finish, state } = await leaving(t)
  const closing = close(600_000)
  await pause(20)
  t.is(state()[0], 0)
  finish()
  await closing
  t.deepEqual(posted, [{ kind: 'left' }, GONE])
})

for (const hasArchive of [true, false]) {
  test(`an unfinished hand-over warns ${hasArchive ? 'with' : 'without'} an archive`, async (t) => {
    const { dir, posted, close } = await leaving(t, { hasArchive })
    await close(10)
    const copy = hasArchive ? '' : `. If none stays, the only copy of the data may be in ${dir}`
    const text = `this instance ends before it could hand over its vote. The others treat that as a crash${copy}`
    t.deepEqual(posted, [{ kind: 'warn', text }, GONE])
  })
}

test('a close that throws still releases the slot, and asks for the end of the thread', async (t) => {
  const { side, adoption, posted, close, led, state } = scene(t, 'shared')
  await side.open()
  await led()
  Object.assign(adoption, { close: () => Promise.reject(errorWith('EIO')) })
  await close()
  t.deepEqual(
    [posted, state()],
    [
      [READY, GONE, { kind: 'stuck' }],
      [1, 1, []],
    ],
  )
})
