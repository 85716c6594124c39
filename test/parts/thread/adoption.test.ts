/** When a process adopts a slot, and when it gives it back. The replicas are fakes. */
import crypto from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import ava from 'ava'
import type { ExecutionContext } from 'ava'
import { VirtualTime, noting, replaceExport } from './virtual-time.js'
import { lentSlots } from '../../../lib/shell/directory/lent-slots.js'
import { SlotLock } from '../../../lib/shell/storage/slot-lock.js'
import { StorageError } from '../../../lib/shell/storage/storage-error.js'
import { Adoption } from '../../../lib/shell/thread/adoption.js'
import { ReplicaThread } from '../../../lib/shell/thread/thread.js'
import { WarmReplica } from '../../../lib/shell/thread/warm-replica.js'
import { replace } from '../../fake-process.js'
import { temporaryDirectory } from '../../support.js'

const test = ava.serial
const SHARED = { kind: 'shared', observer: false }
type Opening = Parameters<WarmReplica['open']>

/** The process of replica `id`, one second after its start. Only slot 2 has no database. */
function scene(t: ExecutionContext, id: number, voterIds = [1, 2, 3], ensemble: object = SHARED) {
  const dir = temporaryDirectory(t)
  const time = new VirtualTime(t)
  // The random part of each delay is 50 ms.
  replaceExport(t, crypto, 'randomInt', (max: number) => max / 2)
  const calls: string[] = []
  const failures: Error[] = []
  const hosted: Opening[3][] = []
  const tree = { bytes: 0, dataBytes: 0, size: 0 }
  const slot = (n: number) => ({ path: join(dir, `${n}.db`), lockPath: join(dir, `${n}.lock`) })
  const wantedPath = join(dir, 'wanted.lock')
  const slots = { dir, voterIds, localVoterIds: voterIds, slot, wantedPath }
  for (const each of [1, 3, 4]) writeFileSync(slot(each).path, '')
  const hold = (name: string) => {
    const lock = new SlotLock(join(dir, name))
    lock.acquire()
    t.teardown(() => lock.release())
    return lock
  }
  const replicaOf = (n: number) => {
    const lock = hold(`${n}.lock`)
    const ending = (verb: string) => () => void [calls.push(`${verb} ${n}`), lock.release()]
    return { close: ending('close'), release: ending('release') }
  }
  async function open(this: object, ...[options, sharedTree, , events]: Opening) {
    if (sharedTree() === undefined) return false
    calls.push(`open ${options.hosted!.id}`)
    if (failures.length > 0) throw failures.shift()
    const replica = replicaOf(options.hosted!.id)
    Object.assign(this, replica)
    hosted.push({ ...events, failed: (reason) => void [replica.close(), events.failed(reason)] })
    return true
  }
  replace(t, WarmReplica.prototype, 'open', open)
  replace(t, ReplicaThread, 'start', async (options: Opening[0]) => {
    calls.push(`thread ${options.hosted!.id} of ${options.hosted!.adopter}`)
    return replicaOf(options.hosted!.id)
  })
  const sharedTree = () => ({ tree })
  const adopter = { id, options: { ensemble }, parent: {}, sharedTree, heapBytes: 3000 }
  const adoption = Adoption.of(adopter as never, slots as never, noting(calls, 'vacant'))!
  t.teardown(() => adoption.close())
  time.block(1000)
  const status = (connected: number[], leader?: number, others?: object) => {
    const established = leader !== undefined
    adoption.onStatus({ connected, leader, established, voters: [], ...others } as never)
  }
  /** Asserts the next call and its time, which may be late by two checks. */
  const next = async (call: string, fromMs = 0, toMs = fromMs + 50) => {
    const ms = await time.msUntil(() => calls.length > 0, toMs)
    t.deepEqual([calls.shift(), ms >= fromMs], [call, true], `after ${ms} ms`)
  }
  const nothing = async (ms = 6000) => {
    await time.advance(25)
    time.block(ms)
    await time.advance(550)
    t.deepEqual(calls, [])
  }
  const lent = () => lentSlots(slots as never)
  return { time, adoption, tree, failures, hosted, hold, status, next, nothing, lent }
}

test('an adopted replica, a visitor and the only voter of its directory adopt nothing', (t) => {
  for (const options of [
    { ensemble: SHARED, hosted: { id: 1, adopter: 2 } },
    { ensemble: SHARED, isVisitor: true },
    { ensemble: { kind: 'listed', id: 1 } },
    { ensemble: { kind: 'instance' } },
  ]) {
    const adoption = Adoption.of({ id: 1, options } as never, { voterIds: [1] } as never, () => {})
    t.teardown(() => adoption?.close())
    t.is(adoption, undefined)
  }
})

test('with a quorum, a slot is adopted after it has been free for 3 s in a row', async (t) => {
  const { time, adoption, hold, status, next, nothing } = scene(t, 4)
  status([1, 3], 1)
  await nothing(2000)
  status([1, 2, 3], 1)
  t.is(time.timers.size, 0, 'no timer runs while all voters are linked')
  status([1, 3], 1)
  await nothing(2000)
  const lock = hold('2.lock')
  await nothing(0)
  lock.release()
  await next('open 2', 3050, 3600)
  t.deepEqual(adoption.hostedSlots, [adoption.hosted(2)!])
  await adoption.close()
  await next('close 2')
  t.is(time.timers.size, 0)
})

