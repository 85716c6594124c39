/** What the supervisor makes of closed ports and channels, and of a program that is loading. */
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { ScriptedWorkers } from './scripted-workers.js'
import type { ScriptedProcess } from './scripted-workers.js'

const problems = ({ supervisor }: ScriptedWorkers) =>
  supervisor.health().map(({ problem }) => problem)
const states = ({ supervisor }: ScriptedWorkers) => supervisor.status().map(({ state }) => state)

function started(
  t: ExecutionContext,
  program: (child: ScriptedProcess) => unknown,
  options: ConstructorParameters<typeof ScriptedWorkers>[1] = {},
  flags: object = { hasStrictPorts: true },
): Promise<ScriptedWorkers> {
  return Object.assign(new ScriptedWorkers(t, options, flags), { program }).started()
}

const web = (child: ScriptedProcess) => child.say().listen('port 80').listen('port 81')

test.serial(
  'a worker is sick while it lacks a port or its channel, and keeps running',
  async (t) => {
    const workers = await started(t, web, { workers: 2 })
    const child = workers.child(1)
    child.ports = ['port 81']
    t.deepEqual(problems(workers), ['it no longer listens on port 80', null])
    await workers.advance(60_000)
    t.deepEqual(states(workers), ['starting', 'ready'])
    t.like(workers.statuses.at(-1), { pid: 1, state: 'starting' })
    child.listen('port 80')
    await workers.advance(500)
    t.deepEqual(
      [problems(workers), states(workers)],
      [
        [null, null],
        ['ready', 'ready'],
      ],
    )
    child.isConnected = false
    t.deepEqual(problems(workers), ['it has closed its channel to the primary', null])
    t.deepEqual(child.received, [])
    t.deepEqual(workers.notices, ['note: worker 1 is not ready: it no longer listens on port 80'])
  },
)

test.serial(
  'by default, a program may close a helper port or do without a taken one',
  async (t) => {
    const programs: ((child: ScriptedProcess) => unknown)[] = [
      (child) => web(child).ports.shift(),
      (child) => child.say({ takesJobs: true }).listen('port 80').ports.pop(),
      (child) => child.say().events.onListenError('port 80', 'EADDRINUSE'),
      (child) => (child.say().listen('port 80').ports.pop(), child.events.onReadyMessage()),
    ]
    for (const program of programs) {
      const workers = await started(t, program, { overlap: true, readyTimeout: 20_000 }, {})
      t.deepEqual(problems(workers), [null])
      await workers.msOf(workers.supervisor.restart())
      t.deepEqual([problems(workers), workers.stopped], [[null], [1]])
    }
  },
)

test.serial('by default, a release may move to a random port', async (t) => {
  const workers = await started(t, web, { overlap: true, readyTimeout: 20_000 }, {})
  workers.program = (child) =>
    Object.defineProperty(child, 'portCount', { value: 2 }).say().listen('port 81')
  await workers.msOf(workers.supervisor.restart())
  t.is(workers.notices.at(-1), 'note: no worker listens on port 80 any more')
})

test.serial('by default, a worker without jobs is sick when its last port closes', async (t) => {
  const workers = await started(t, web, { overlap: true, readyTimeout: 20_000 }, {})
  await workers.advance(1000)
  workers.child().ports = []
  t.deepEqual(problems(workers), ['it no longer listens on port 80 and port 81'])
  workers.program = (child) => (web(child).ports = [])
  await workers.msOf(t.throwsAsync(workers.supervisor.restart(), { message: /has closed port/ }))
})

test.serial('a port may pass to another worker', async (t) => {
  const workers = await started(t, (child) => child.say(), { workers: 2 })
  workers.child(1).listen('port 80').ports = []
  t.deepEqual(problems(workers), ['it no longer listens on port 80', null])
  workers.child(2).listen('port 80')
  await workers.advance(60_000)
  t.deepEqual([problems(workers), workers.notices], [[null, null], []])
})

test.serial('with ready(), only the ports that are open at that call must stay open', async (t) => {
  const workers = await started(t, (child) => child.say().listen('port 1'))
  const child = workers.child()
  child.ports = []
  child.say({ serves: true, listensBeforeReady: 2 }).listen('port 2').listen('port 3')
  t.deepEqual(problems(workers), [null])
  child.ports = []
  t.deepEqual(problems(workers), ['it no longer listens on port 2'])
})

test.serial('after a crash, a worker is sick until it has all its ports again', async (t) => {
  const workers = await started(t, web, { overlap: true, readyTimeout: 20_000 })
  await workers.advance(60_000)
  workers.program = () => undefined
  workers.child().exit(1)
  await workers.advance(1000)
  t.like(workers.supervisor.status()[0], { failures: 1 })
  t.deepEqual(problems(workers), ['it has died, and is not ready again yet'])
  workers.child().say().listen('port 81')
  t.deepEqual(problems(workers), ['it does not listen on port 80, unlike the former process'])
  workers.program = (child) => child.say().listen('port 81')
  const reloaded = t.throwsAsync(workers.supervisor.restart(), { message: /on 1 of the 2 ports/ })
  await workers.msOf(reloaded)
})

