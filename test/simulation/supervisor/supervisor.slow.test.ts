/** A few seeds of the supervisor's simulation, and single scenarios in its world. */
import test from 'ava'
import type { WorkersOptions } from '../../../lib/cluster/index.js'
import { Random } from '../../../lib/core/base/random.js'
import { IS_THOROUGH } from '../../thorough.js'
import { MODES, simulate } from './simulation.js'
import { World } from './world.js'
import type { Flags } from './world.js'

const MINUTE_MS = 60_000

async function started(options: Partial<WorkersOptions> = {}, flags: Flags = {}) {
  const world = new World(new Random(1), { overlap: true, ...options }, flags)
  const { supervisor } = world
  await world.finish(supervisor.start())
  await world.advance(2000)
  const said = () => world.notices.map(({ text }) => text)
  return {
    world,
    supervisor,
    said,
    first: () => world.processes[0]!,
    health: () => supervisor.health()[0]!,
  }
}

test.serial('the invariants hold under reloads, scalings, faults and stops', async (t) => {
  const met = new Set<string>()
  for (let seed = 1; seed <= (IS_THOROUGH ? 1000 : 100); seed += 1) {
    for (const mode of MODES) {
      const { violation, counts } = await simulate(seed, mode)
      t.is(violation, undefined, `seed ${seed} in the ${mode} mode`)
      for (const name of counts.keys()) met.add(name)
    }
  }
  t.is(met.size, 12, `the seeds have met only ${[...met].join(', ')}`)
})

test.serial('a process that hangs on its port before it is ready is sick', async (t) => {
  t.is((await simulate(1060, 'strict')).violation, undefined)
})

test.serial('a process that began to serve without a leader is killed if it hangs', async (t) => {
  t.is((await simulate(8486, 'default')).violation, undefined)
})

test.serial('a pause of the whole machine is blamed on no worker', async (t) => {
  const { world, said } = await started({}, { hangMs: 1000 })
  for (let round = 0; round < 20; round += 1) {
    world.offsetMs += MINUTE_MS
    await world.advance(100)
  }
  t.deepEqual(said(), [])
})

test.serial('each hang causes one warning, and its end a note', async (t) => {
  const { world, said, first } = await started()
  for (const ms of [9000, MINUTE_MS, MINUTE_MS]) {
    first().block(ms)
    await world.advance(ms + 1000)
  }
  const pair = [
    'worker 1 hangs: the event loop of process 1 has been blocked for 10000 ms',
    'worker 1: process 1 runs again',
  ]
  t.deepEqual(said(), [...pair, ...pair])
})

test.serial('a process may block for `readyTimeout` while it loads its program', async (t) => {
  const { world, first, health } = await started({ readyTimeout: 30_000 }, { hangMs: 1000 })
  first().crash()
  await world.advance(350)
  first().block(Infinity)
  await world.advance(29_000)
  t.like(health(), { pid: 2, problem: 'it has died, and is not ready again yet' })
  await world.advance(8000)
  t.like(health(), { pid: 3, restarts: 2, problem: null })
  t.regex(health().lastRestart!.cause, /blocked for 30000 ms/)
})

test.serial('a worker is sick while it has three restarts within five minutes', async (t) => {
  const { world, first, health } = await started()
  const sick: boolean[] = []
  for (let minute = 0; minute < 6; minute += 1) {
    if (minute < 3) first().crash()
    await world.advance(MINUTE_MS + 1000)
    sick.push(health().problem !== null)
  }
  t.deepEqual(sick, [false, false, true, true, false, false])
})

test.serial('a leak shows, and its restart stays on record through reloads', async (t) => {
  const { world, supervisor, first, health } = await started({ maxMemory: 2 ** 29 })
  first().leaks = true
  await world.advance(1100)
  t.like(health(), {
    memoryGrowthBytes: 2 ** 30 - 2 ** 26,
    problem: 'it has exceeded its memory limit',
  })
  await world.advance(MINUTE_MS)
  await world.finish(supervisor.restart())
  world.release = 'crashes late'
  await t.throwsAsync(world.finish(supervisor.restart()))
  const lastRestart = { cause: 'exceeding its memory limit with 1024 MiB' }
  t.like(health(), { pid: 3, restarts: 1, lastRestart, memoryGrowthBytes: 0, problem: null })
})

