// The processes of a simulated world: their crashes, defects, links and threads, and the rarer
// calls of an ensemble.
import { setImmediate } from 'node:timers/promises'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { RESTORED, UNSHARED } from '../../../lib/core/replica/replica.js'
import { insideOf } from '../../../lib/testing/ensemble.js'
import type { EnsembleOptions } from '../../../lib/testing/index.js'
import type { Process } from '../../../lib/testing/process.js'
import { errorOf, world as worldOf } from './support.js'

async function scene(t: ExecutionContext, options: EnsembleOptions = { size: 1 }) {
  const [lines, failures] = [[] as string[], [] as string[]]
  const trace = (line: string): number => lines.push(line.slice(11).replace(/ +/g, ' '))
  const ensemble = await worldOf(t, { ...options, trace })
  await ensemble.advance(100)
  const { world } = insideOf(ensemble)
  world.listener.failed = (what, message) => void failures.push(`${what}: ${message}`)
  return { ensemble, world, first: world.machine(1).process!, lines, failures }
}

/** Lets the process carry out these effects as one step of its replica. */
function carryOut(host: Process, ...effects: object[]): void {
  Object.assign(host.replica, { step: () => effects })
  host.step({ kind: 'timeout' })
  Reflect.deleteProperty(host.replica, 'step')
}

test('a planned crash comes between two effects of its step, and single effects do not count', async (t) => {
  for (const [part, done] of [
    [0, 1],
    [0.5, 3],
    [0.99, 4],
  ] as const) {
    const { world, first } = await scene(t)
    const strikes: unknown[] = []
    const strike = (...args: number[]): unknown => strikes.push(args, world.kill(first.machine, 0))
    first.plannedCrash = { steps: 1, part, strike }
    for (const zxids of [[9], [9, 9], [1, 2, 3, 4, 5], [9]])
      carryOut(first, ...zxids.map((zxid) => ({ kind: 'publish', zxid })))
    t.deepEqual([strikes, first.machine.published?.zxid], [[[done, 5], true], done])
  }
})

test('a failure, reload or divergence that no fault explains is reported as a defect', async (t) => {
  const { first, failures, lines } = await scene(t)
  carryOut(first, { kind: 'failed', reason: 'why' })
  for (const reason of [RESTORED, UNSHARED, 'why']) carryOut(first, { kind: 'reload', reason })
  first.machine.disk.wrongTxns = first.machine.disk.entries
  carryOut(first, { kind: 'reload', reason: 'it was corrupted' })
  t.is(lines.at(-1), '1@1 leading* has to load again: it was corrupted')
  first.views[0]!.send([{ kind: 'diverged', zxid: 7 } as never])
  first.views[0]!.view.fail(Object.assign(new Error('why'), { stack: 'its stack' }))
  t.deepEqual(failures, [
    'failed: replica 1 stopped unexpectedly: why',
    'reload: replica 1 unexpectedly reloaded its state from disk: why',
    'view divergence: the tree of view 1.1 diverged at zxid 7',
    'view failure: view 1.1: its stack',
  ])
})

test('a change of the voters changes the roles of machines, but not the first voters', async (t) => {
  const { world, first } = await scene(t, { size: 1, observers: 2 })
  world.revote([2, 3])
  t.deepEqual([world.voterIds, world.observers.map(({ id }) => id)], [[2, 3], [1]])
  t.like(first.member(), { role: 'observer', voterIds: [1], process: undefined })
  t.throws(() => world.machine(4), { message: 'the simulation has no machine with id 4' })
})

test('a link is closed at the request of its replica, or when its database gets another id', async (t) => {
  const { world, first, lines } = await scene(t, { size: 2 })
  const [link] = world.network.linksOf(first)
  const { clusterId, databaseId } = first.member()
  carryOut(first, { kind: 'identity', clusterId, databaseId, empty: false })
  t.deepEqual(world.network.linksOf(first), [link])
  carryOut(first, { kind: 'identity', clusterId, databaseId: 'other', empty: false })
  t.deepEqual(world.network.linksOf(first), [])
  carryOut(first, { kind: 'closeLink', link, reason: 'why' })
  t.is(lines.at(-1), `${first.name} 1→2#${link} closed: why`)
})

