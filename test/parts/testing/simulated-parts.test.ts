// The parts of a simulated ensemble by themselves: faults, the scheduler, a disk, and the options.
import test from 'ava'
import { Random } from '../../../lib/core/base/random.js'
import { Disk } from '../../../lib/testing/disk.js'
import {
  checkEnsembleOptions,
  checkMs,
  checkUntilOptions,
} from '../../../lib/testing/ensemble-options.js'
import { NetworkFaults } from '../../../lib/testing/network-faults.js'
import { Network } from '../../../lib/testing/network.js'
import { Scheduler } from '../../../lib/testing/scheduler.js'
import { WriteQueue } from '../../../lib/testing/write-queue.js'

const zxid = (counter: number): number => 2 ** 32 + counter
const append = (...counters: number[]): object => ({
  kind: 'append',
  entries: counters.map((counter) => ({ zxid: zxid(counter) })),
})
const snapshot = (start: number, end: number): object => ({
  kind: 'snapshotComplete',
  snapshot: 4,
  tail: { start: zxid(start), end: zxid(end) },
})
const epochs = (acceptedEpoch: number, currentEpoch: number): object => ({
  kind: 'meta',
  meta: { clusterId: 'c', voter: true, acceptedEpoch, currentEpoch },
})

function diskAfter(...writes: object[]): Disk {
  const disk = new Disk(new Random(1))
  disk.write([epochs(1, 1), append(1, 2, 3), ...writes] as never)
  return disk
}

test('a direction works again only when the last of its overlapping faults has ended', (t) => {
  const faults = new NetworkFaults()
  for (let count = 0; count < 3; count++) faults.block(1, 12)
  t.deepEqual(
    [faults.blocked(), faults.isBlocked(12, 1), faults.isBlocked(11, 2)],
    [[[1, 12]], false, false],
  )
  for (const expected of [
    [false, true],
    [false, true],
    [true, false],
    [false, false],
  ])
    t.deepEqual([faults.unblock(1, 12), faults.isBlocked(1, 12)], expected)
  for (const factor of [5, 3, 5]) faults.slow(1, 2, factor)
  t.is(faults.factor(2, 1), 1)
  for (const [ended, factor] of [
    [4, 5],
    [5, 5],
    [5, 3],
    [3, 1],
  ] as const) {
    faults.unslow(1, 2, ended)
    t.is(faults.factor(1, 2), factor)
  }
  faults.block(1, 2)
  faults.slow(1, 2, 2)
  faults.clear()
  t.deepEqual([faults.blocked(), faults.factor(1, 2)], [[], 1])
})

test('after a slowdown is healed, the messages in transit arrive with normal latency', async (t) => {
  const scheduler = new Scheduler()
  const options = { latencyMs: 10, throughWire: false, canVotersChange: false }
  const network = new Network(scheduler, new Random(1), options)
  const arrived: number[] = []
  const [one, two] = [1, 2].map((id) => {
    return { id, member() {}, linkUp() {}, message: () => arrived.push(id) } as never
  })
  network.slow(1, 2, 1000)
  network.link(one!, two!)
  network.send(one!, 1, { kind: 'ack', zxid: 1, voter: true })
  network.heal()
  await scheduler.runUntil(15)
  t.deepEqual(arrived, [2])
})

test('events run by their times up to the end, and time never goes back', async (t) => {
  const scheduler = new Scheduler()
  const times: number[] = []
  const run = (): void => void times.push(scheduler.now)
  for (const at of [11, 10, 5]) scheduler.at(at, run)
  scheduler.at(1, run).isCancelled = true
  t.false(await scheduler.runUntil(10))
  scheduler.at(2, run)
  scheduler.after(5, run)
  t.throws(() => scheduler.passUntil(11), {
    message: /time must not advance past the next scheduled event/,
  })
  t.true(await scheduler.runUntil(99, () => times.length === 4))
  t.false(await scheduler.runUntil(20))
  t.deepEqual(
    [times, scheduler.events, scheduler.now, scheduler.nextAt],
    [[5, 10, 10, 11, 15], 5, 20, Infinity],
  )
})

test('a simulated disk refuses what would make real storage inconsistent', (t) => {
  const trim = { kind: 'trim', upTo: zxid(2) }
  const rows: [object[], string][] = [
    [[append(5)], 'an appended txn must directly follow the last txn of the log'],
    [[trim], 'a log without a snapshot must begin with the first txn'],
    [[snapshot(1, 3), trim], 'the log must reach back to the zxid at which the snapshot began'],
    [[snapshot(1, 4)], 'the log must reach the zxid at which the snapshot ended'],
    [
      [snapshot(2, 3), trim, { kind: 'truncate', after: zxid(1) }],
      'a log must not be truncated to before its start',
    ],
    [
      [snapshot(1, 3), append(2 ** 32 + 1)],
      'currentEpoch must be at least the epoch of the last logged txn',
    ],
    [[epochs(0, 1)], 'acceptedEpoch must not decrease'],
    [[epochs(1, 0)], 'currentEpoch must not decrease'],
  ]
  for (const [writes, message] of rows)
    t.throws(() => diskAfter(...writes), { message: new RegExp(message) })
})

