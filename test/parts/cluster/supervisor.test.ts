/**
 * Single scenarios of the supervisor, with the processes of its simulation: its messages, its exact
 * limits, and what the simulation leaves out.
 */
import test from 'ava'
import type { WorkersOptions } from '../../../lib/cluster/index.js'
import { NO_REPLICA } from '../../../lib/cluster/report.js'
import type { ShutdownReport } from '../../../lib/cluster/report.js'
import { outcomeOf } from '../../../lib/cluster/supervisor/stop-outcome.js'
import { Random } from '../../../lib/core/base/random.js'
import { QUEUE } from '../../simulation/supervisor/process.js'
import type { Release } from '../../simulation/supervisor/process.js'
import { World } from '../../simulation/supervisor/world.js'

const MINUTE_MS = 60_000

async function started(options: Partial<WorkersOptions> = {}, release: Release = 'good') {
  const world = new World(new Random(1), options)
  const { supervisor } = world
  world.link = release
  await world.finish(supervisor.start())
  await world.advance(2000)
  return {
    world,
    supervisor,
    reload: (link: Release, force = false) => {
      world.link = link
      return world.finish(supervisor.restart({ force }))
    },
    said: () => world.notices.map(({ text }) => text),
    pids: () => world.processes.map(({ pid }) => pid),
    first: () => world.processes[0]!,
    health: () => supervisor.health()[0]!,
  }
}

test.serial('a start fails at the third death in a row, and at an abort', async (t) => {
  await t.throwsAsync(started({}, 'crashes at once'), { message: /died 3 times.*exit code 1/ })
  const controller = new AbortController()
  const world = new World(new Random(1), { signal: controller.signal })
  world.link = 'never joins'
  const failed = t.throwsAsync(world.supervisor.start(), { message: 'enough' })
  await world.advance(MINUTE_MS)
  t.regex(world.notices[0]!.text, /still waits for worker 1, whose program has not called open/)
  controller.abort(new Error('enough'))
  await failed
})

test.serial('a reload names what is wrong with a release, and the old process stays', async (t) => {
  const { reload, pids } = await started({ readyTimeout: 5000, minUptime: 7000 })
  for (const [release, message] of [
    ['cannot be launched', /has died with ENOENT/],
    ['crashes late', /has died with exit code 1/],
    ['starts halfway', /5000 ms .* has not called ready\(\)/],
    ['lacks the port', /ready\(\) without port 8080.* --force/],
    ['lacks the queue', /ready\(\) without the consumer of \/jobs/],
    ['opens other data', /has died with exit code 1/],
    ['hangs at once', /the event loop of worker 1 to answer/],
    ['loses the queue later', /has lost what it offered .* the consumer of \/jobs/],
  ] as const) {
    await t.throwsAsync(reload(release), { code: 'WORKER_FAILED', message }, release)
    t.deepEqual(pids(), [1], release)
  }
})

test.serial('a hang that begins only after the last handover fails the reload', async (t) => {
  const { reload } = await started({ workers: 2 })
  await t.throwsAsync(reload('hangs with the singleton'), { message: /has been blocked/ })
})

test.serial('force accepts a deliberate change, which later reloads start from', async (t) => {
  const { reload, said } = await started()
  for (const release of ['lacks the port', 'opens other data'] as const) {
    await reload(release, true)
    await t.notThrowsAsync(reload(release))
  }
  t.is(said()[0], 'worker 1 no longer offers port 8080')
})

test.serial('a reload that is not forced fails if a forced one takes over', async (t) => {
  const { world, supervisor } = await started()
  const earlier = t.throwsAsync(supervisor.restart(), { message: /--force has taken over/ })
  await world.finish(Promise.all([earlier, supervisor.restart({ force: true })]))
})

test.serial('a scaling names what only the surplus workers have offered', async (t) => {
  const { world, supervisor, said } = await started()
  world.link = 'offers more'
  for (const count of [3, 2, 1]) await world.finish(supervisor.scale(count))
  t.deepEqual(said(), ['none of the remaining workers offers port 9090'])
})

test.serial('a close without a running worker fails, unless the last one has saved', async (t) => {
  for (const hasSaved of [false, true]) {
    const { world, supervisor, first } = await started()
    first().says = { hasArchive: true, shutdown: hasSaved ? FINAL : undefined }
    await world.advance(2000)
    world.link = 'never joins'
    first().exit(1)
    await world.advance(2000)
    const closed = world.finish(supervisor.close())
    if (hasSaved) await t.notThrowsAsync(closed)
    else await t.throwsAsync(closed, { message: /last backup/ })
  }
})

