// The threads, disk writes and machines of a simulation, by themselves.
import test from 'ava'
import { Random } from '../../../lib/core/base/random.js'
import { Actor } from '../../../lib/testing/actor.js'
import { BlockingWrites } from '../../../lib/testing/blocking-writes.js'
import { Disk } from '../../../lib/testing/disk.js'
import { Machine } from '../../../lib/testing/machine.js'
import { Scheduler } from '../../../lib/testing/scheduler.js'
import { WriteQueue } from '../../../lib/testing/write-queue.js'

function worldOf(scheduler: Scheduler): never {
  const world = { scheduler, options: { diskLatencyMs: 4 } }
  return Object.defineProperty(world, 'now', { get: () => scheduler.now }) as never
}

test('a resumed thread handles its timers in the chosen order, and a killed one handles nothing', (t) => {
  const rows = { asDue: 'a1b2', timersFirst: '12ab', timersLast: 'ab12' } as const
  for (const [order, expected] of Object.entries(rows)) {
    const actor = new Actor()
    let handled = ''
    actor.pause()
    for (const [input, timer] of ['a1', 'b2'] as const) {
      actor.deliver(() => (handled += input))
      actor.deliver(() => (handled += timer), true)
    }
    actor.sort(order as never)
    t.deepEqual([actor.handleOldest(), handled, actor.isPaused], [true, expected[0], true])
    actor.deliver(() => actor.kill())
    actor.deliver(() => t.fail())
    actor.resume()
    actor.deliver(() => t.fail())
    t.deepEqual([actor.handleOldest(), handled, actor.isDead], [false, expected, true])
  }
})

test('an fsync blocks its thread, unless the disk is known to be slow and does not hang', async (t) => {
  const [scheduler, events] = [new Scheduler(), [] as string[]]
  const note = (what: string): number => events.push(`${scheduler.now} ${what}`)
  const disk = { write: (all: string[]) => note(`stores ${all.join('')}`) }
  const machine = { stalledUntil: 0, blockedMsMax: 0, disk }
  const step = (input: object): number => note(Object.values(input).join(' '))
  const process = {
    machine,
    step,
    actor: { pause: () => note('blocks') },
    resume: () => note('runs'),
  }
  let isCheckpoint = false
  const random = { chance: () => isCheckpoint }
  const writes = new BlockingWrites(worldOf(scheduler), process as never, random as never, 3000)
  const write = async (tickets: number[], end: number, state?: object): Promise<string> => {
    Object.assign(machine, state)
    for (const ticket of tickets) writes.push({ ticket, writes: [ticket as never] })
    await scheduler.runUntil(end)
    return events.splice(0).join(', ')
  }
  t.is(await write([1, 2], 2), '0 blocks')
  isCheckpoint = true
  t.is(
    await write([3], 100),
    '4 stores 12, 4 persisted 1, 4 persisted 2, 4 runs, 4 blocks, 16 stores 3, 16 persisted 3, 16 runs',
  )
  const end = (at: number, ticket: number, slow: string): string =>
    `${at} stores ${ticket}, ${at} persisted ${ticket}, ${at} diskSlow ${slow}, ${at} runs`
  t.is(await write([4], 300, { fsyncMs: 50 }), `100 blocks, ${end(250, 4, '150 150')}`)
  t.is(await write([5], 400), end(350, 5, '50 0'))
  t.is(
    await write([6], 99_000, { stalledUntil: 6400 }),
    `5400 blocks, ${end(6400, 6, '6000 1000')}`,
  )
  t.is(await write([7], 100_000), end(99_050, 7, '50 0'))
  t.is(await write([8], 100_001), '100000 blocks')
  writes.crash()
  t.deepEqual([await write([], 200_000), machine.blockedMsMax], ['', 1000])
})

test('a stall holds up a running write, and a crash stores only a prefix of the unfinished ones', async (t) => {
  const [scheduler, stored] = [new Scheduler(), [] as string[]]
  const disk = { write: (all: string[]) => stored.push(`${scheduler.now} ${all.join()}`) }
  const machine = { slowUntil: 0, stalledUntil: 0, disk }
  const random = { next: () => 0.5, integer: (end: number) => end - 2 }
  const events = { written() {}, persisted() {}, failed() {} }
  const queue = new WriteQueue(worldOf(scheduler), machine as never, random as never, events)
  const push = (text: string): void => queue.push({ ticket: 1, writes: [text as never] })
  push('a')
  machine.stalledUntil = 9
  await scheduler.runUntil(10)
  for (const text of 'bcd') push(text)
  queue.crash()
  for (const text of 'ef') push(text)
  queue.crash()
  await scheduler.runUntil(100)
  t.deepEqual(stored, ['9 a', '10 b', '10 c'])
})

test('a machine votes only with a database that got its vote, and has lost and corrupted nothing', (t) => {
  const wrong = { zxid: 5 } as never
  const inMemory = (base: number, entry: object): object => {
    const between = (after: number, last: number): object[] =>
      after === 4 && last === 5 ? [entry] : []
    return { process: { replica: { loaded: { history: { base, between } } } } }
  }
  const rows: [machine: object, disk: object, hasVote: boolean, isVoting?: boolean][] = [
    [{}, {}, true],
    [{ isVoter: false }, {}, true, false],
    [{}, { meta: { voter: false, databaseId: 'own' } }, false],
    [{ lostDatabaseId: 'own' }, {}, false],
    [{ process: { replica: {} } }, { entries: [{ zxid: 5 }] }, true],
    [{}, { entries: [wrong], wrongTxns: [{ zxid: 1 }, wrong] }, false],
    [inMemory(4, wrong), {}, false],
    [inMemory(5, wrong), {}, true],
    [inMemory(4, { zxid: 5 }), {}, true],
  ]
  for (const [fields, stored, hasVote, isVoting = hasVote] of rows) {
    const [random, meta] = [new Random(1), { voter: true, databaseId: 'own' }]
    const disk = Object.assign(new Disk(random), { meta, wrongTxns: [wrong] }, stored)
    const machine = Object.assign(new Machine(1, true, disk, 0, random), fields)
    t.deepEqual([machine.hasVote, machine.isVoting], [hasVote, isVoting])
  }
})

test('the clocks of a machine have an offset, drift by the maximum or not at all, and can freeze', (t) => {
  for (const [at, mono] of [82, 107, 132].entries()) {
    const random = { pick: (all: number[]) => all[at], integer: () => 7 }
    const machine = new Machine(1, true, {} as never, 0.25, random as never)
    t.deepEqual([machine.mono(100), machine.trueTime(mono)], [mono, 100])
    t.is(machine.wall(100.9), 1_700_000_000_107)
    t.is(Object.assign(machine, { frozenWall: 0 }).wall(100), 0)
  }
})