for (const [who, id, ensemble] of [
  ['a voter', 1, SHARED],
  ['a configured observer', 9, { ...SHARED, observer: true }],
] as const) {
  test(`${who} adopts only without a leader, and only a slot with a database`, async (t) => {
    const { status, next, nothing } = scene(t, id, [1, 2, 3, 4, 5], ensemble)
    status([1, 4, 5], 4)
    await nothing()
    for (const role of ['following', 'observing']) {
      status([1, 4, 5], undefined, { role })
      await nothing()
    }
    status([1, 4, 5])
    await next('open 3', 1200)
    await nothing()
  })
}

for (const [isEnding, fromMs, toMs] of [
  [false, 1, 1],
  [true, 150, 200],
] as const) {
  const when = isEnding ? 'later by a process that shuts down' : 'at once'
  test(`the slot of the only voter is adopted ${when}`, async (t) => {
    const { adoption, status, next } = scene(t, 2, [1])
    if (isEnding) adoption.isEnding = true
    status([1], 1)
    status([])
    await next('open 1', fromMs, toMs)
    adoption.release()
    await next('release 1')
  })
}

test('a failed slot is tried again after 5 s, and that of a dying process soon', async (t) => {
  const { adoption, failures, hosted, status, next, lent } = scene(t, 2, [1])
  failures.push(new StorageError('SLOT_TAKEN', 'dying'), new StorageError('DAMAGED', 'rotten'))
  status([1], 1)
  status([])
  await next('open 1')
  await next('open 1')
  t.deepEqual(lent(), [])
  await next('open 1', 5000, 5500)
  hosted[0]!.failed('disk')
  await next('close 1')
  t.deepEqual([adoption.hostedSlots, lent()], [[], []])
  await next('open 1', 5000, 5500)
})

test('no slot is adopted in a pause, after a deletion, or by two processes', async (t) => {
  const { adoption, hold, status, next, nothing } = scene(t, 2, [1])
  status([])
  adoption.pause(true)
  await nothing()
  adoption.pause(false)
  adoption.mayAdopt = (id) => id !== 1
  await nothing()
  const other = hold('1.lent')
  adoption.mayAdopt = () => true
  await nothing(0)
  other.release()
  await next('open 1', 0, 500)
})

test('a slot that was handed back is then kept for a minute, and from a waiter that hangs', async (t) => {
  const { time, hold, status, next, nothing, lent } = scene(t, 4)
  status([1, 2], 1)
  await next('open 3', 3050)
  status([1, 2, 3], 3)
  await nothing(0)
  t.deepEqual(lent(), [], 'the leader is the only vote of this process')
  status([2, 3], 2)
  const wanted = hold('wanted.lock')
  await nothing(0)
  t.deepEqual(lent(), [3], 'the waiting process can take the free slot 1')
  status([1, 2], 1)
  await next('close 3')
  await next('open 3', 3050)
  await nothing(55_000)
  t.deepEqual(lent(), [])
  await nothing(1000)
  t.deepEqual(lent(), [3])
  wanted.release()
  await time.advance(25)
  wanted.acquire()
  await next('close 3')
})

test('a waiting process gets one slot back, and that of the leader last', async (t) => {
  const { time, hold, status, next, nothing, lent } = scene(t, 1, [1, 3, 4, 5, 6])
  status([3, 4, 5, 6], 3)
  status([5, 6])
  await next('open 3', 1200)
  await next('open 4', 1350)
  status([3, 4, 5, 6], 3)
  const wanted = hold('wanted.lock')
  await next('close 4')
  await nothing(0)
  t.deepEqual(lent(), [3])
  wanted.release()
  await time.advance(25)
  wanted.acquire()
  await next('close 3')
})

test('the voters in undecided logs are hosted only while there is no leader', async (t) => {
  const { hosted, status, next } = scene(t, 9, [1])
  status([1], undefined, { voters: [1, 3] })
  await next('open 3', 150)
  hosted[0]!.voters([1, 3, 4])
  await next('open 4', 1200)
  status([1, 3, 4], 1, { voters: [1, 3] })
  await next('close 3')
  await next('close 4')
})

test('a slot whose state has outgrown the heap moves to a thread of its own', async (t) => {
  const { tree, status, next, nothing } = scene(t, 2, [1])
  status([])
  await next('open 1', 150)
  tree.bytes = 1001
  await nothing(0)
  status([], 1)
  await next('close 1')
  await next('thread 1 of 2')
  await nothing(0)
})

test('a process beside a listed member adopts only that slot, without a long wait', async (t) => {
  const { adoption, status, next, nothing } = scene(t, 65_539, [1, 3, 4], {
    kind: 'listed',
    id: 3,
  })
  status([1, 3, 4], 1)
  adoption.wantSize(4)
  await nothing(0)
  status([3], 3)
  await nothing()
  status([1, 4], 1)
  await next('open 3', 150)
})

test('a process of an instance that has never served is told to take the slot', async (t) => {
  const { status, next } = scene(t, 2, [1], { kind: 'instance' })
  status([], undefined, { voters: [3] })
  await next('vacant', 150)
  await next('open 1', 5000, 5500)
})