test.serial('a program without ready() is reloaded only by force, and not halfway', async (t) => {
  const { reload, pids } = await started({}, 'lacks ready()')
  await t.throwsAsync(reload('good'), { message: /import \{ ready \} from 'vivarium\/cluster'/ })
  await t.throwsAsync(reload('starts halfway', true), { message: /lacks the consumer of \/jobs/ })
  await t.throwsAsync(reload('opens other data', true), { message: /has died/ })
  await reload('lacks ready()', true)
  t.deepEqual(pids(), [4])
})

test.serial('minUptime follows ready(), also if the old program lacks that call', async (t) => {
  const { world, supervisor, first } = await started({}, 'lacks ready()')
  const old = first()
  const reloaded = supervisor.restart({ force: true })
  await world.advance(MINUTE_MS, () => world.processes[1]?.offers.names.length === 2)
  await world.advance(2000)
  const successor = world.processes[1]!
  successor.events.onReady(successor.offers)
  await world.advance(2900)
  t.false(old.isShuttingDown)
  await world.finish(reloaded)
})

test.serial('a reload waits for the workers that a scaling is still starting', async (t) => {
  const { world, supervisor, reload, pids } = await started()
  const scaled = supervisor.scale(2)
  await world.advance(0)
  await Promise.all([scaled, reload('good')])
  t.deepEqual(pids(), [3, 4])
})

test.serial('a reload demands what a restarted process has added meanwhile', async (t) => {
  const { world, supervisor, first } = await started({ minUptime: 10_000 })
  const failed = t.throwsAsync(supervisor.restart(), { message: /without port 9090/ })
  await world.advance(0)
  world.link = 'offers more'
  first().exit(1)
  await world.advance(1000)
  world.link = 'good'
  await world.finish(failed)
})

test.serial('an overtaken reload fails if the later one deploys another release', async (t) => {
  const { world, supervisor, pids } = await started()
  const earlier = t.throwsAsync(supervisor.restart(), { message: /switched/ })
  world.link = 'also good'
  const later = t.throwsAsync(supervisor.restart(), { message: /switched/ })
  await world.advance(MINUTE_MS, () => !pids().includes(1))
  world.link = 'good'
  await world.finish(Promise.all([earlier, later]))
})

test.serial('a bad stop fails each pending reload, after all workers are replaced', async (t) => {
  const { world, supervisor, first, pids } = await started({ workers: 2 })
  const before = pids()
  first().requestEnd = Infinity
  const message = /^all workers are replaced, but process 1 of worker 1 has cut off 1 request/
  const calls = [supervisor.restart(), supervisor.restart()]
  await world.finish(Promise.all(calls.map((call) => t.throwsAsync(call, { message }))))
  t.false(pids().some((pid) => before.includes(pid)))
})

test.serial('a reload replaces a sick worker first, and the leader last', async (t) => {
  const { world, reload } = await started({ workers: 4, size: 3 })
  const { leader, slots } = world.votes
  const [follower, sick] = slots.filter((each) => each !== leader).map(({ holder }) => holder!)
  const observer = world.processes.find((each) => world.votes.of(each).length === 0)!
  const expected = [sick!, observer, follower!, leader!.holder!].map(({ number }) => number)
  const numbers: number[] = []
  world.observer = { onLaunch: (number) => numbers.push(number) }
  sick!.lose(QUEUE)
  await world.advance(2000)
  await reload('good')
  t.deepEqual(numbers, expected)
})

test.serial('the stale report of a hung leader does not hold up a reload', async (t) => {
  const { world, reload } = await started({ size: 3, workers: 3, hangTimeout: Infinity })
  const leader = world.votes.leader!.holder!
  world.processes.find((each) => each !== leader)!.block(1000, true)
  await world.advance(500)
  leader.block(Infinity)
  await t.throwsAsync(reload('good'), { message: /^all workers are replaced/ })
})