test.serial('a worker is sick after ten seconds without a leader', async (t) => {
  const { world, supervisor } = await started({ workers: 2, stallTimeout: Infinity })
  const leader = world.votes.leader!.holder!
  const problem = () => supervisor.health().find(({ pid }) => pid !== leader.pid)?.problem
  leader.block(Infinity, true)
  await world.advance(9000)
  t.is(problem(), null)
  await world.advance(2000)
  t.is(problem(), 'it is not ready: its replica is not in sync')
})

test.serial('a rollback can cut a long drain short, and later reloads wait again', async (t) => {
  const { world, supervisor, said, first } = await started({}, { drainMs: 30 * MINUTE_MS })
  first().jobEnd = Infinity
  const reloaded = supervisor.restart()
  await world.advance(MINUTE_MS)
  t.deepEqual(supervisor.awaited(4000), ['process 1 of worker 1 to finish job 1'])
  await world.finish(
    Promise.all([reloaded, supervisor.withDrain(0, () => supervisor.restart())]),
    MINUTE_MS,
  )
  first().jobEnd = world.now() + 5 * MINUTE_MS
  await world.finish(supervisor.restart(), 6 * MINUTE_MS)
  t.deepEqual(said(), ['process 1 of worker 1 has cut off job 1'])
})

test.serial('the stale report of a hung leader does not hold up a reload', async (t) => {
  const { world, supervisor } = await started({ size: 3 })
  const leader = world.votes.leader!.holder!
  world.processes.find((each) => each !== leader)!.block(1000, true)
  await world.advance(500)
  leader.block(Infinity)
  await t.notThrowsAsync(world.finish(supervisor.restart()))
})

test.serial('a release that crashes during a drain fails the reload before its end', async (t) => {
  const { world, supervisor, first } = await started({}, { drainMs: 30 * MINUTE_MS })
  first().jobEnd = Infinity
  const reloaded = supervisor.restart()
  await world.advance(MINUTE_MS)
  world.processes[1]!.crash()
  await t.throwsAsync(world.finish(reloaded, MINUTE_MS), { code: 'WORKER_FAILED' })
  t.is(first().job, 'job 1')
})

test.serial('a block after the takeover fails a reload only by --hang-timeout', async (t) => {
  for (const [hangMs, blockMs, fails] of [
    [Infinity, Infinity, false],
    [MINUTE_MS, 50_000, false],
    [MINUTE_MS, Infinity, true],
  ] as const) {
    const { world, supervisor, said, first, health } = await started(
      { readyTimeout: 10_000 },
      { hangMs, drainMs: MINUTE_MS },
    )
    first().jobEnd = world.now() + 30_000
    const reloaded = supervisor.restart()
    await world.advance(MINUTE_MS, () => health().state === 'stopping')
    world.processes[1]!.block(blockMs)
    if (fails) await t.throwsAsync(world.finish(reloaded), { code: 'WORKER_FAILED' })
    else await t.notThrowsAsync(world.finish(reloaded))
    t.regex(said().join(), /worker 1 hangs/)
  }
})

test.serial('a block that ends during the probation fails no reload', async (t) => {
  const { world, supervisor } = await started({ readyTimeout: 10_000, minUptime: 30_000 })
  const reloaded = supervisor.restart()
  await world.advance(5000)
  world.processes[1]!.block(16_000)
  await t.notThrowsAsync(world.finish(reloaded))
})

test.serial('with --wait-ready, the first start says which call it waits for', async (t) => {
  const world = new World(new Random(1), {}, { waitsForReady: true })
  world.release = 'never announces'
  await t.throwsAsync(world.finish(world.supervisor.start(), MINUTE_MS), { message: /still waits/ })
  t.regex(world.notices[0]!.text, /--wait-ready requires a call of ready\(\)/)
})