test.serial('a reload fails if a new process closes a port, and names a changed one', async (t) => {
  const workers = await started(t, web, { overlap: true, readyTimeout: 20_000 })
  workers.program = (child) => (
    web(child).say({ serves: true, listensBeforeReady: 2 }),
    void child.ports.shift()
  )
  const message =
    'worker 1 does not serve: it has closed port 80. If that is on purpose, close it before the first call of ready()'
  await workers.msOf(t.throwsAsync(workers.supervisor.restart(), { message }))
  t.deepEqual(workers.stopped, [2])
  workers.program = (child) => child.say().listen('port 81').listen('port 82')
  await workers.msOf(workers.supervisor.restart())
  t.is(workers.notices.at(-1), 'note: no worker listens on port 80 any more')
  t.deepEqual(problems(workers), [null])
})

test.serial('a reload accepts no failed listen, random port or repeated closing', async (t) => {
  const failing = (child: ScriptedProcess) => {
    child.say({ serves: true }).listen('port 81').events.onListenError('port 80', 'EACCES')
  }
  const random = (child: ScriptedProcess) => {
    Object.defineProperty(child, 'portCount', { value: 2 }).say().listen('port 81')
  }
  const closing = (child: ScriptedProcess) => web(child).ports.shift()
  for (const [program, message] of [
    [failing, /could not listen on port 80 \(EACCES\)/],
    [random, /a random port/],
    [closing, /has closed port 80/],
  ] as const) {
    const workers = await started(t, web, { overlap: true, readyTimeout: 20_000 })
    if (program === closing) workers.child().ports.shift()
    workers.program = program
    await workers.msOf(t.throwsAsync(workers.supervisor.restart(), { message }))
    t.deepEqual(workers.stopped, [2])
  }
})

test.serial('a reload fails for a taken port, even if the former process had none', async (t) => {
  const taken = (child: ScriptedProcess) =>
    child.say().events.onListenError('port 80', 'EADDRINUSE')
  const workers = await started(t, taken, { overlap: true, readyTimeout: 20_000 })
  await workers.msOf(t.throwsAsync(workers.supervisor.restart(), { message: /EADDRINUSE/ }))
})

test.serial('a program that takes jobs or calls ready() may do without a taken port', async (t) => {
  for (const report of [{ serves: true, listensBeforeReady: 1 }, { takesJobs: true }]) {
    const workers = await started(t, (child) =>
      child.say(report).events.onListenError('port 80', 'EADDRINUSE'),
    )
    await workers.msOf(workers.supervisor.restart())
    t.deepEqual(problems(workers), [null])
  }
})

test.serial('a new process must serve if the old one begins to during the overlap', async (t) => {
  const options = { overlap: true, minUptime: 3000, readyTimeout: 20_000 }
  const workers = await started(t, (child) => child.say(), options)
  const reloaded = t.throwsAsync(workers.supervisor.restart(), { message: /does not listen/ })
  await workers.advance(2000)
  workers.child(1).listen('port 80')
  await workers.msOf(reloaded)
  t.deepEqual(workers.stopped, [2])
})

test.serial('it then needs all ports of the old one, and a whole probation', async (t) => {
  const options = { overlap: true, minUptime: 3000 }
  const workers = await started(t, (child) => child.say(), options)
  const reloaded = workers.supervisor.restart()
  await workers.advance(2000)
  for (const pid of [1, 2]) workers.child(pid).listen('port 81')
  await workers.advance(200)
  workers.child(1).listen('port 80')
  await workers.advance(5000)
  workers.child(2).listen('port 80')
  t.is(await workers.msOf(reloaded), 3000)
})

test.serial('a reload fails if a port closes while it watches the singletons', async (t) => {
  const program = (child: ScriptedProcess) => child.say({ takesJobs: true }).listen('port 80')
  const options = { overlap: true, minUptime: 3000, readyTimeout: 20_000 }
  const workers = await started(t, program, options)
  const reloaded = t.throwsAsync(workers.supervisor.restart(), { message: /closed port 80/ })
  await workers.msUntil(() => workers.stopped.length, 60_000)
  await workers.advance(1000)
  workers.child(2).ports = []
  await workers.msOf(reloaded)
})

test.serial('it also fails if that port is of a worker without jobs', async (t) => {
  const program = (child: ScriptedProcess) =>
    child.pid % 2 === 1 ? child.say().listen('port 80') : child.say({ takesJobs: true })
  const options = { workers: 2, overlap: true, minUptime: 3000, readyTimeout: 20_000 }
  const workers = await started(t, program, options)
  const reloaded = t.throwsAsync(workers.supervisor.restart(), { message: /closed port 80/ })
  await workers.msUntil(() => workers.stopped.length === 2, 60_000)
  await workers.advance(1000)
  workers.child(3).ports = []
  await workers.msOf(reloaded)
})