test.serial('a crash during a drain fails the reload, and a rollback cuts it short', async (t) => {
  const { world, supervisor, said, first } = await started({ drainTimeout: 30 * MINUTE_MS })
  first().jobEnd = Infinity
  const failed = t.throwsAsync(supervisor.restart(), { message: /has died/ })
  await world.advance(20_000)
  t.deepEqual(supervisor.awaited(4000), ['process 1 of worker 1 to finish job 1'])
  world.processes[1]!.exit(1)
  await world.finish(failed, 1000)
  await world.advance(3000)
  await world.finish(supervisor.restart({ drainMs: 0 }), MINUTE_MS)
  t.deepEqual(said(), ['process 1 of worker 1 has cut off job 1'])
})

test.serial('a scaling whose new workers fail removes them again', async (t) => {
  const { world, supervisor } = await started()
  world.link = 'lacks ready()'
  const scaled = supervisor.scale(3, { readyMs: 5000 })
  await t.throwsAsync(world.finish(scaled), { message: /5000 ms for worker 2 to call ready/ })
  t.like(supervisor.status(), { length: 1, 0: { pid: 1 } })
})

test.serial('the backoff doubles up to maxRestartDelay, until a process was stable', async (t) => {
  const { world, supervisor, said, first } = await started({ maxRestartDelay: 500 })
  const limits: number[] = []
  world.randomBetween = (_, max) => (limits.push(max), max)
  world.link = 'crashes at once'
  first().exit(1)
  await world.advance(MINUTE_MS, () => limits.length === 5)
  world.link = 'good'
  await world.advance(15_000)
  first().exit(1)
  await world.advance(1000)
  t.deepEqual(limits, [100, 200, 400, 500, 500, 100])
  t.like(supervisor.status()[0], { failures: 1, death: { code: 1 } })
  t.regex(said().join(), /^worker 1 has died 3 times in a row[^,]*, the last [^,]*$/)
})

test.serial('a process whose replica has failed is stopped and restarted', async (t) => {
  const { world, first, health } = await started()
  first().says = { failure: 'the disk is full' }
  await world.advance(5000)
  t.like(health(), { pid: 2, state: 'ready', lastRestart: { cause: 'the disk is full' } })
})

test.serial('a worker is sick while it has three restarts within five minutes', async (t) => {
  const { world, first, health } = await started()
  const sick: boolean[] = []
  for (let minute = 0; minute < 5; minute += 1) {
    if (minute < 3) first().exit(1)
    await world.advance(MINUTE_MS + 1000)
    sick.push(health().problem !== null)
  }
  t.deepEqual(sick, [false, false, true, true, false])
})

test.serial('a worker is sick after ten seconds without a leader', async (t) => {
  const { world, supervisor } = await started({ workers: 2, stallTimeout: Infinity })
  const leader = world.votes.leader!.holder!
  const problem = () => supervisor.health().find(({ pid }) => pid !== leader.pid)?.problem
  leader.block(Infinity, true)
  await world.advance(9500)
  t.is(problem(), null)
  await world.advance(1000)
  t.is(problem(), 'it has had no leader for 10 s')
  const { events, reported } = world.processes.find((each) => each !== leader)!
  for (const inSync of [true, false]) events.onReport({ ...reported!, inSync })
  t.is(problem(), null, 'a leader counts, however short its time')
})

test.serial('a leak shows, and its restart stays on record through reloads', async (t) => {
  const { world, reload, first, health } = await started({ maxMemory: 2 ** 29 })
  first().says = { residentBytes: 2 ** 30 }
  await world.advance(2000)
  t.like(health(), { pid: 1, memoryGrowthBytes: 2 ** 30 - 2 ** 26 })
  await world.advance(20_000)
  await reload('good')
  const lastRestart = { cause: 'exceeding its memory limit with 1024 MiB' }
  t.like(health(), { pid: 3, restarts: 1, lastRestart, memoryGrowthBytes: 0, problem: null })
})

test.serial('the memory limit waits ten seconds after a start, and after a failure', async (t) => {
  const { world, first, said } = await started({ maxMemory: 2 ** 29 })
  first().says = { residentBytes: 2 ** 30 }
  world.link = 'cannot be launched'
  const attempts = () => said().filter((text) => text.includes('is replaced')).length
  for (const count of [1, 2]) {
    await world.advance(count * 10_000 - 1 - world.now())
    t.is(attempts(), count - 1)
    await world.advance(1000)
    t.is(attempts(), count)
  }
})

test.serial('each hang causes one warning, and its end a note', async (t) => {
  const { world, said, first } = await started()
  for (const ms of [9000, 20_000, 20_000]) {
    first().block(ms)
    await world.advance(ms + 1000)
  }
  const pair = [
    'process 1 of worker 1 hangs: its event loop has been blocked for 10000 ms',
    'process 1 of worker 1 runs again',
  ]
  t.deepEqual(said(), [...pair, ...pair])
})