test('the listener of a world learns when a disk has taken back txns or completed a snapshot', async (t) => {
  const { ensemble, world, first } = await scene(t)
  const [events, tail] = [[] as unknown[], { start: 1, end: 2 }]
  world.listener.logTruncated = () => void events.push('truncated')
  world.listener.snapshotTaken = (_, taken) => void events.push(taken)
  // Neither the disk nor the replica may see these writes, which fit no log.
  first.machine.disk.write = first.input = () => undefined
  for (const kind of ['truncate', 'trim', 'resetLog', 'snapshotComplete']) {
    const writes = ['snapshotAbort', kind].map((each) => ({
      kind: each,
      tail,
      after: 1,
      upTo: 1,
      base: 1,
    }))
    carryOut(first, { kind: 'persist', ticket: 1, writes })
  }
  await ensemble.advance(10)
  t.deepEqual(events, ['truncated', 'truncated', tail])
})

test('a further thread can be paused, and its replica gets its last outputs before its end', async (t) => {
  const { ensemble, world, first } = await scene(t)
  first.addView()
  const [thread, events] = [first.views[1]!, [] as string[]]
  await ensemble.advance(10)
  thread.actor.pause()
  thread.actor.deliver(() => events.push('input'))
  thread.setTimer(1, () => void Promise.resolve().then(() => events.push('after the timer')))
  const cleared = thread.setTimer(1, () => t.fail())
  await ensemble.advance(10)
  thread.clearTimer(cleared)
  thread.resume('timersFirst')
  await ensemble.advance(10)
  world.listener.stepped = (_, input) =>
    void ('view' in input && input.view === 2 && events.push(input.kind))
  thread.send([{ kind: 'trace', on: [] }])
  first.endView(thread)
  thread.setTimer(1, () => t.fail())
  await ensemble.advance(10)
  t.deepEqual(events, ['after the timer', 'input', 'view', 'viewDetached'])
  t.deepEqual([first.views.map(({ name }) => name), thread.snapshots], [['view 1.1'], 1])
})

test('virtual time runs on for twice the longest session timeout and 5 s, at most for 125 s', async (t) => {
  for (const [sessionTimeout, joined, expected] of [
    [1000, 2000, 9000],
    [3000, 2000, 11_000],
    [70_000, 2000, 125_000],
  ]) {
    const ensemble = await worldOf(t, { size: 1, sessionTimeout })
    await ensemble.join(1, { sessionTimeout: joined })
    await ensemble.advance(100)
    const before = ensemble.now
    await ensemble.heal()
    for (let tick = 0; tick < 3; tick++) await setImmediate()
    t.is(Math.round(ensemble.now - before), expected!)
  }
})

test('an ensemble and its replicas say why they refuse a call', async (t) => {
  const ensemble = await worldOf(t, { size: 1, observers: 1 })
  const zk = await ensemble.join(1)
  const rows = {
    'the id of a replica must be from 1 to 2, not 1.5': () => ensemble.wipe(1.5),
    'the id of a replica must be from 1 to 2, not 3': () => ensemble.partition([3]),
    'partition() needs arrays of replica ids, not 1': () => ensemble.partition(1 as never),
    'replica 2 must appear only once in the groups of partition()': () =>
      ensemble.partition([2, 2]),
    'expire() needs a session of this ensemble, not 1': () => ensemble.expire(1 as never),
    'until() needs a function, not 1': () => ensemble.until(1 as never),
    'advance() needs a non-negative number of ms, not -1': () => ensemble.advance(-1),
    'blockMainThread() needs a non-negative number of ms, not -1': () =>
      ensemble.blockMainThread(1, -1),
  }
  for (const [message, call] of Object.entries(rows))
    await t.throwsAsync(call, { code: 'BAD_ARGUMENTS', message })
  const code = 'UNIMPLEMENTED'
  t.throws(() => zk.replica.attach(), { code, message: /has no attach\(\): use openSession\(\)/ })
  await t.throwsAsync(zk.replica.reconfigure({} as never), {
    code,
    message: /members .* never change/,
  })
  const events: unknown[] = []
  const removed = (): void => t.fail()
  zk.replica
    .on('quorum', removed)
    .off('quorum', removed)
    .on('quorum', (has) => events.push(has))
  await ensemble.wipe(1)
  t.deepEqual(events, [false])
  t.regex(String(zk.replica.status().error), /the disk of replica 1 was lost \(seed 7/)
  await ensemble.close()
  for (const call of [ensemble.heal(), ensemble.partition()])
    t.regex((await errorOf(call)).message, /^the ensemble is closed/)
})