test.serial('a singleton has a probation after the last old process has stopped', async (t) => {
  const program = (child: ScriptedProcess) => child.say({ takesJobs: true })
  const workers = await started(t, program, { overlap: true, minUptime: 3000 })
  const reloaded = t.throwsAsync(workers.supervisor.restart(), { message: /has died/ })
  await workers.msUntil(() => workers.stopped.length, 60_000)
  await workers.advance(2900)
  workers.child(2).exit(1)
  await workers.msOf(reloaded)
})

test.serial('the hooks of signal-exit double the stop timeout', async (t) => {
  const workers = await started(t, web, { stopTimeout: 10_000 })
  const child = Object.assign(workers.child(), { obeys: false })
  const closed = workers.supervisor.close()
  await workers.msUntil(() => child.received.includes('SIGTERM'), 60_000)
  for (const ms of [7000, 1000]) {
    await workers.advance(ms)
    child.beat({ runsExitHooks: true })
  }
  t.is(await workers.msOf(closed), 12_000)
})

test.serial('with a hang timeout, a reload fails if a singleton hangs at its start', async (t) => {
  const program = (child: ScriptedProcess) => child.say({ takesJobs: true }).beat()
  const workers = await started(t, program, { overlap: true }, { hangMs: 5000 })
  await workers.msOf(t.throwsAsync(workers.supervisor.restart(), { message: /was blocked/ }))
  t.deepEqual(workers.stopped, [1, 2])
})

test.serial('a process may replace a port, but is sick if it could open none', async (t) => {
  const workers = await started(t, (child) => child.say())
  const child = workers.child()
  child.events.onListenError('port 80', 'EADDRINUSE')
  t.deepEqual(problems(workers), [
    'it could not listen on port 80 (EADDRINUSE). If it needs no port, call ready()',
  ])
  child.listen('port 81').ports = []
  child.listen('port 82')
  t.deepEqual(problems(workers), [null])
})

test.serial('ports that belong to one process or one task are not expected later', async (t) => {
  const workers = await started(
    t,
    (child) => child.say().listen('port 80').listen(`port 900${child.pid}`),
    { workers: 2, overlap: true },
  )
  workers.child().listen('port 3306').ports.pop()
  t.deepEqual(problems(workers), [null, null])
  workers.child().exit(1)
  await workers.advance(1000)
  t.deepEqual(problems(workers), [null, null])
  t.is(await workers.msOf(workers.supervisor.restart()), 1000)
  workers.child().listen('port 3306')
  await workers.advance(11_000)
  workers.child().ports.pop()
  t.true(problems(workers).includes('it no longer listens on port 3306'))
})

test.serial('a release that adds a port takes over when it has the old one too', async (t) => {
  const workers = await started(t, (child) => child.say().listen('port 80'), { overlap: true })
  workers.program = (child) => child.say().listen('port 81')
  const reloaded = workers.supervisor.restart()
  await workers.advance(9000)
  t.deepEqual([workers.stopped, workers.awaited], [[], 'worker 1 to listen on port 80'])
  workers.child().listen('port 80')
  t.is(await workers.msOf(reloaded), 0)
})

test.serial('a worker that a crash has moved to other data is sick until a reload', async (t) => {
  const workers = await started(t, web, { overlap: true })
  workers.program = (child) => web(child).events.onMove('moves')
  workers.child().exit(1)
  await workers.advance(60_000)
  t.regex(problems(workers).join(), /restarted with other data/)
  await workers.msOf(workers.supervisor.restart())
  t.deepEqual(problems(workers), [null])
})

test.serial('a worker that is starting is sick only after readyTimeout', async (t) => {
  const workers = new ScriptedWorkers(t, { workers: 2, readyTimeout: 20_000 })
  workers.program = (child) => child.pid === 1 && child.say()
  const start = workers.supervisor.start()
  await workers.advance(1000)
  t.deepEqual(problems(workers), [null, null])
  await workers.advance(20_000)
  t.regex(problems(workers)[1]!, /^it is not ready: /)
  workers.child(2).say()
  await workers.msOf(start)
  t.deepEqual([problems(workers), workers.supervisor.isStarting], [[null, null], false])
})

test.serial('a process may block for readyTimeout until it serves or takes jobs', async (t) => {
  for (const [program, ms] of [
    [(child) => child.say(), 30_000],
    [(child) => child.say().listen(), 3500],
    [(child) => child.say({ takesJobs: true }), 3500],
  ] as [(child: ScriptedProcess) => ScriptedProcess, number][]) {
    const workers = new ScriptedWorkers(t, { readyTimeout: 30_000 }, { hangMs: 2000 })
    workers.program = (child) => program(child).beat()
    void workers.supervisor.start()
    t.is(await workers.msUntil(() => workers.child(1).received.length, 60_000), ms)
  }
})