test.serial('a debugger, a slow reader and a pause of the machine are no hang', async (t) => {
  const { world, supervisor, pids } = await started({ workers: 3, hangTimeout: 1000 })
  world.offsetMs += MINUTE_MS
  t.true(supervisor.health().every(({ problem }) => problem === null))
  world.processes[0]!.says = { isDebugged: true }
  world.processes[1]!.isHeldUp = true
  await world.advance(2000)
  for (const child of world.processes.slice(0, 2)) child.block(Infinity)
  await world.advance(5000)
  t.deepEqual(pids(), [1, 2, 3])
})

test.serial('stallTimeout begins anew when a suspended worker has continued', async (t) => {
  const { world, said } = await started({ workers: 2, stallTimeout: 3000 })
  const leader = world.votes.leader!.holder!
  for (const ms of [2500, 2500, 4000]) {
    t.deepEqual(said(), [])
    leader.block(ms, true)
    await world.advance(ms + 1000)
  }
  t.regex(said().join(), /is killed: it was suspended/)
})

test.serial('a process gets all of stopTimeout, and more only while it saves', async (t) => {
  const { world, supervisor } = await started({ workers: 2, stopTimeout: 3100 })
  const [deaf, saving] = world.processes
  deaf!.manner = 'ignores it'
  saving!.save = { ms: MINUTE_MS, fails: false }
  await world.advance(249 - (world.now() % 250))
  const closed = t.throwsAsync(supervisor.close(), { message: /^process 1 [^;]*SIGKILL[^;]*$/ })
  await world.advance(3099)
  t.is(deaf!.death, undefined)
  await world.finish(closed)
  t.is(saving!.death?.code, 0)
})

const IDLE = { requests: 0, jobs: [] }
const FINAL = { running: IDLE, cutOff: IDLE, restMs: 0, lastSave: undefined, isFinal: true }
const [JOB, REQUEST] = [
  { requests: 0, jobs: ['a job'] },
  { requests: 1, jobs: [] },
]
const UNSAVED = 'it has ended without its last backup'
const CUT_OFF = 'it has cut off 1 request'

const EXITS: Record<string, [number | string, Partial<ShutdownReport>, object]> = {
  'code 0 is good': [0, {}, {}],
  'code 143 is good': [143, {}, {}],
  'SIGTERM is good': ['SIGTERM', { isFinal: false }, {}],
  'another code is a failure': [1, {}, { failure: 'it has ended with exit code 1' }],
  'another signal is a failure': ['SIGKILL', {}, { failure: 'it has ended with SIGKILL' }],
  'a job that is given up is only named': [0, { cutOff: JOB }, { cutOff: 'it has cut off a job' }],
  'a job that still runs is only named': [0, { running: JOB }, { cutOff: 'it has cut off a job' }],
  'a lost request is a failure': [0, { cutOff: REQUEST }, { failure: CUT_OFF, cutOff: CUT_OFF }],
  'a request at a signal is a failure': [
    'SIGTERM',
    { running: REQUEST, isFinal: false },
    { failure: CUT_OFF, cutOff: CUT_OFF },
  ],
  'work from before a closed channel may have ended': [
    0,
    { running: REQUEST, lastSave: 'running', isFinal: false },
    {},
  ],
  'a lost write is a failure': [0, { hasCutOffWrites: true }, { failure: 'it has cut off writes' }],
  'a failed last backup is a failure': [0, { lastSave: 'failed' }, { failure: UNSAVED }],
  'an unfinished last backup is a failure': [0, { lastSave: 'running' }, { failure: UNSAVED }],
  'a skipped last backup is left to others': [0, { lastSave: 'due' }, { unsaved: UNSAVED }],
}

for (const [name, [end, shutdown, expected]] of Object.entries(EXITS)) {
  test(`at the end of a stop, ${name}`, (t) => {
    const death =
      typeof end === 'number' ? { code: end, signal: null } : { code: null, signal: end }
    const outcome = outcomeOf('it', death, { ...NO_REPLICA, shutdown: { ...FINAL, ...shutdown } })
    t.deepEqual(outcome, { failure: undefined, unsaved: undefined, cutOff: undefined, ...expected })
  })
}