test('a simulated disk and its copy recover what was written, and nothing after damage', (t) => {
  const batch = (name: string): object => ({ kind: 'snapshotNodes', snapshot: 4, nodes: [name] })
  const disk = diskAfter(
    batch('void'),
    { kind: 'snapshotAbort', snapshot: 4 },
    batch('a'),
    batch('b'),
    snapshot(1, 2),
    { kind: 'trim', upTo: zxid(1) },
    { kind: 'truncate', after: zxid(2) },
    { ...append(), decided: zxid(2) },
  )
  const stored = {
    base: zxid(1),
    entries: [{ zxid: zxid(2) }],
    decided: zxid(2),
    nextSnapshot: 5,
    snapshot: { nodes: [['a'], ['b']], batches: 2 },
    damage: undefined,
    meta: { clusterId: 'c' },
  }
  t.like(disk.recover(), { ...stored, incarnation: 1 })
  t.is(disk.lastZxid, zxid(2))
  for (const [rot, clusterId] of [
    ['log', 'c'],
    ['meta', ''],
  ] as const) {
    const copy = disk.copy(new Random(2))
    t.like(copy.recover(), { ...stored, incarnation: 2 })
    copy.rot = rot
    t.like(copy.recover(), {
      base: 0,
      decided: 0,
      nextSnapshot: 1,
      snapshot: undefined,
      incarnation: 1,
      damage: `the ${rot} is damaged`,
      meta: { clusterId, voter: false, acceptedEpoch: 0, currentEpoch: 0 },
    })
    copy.write([epochs(1, 1)] as never)
    t.like(copy.recover(), { incarnation: 2, damage: undefined })
  }
})

test('writes end in order after the latency of the disk, and none follows a failed one', async (t) => {
  const fault = (kind: string, isWritten: boolean): object => ({
    diskFault: { kind, isWritten, passesAfterMs: 7, onFailed: () => undefined },
  })
  const rows: [object, string[]][] = [
    [{}, ['stored', '3: 1', 'stored', '3: 2']],
    [{ slowUntil: 1 }, ['stored', '60: 1', 'stored', '60: 2']],
    [{ stalledUntil: 9 }, ['stored', '9: 1', 'stored', '9: 2']],
    [fault('full', false), ['the disk is full for 7']],
    [fault('fsync', true), ['stored', 'fsync failed for 7']],
  ]
  for (const [state, expected] of rows) {
    const [scheduler, events] = [new Scheduler(), [] as string[]]
    const world = {
      scheduler,
      options: { diskLatencyMs: 4 },
      get now(): number {
        return scheduler.now
      },
    }
    const machine = {
      slowUntil: 0,
      stalledUntil: 0,
      disk: { write: () => events.push('stored') },
      ...state,
    }
    const queue = new WriteQueue(world as never, machine as never, { next: () => 0.25 } as never, {
      written: () => undefined,
      persisted: (ticket) => events.push(`${scheduler.now}: ${ticket}`),
      failed: (reason, ms) => events.push(`${reason} for ${ms}`),
    })
    for (const ticket of [1, 2]) queue.push({ ticket, writes: [] })
    await scheduler.runUntil(100)
    t.deepEqual(events, expected)
  }
})

test('the options of an ensemble have their defaults, and are accepted up to their limits', (t) => {
  t.deepEqual(checkEnsembleOptions({ seed: -1 }), {
    size: 3,
    observers: 0,
    seed: -1,
    time: 'real',
    sessionTimeoutMs: 10_000,
    sameMachine: false,
    networkLatencyMs: 1,
    diskLatencyMs: 1,
    trace: undefined,
  })
  t.like(
    checkEnsembleOptions({
      size: 99,
      observers: 99,
      sessionTimeout: 1,
      networkLatency: 0,
      diskLatency: 1000,
    }),
    { size: 99, observers: 99, sessionTimeoutMs: 1, networkLatencyMs: 0, diskLatencyMs: 1000 },
  )
  t.deepEqual([undefined, { timeout: 0 }].map(checkUntilOptions), [60_000, 0])
  const rows = [
    ['size', 'an integer from 1 to 99', 0, 100, 1.5],
    ['observers', 'an integer from 0 to 99', -1, 100, 0.5],
    ['seed', 'a safe integer', 0.5],
    ['time', "'virtual' or 'real'", 1],
    ['sameMachine', 'a boolean', 1],
    ['trace', 'a function', 1],
  ] as const
  for (const [name, expected, ...values] of rows)
    for (const value of values)
      t.throws(() => checkEnsembleOptions({ [name]: value }), {
        code: 'BAD_ARGUMENTS',
        message: `option '${name}' must be ${expected}, not ${value}`,
      })
  for (const [name, value] of Object.entries({
    networkLatency: 1001,
    diskLatency: -1,
    sessionTimeout: 0,
  }))
    t.throws(() => checkEnsembleOptions({ [name]: value }), { message: new RegExp(`'${name}'`) })
  for (const ms of [0, Number.MAX_SAFE_INTEGER]) t.notThrows(() => checkMs('advance', ms))
  for (const ms of [-1, Infinity, null])
    t.throws(() => checkMs('advance', ms), {
      message: `advance() needs a non-negative number of ms, not ${ms}`,
    })
})
