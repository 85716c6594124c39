/** How a host uses a disk that is slow, hangs or fails, in virtual time. */
import ava from 'ava'
import type { ExecutionContext } from 'ava'
import { VirtualTime, noting } from '../thread/virtual-time.js'
import { Disk } from '../../../lib/shell/host/disk.js'
import { StorageError } from '../../../lib/shell/storage/storage-error.js'

const test = ava.serial
const FULL = new StorageError('STORAGE', 'full')

function scene(t: ExecutionContext) {
  const time = new VirtualTime(t)
  const calls: string[] = []
  const syncs: { resolve(): void; reject(error: Error): void }[] = []
  /** For how long a call of the storage blocks the thread. */
  const costs = { writeMs: 0, maintain: (): unknown => false }
  const storage = {
    write: () => time.block(costs.writeMs),
    writeInBackground() {
      time.block(7)
      return new Promise<void>((resolve, reject) => syncs.push({ resolve, reject }))
    },
    maintain: () => calls.push('maintain') && costs.maintain(),
    open() {},
    close() {},
  } as never
  const disk: Disk = new Disk({
    storage,
    create: () => storage,
    load: () => void disk.reload(),
    failed: noting(calls, 'failed'),
    wake: noting(calls, 'wake'),
    onSlow: noting(calls, 'slow'),
    hangMs: 1000,
  })
  const write = (ticket: number, writeMs = 0) => {
    costs.writeMs = writeMs
    disk.push(ticket, [])
    disk.flush()
    return disk.takeInputs()
  }
  return { time, disk, calls, syncs, costs, write }
}

const persisted = (ticket: number) => ({ kind: 'persisted', ticket })
const slow = (writeMs: number, blockedMs: number) => ({ kind: 'diskSlow', writeMs, blockedMs })

test('after a slow write, one transaction at a time is synced in the background', async (t) => {
  const { time, disk, calls, syncs, write } = scene(t)
  const finish = async (afterMs: number) => {
    time.block(afterMs)
    syncs.shift()!.resolve()
    await time.advance()
    return [disk.takeInputs(), calls.splice(0)]
  }
  t.deepEqual(write(1, 99), [persisted(1)])
  t.deepEqual(write(2, 100), [persisted(2), slow(100, 100)])
  t.deepEqual([write(3), write(4), syncs.length, disk.hasWrites], [[], [], 1, false])
  t.deepEqual(await finish(393), [[persisted(3), slow(400, 7)], ['wake']])
  disk.flush()
  time.block(992)
  t.false(disk.isHanging)
  time.block(1)
  t.true(disk.isHanging)
  t.deepEqual(await finish(200), [
    [persisted(4), slow(1200, 200)],
    ['slow 1200', 'wake'],
  ])
  t.like(disk.counters, { fsyncs: 4, fsyncMs: 1799, fsyncMsMax: 1200, diskSlow: 1 })
  write(5)
  t.deepEqual(await finish(0), [[persisted(5), slow(7, 7)], ['wake']])
})

test('the end of a sync counts only while the disk is open', async (t) => {
  for (const [isClosed, error, expected] of [
    [false, FULL, [`failed ${String(FULL)}`]],
    [true, FULL, []],
    [true, undefined, []],
  ] as const) {
    const { time, disk, calls, syncs, write } = scene(t)
    write(1, 100)
    write(2)
    if (isClosed) disk.close()
    if (error === undefined) syncs[0]!.resolve()
    else syncs[0]!.reject(error)
    await time.advance()
    t.deepEqual([calls, disk.takeInputs()], [[...expected], []])
  }
})

test('maintenance goes on in steps, and waits while the disk is slow', async (t) => {
  const { time, disk, calls, syncs, costs, write } = scene(t)
  const next = async () => [await time.msUntil(() => calls.length > 0), ...calls.splice(0)]
  costs.maintain = () => true
  write(1)
  for (let step = 0; step < 2; step++) t.deepEqual(await next(), [20, 'maintain'])
  write(2, 100)
  costs.maintain = () => {
    time.block(100)
    return true
  }
  t.deepEqual([await next(), disk.takeInputs()], [[1000, 'maintain', 'wake'], [slow(100, 100)]])
  write(3)
  t.deepEqual(await next(), [Infinity])
  costs.maintain = () => false
  syncs[0]!.resolve()
  await next()
  t.deepEqual([(await next())[1], await next()], ['maintain', [Infinity]])
})

test('six attempts follow a temporary error, and six more after 10 s of health', async (t) => {
  const { time, disk } = scene(t)
  for (const error of [new Error('bug'), new StorageError('DAMAGED', 'rotten')])
    t.is(disk.retry(error), undefined)
  for (const [healthyMs, attempt, delayMs] of [
    [0, 1, 100],
    [9999, 2, 200],
    [10_000, 1, 100],
    ...[200, 400, 800, 1600, 3200].map((ms, index) => [0, index + 2, ms] as const),
  ] as const) {
    time.block(healthyMs)
    t.deepEqual(disk.retry(new StorageError('SLOT_TAKEN', 'backup')), { attempt, delayMs })
    t.is(await time.msUntil(() => disk.isOpen), delayMs)
  }
  t.deepEqual([disk.retry(FULL), disk.counters['diskRetries']], [undefined, 8])
})
