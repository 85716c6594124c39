/** The exact times and texts of starts, deaths, hangs and stops. */
import { ScriptedWorkers } from './scripted-workers.js'
import { getEventListeners } from 'node:events'
import test from 'ava'
import { realMachine } from '../../../lib/cluster/real-machine.js'
import { RestartHistory } from '../../../lib/cluster/supervisor/restart-history.js'
import { causeOfDeath } from '../../../lib/cluster/worker-status.js'
import { outcomeOf } from '../../fake-process.js'

const problemIn = ({ supervisor }: ScriptedWorkers) => supervisor.health()[0]?.problem

test.serial('a slow start names the waiting workers, and a reason that they share', async (t) => {
  const [absent, behind] = [{ replica: 0, inSync: false }, { inSync: false }]
  for (const [waitsForReady, first, third, reason, missing] of [
    [
      false,
      absent,
      absent,
      ': their program has not called open or join, or that call waits',
      'its program has not called open or join, or that call waits',
    ],
    [false, behind, absent, '', 'its replica is not in sync'],
    [true, behind, {}, '', 'its replica is not in sync'],
    [
      true,
      {},
      {},
      ": --wait-ready requires a call of ready() or process.send('ready')",
      "it has not called ready() or process.send('ready'), which --wait-ready requires",
    ],
  ] as const) {
    const site = new ScriptedWorkers(t, { workers: 3, readyTimeout: 10_001 }, { waitsForReady })
    site.program = (child) => child.say([first, { serves: true }, third][child.pid - 1])
    void site.supervisor.start()
    t.is(await site.msUntil(() => site.notices.length), 10_000)
    t.deepEqual(site.notices, [`warning: workers 1, 3 are not ready yet${reason}`])
    t.deepEqual(site.supervisor.awaited(10_000), [`worker 1 to become ready: ${missing}`])
    t.deepEqual([site.supervisor.awaited(10_001), problemIn(site)], [[], null])
    await site.advance(1)
    t.is(problemIn(site), `it is not ready: ${missing}`)
  }
})

test.serial(
  'a start waits for minUptime unless the worker serves, and leaves nothing',
  async (t) => {
    for (const [minUptime, serves, ms] of [
      [undefined, false, 0],
      [200, false, 200],
      [11_000, false, 11_000],
      [200, true, 0],
    ] as const) {
      const { signal } = new AbortController()
      const site = new ScriptedWorkers(t, { minUptime, signal })
      site.program = (child) => child.say({ serves })
      const started = site.supervisor.start()
      t.is(await site.msOf(started), ms)
      t.like(await started, [{ replica: 1 }])
      await site.supervisor.close()
      t.deepEqual([site.notices, site.timers.size, getEventListeners(signal, 'abort')], [[], 0, []])
    }
  },
)

test.serial('a start fails at the third death, at an abort, and at a close', async (t) => {
  const site = new ScriptedWorkers(t)
  site.program = (child) => child.say({ inSync: false, exception: 'Oops\nstack' }).exit(7)
  const started = site.supervisor.start()
  await site.advance()
  t.deepEqual(
    [site.awaited, problemIn(site)],
    ['worker 1 to restart', 'it has died, and is not ready again yet'],
  )
  const message =
    'worker 1 has died 3 times in a row, the last time with exit code 7; see its output:\nOops\nstack'
  await t.throwsAsync(site.msOf(started), { code: 'WORKER_FAILED', message })
  await site.advance(5)
  t.deepEqual(site.supervisor.health(), [
    {
      worker: 1,
      pid: null,
      state: 'waiting',
      release: null,
      uptimeMs: null,
      restarts: 3,
      lastRestart: { cause: 'exit code 7 (Oops)', agoMs: 5 },
      memoryBytes: null,
      memoryGrowthBytes: null,
      eventLoopDelayMs: null,
      offers: [],
      problem: 'it was restarted at least 3 times in the last 5 minutes',
    },
  ])
  site.program = undefined
  const controller = new AbortController()
  const outcomes = [controller.signal, undefined].map((signal) =>
    outcomeOf(site.supervisor.restart(signal)),
  )
  t.is(site.children.length, 4)
  controller.abort(new Error('enough'))
  t.false(site.supervisor.isClosing)
  await site.supervisor.close()
  t.deepEqual(
    outcomes.map((outcome) => outcome()),
    ['enough', 'the workers were closed before the start or restart had finished'],
  )
  t.deepEqual([site.notices, problemIn(site), site.supervisor.isClosing], [[], null, true])
  await t.throwsAsync(site.supervisor.scale(2), { code: 'WORKER_FAILED' })
})

test.serial('the backoff doubles up to maxRestartDelay, until a process was stable', async (t) => {
  for (const minUptime of [undefined, 12_000]) {
    const site = new ScriptedWorkers(t, { maxRestartDelay: 500, minUptime })
    site.program = (child) => child.say().listen()
    await site.started()
    const [ranges, stableMs] = [[] as string[], minUptime ?? 10_000]
    site.machine.randomBetween = (min, max) => ranges.push(`${min}-${max}`) && 1
    site.supervisor.onNotice(() => t.fail())()
    for (const lifeMs of [0, 0, 0, stableMs - 1, stableMs]) {
      await site.advance(lifeMs)
      site.child().exit(null, 'SIGSEGV')
      await site.advance(1)
    }
    t.deepEqual(ranges, ['50-100', '100-200', '200-400', '250-500', '50-100'])
    t.deepEqual(site.notices, [
      'warning: worker 1 has died 3 times in a row, the last time with SIGSEGV',
    ])
    t.is(site.supervisor.health()[0]?.lastRestart?.cause, 'SIGSEGV')
  }
  t.is(realMachine(undefined as never).randomBetween(4, 4), 4)
  t.is(causeOfDeath(undefined), 'exit code unknown')
})

test.serial('restarts are frequent while the last three are within five minutes', (t) => {
  const history = new RestartHistory()
  for (const at of [1, 2, 3, 4]) history.add(at, '')
  t.deepEqual(
    [4, 300_001, 300_002].map((now) => history.isFrequent(now)),
    [true, true, false],
  )
})

test.serial(
  'status and health show the current process, and each change is one event',
  async (t) => {
    const site = new ScriptedWorkers(t)
    site.program = (child) => child.beat({ residentBytes: 1 }).say().beat({ residentBytes: 10 })
    await site.started()
    t.like(site.statuses[0], {
      state: 'starting',
      replica: undefined,
      role: undefined,
      votes: false,
      leads: false,
    })
    const leader = { role: 'leading', votes: [1], leads: true } as const
    site.statuses.length = 0
    site.child().say(leader).say(leader).beat({ residentBytes: 25, delayMs: 7 })
    t.deepEqual(site.statuses, [
      {
        ...leader,
        number: 1,
        state: 'ready',
        pid: 1,
        replica: 1,
        votes: true,
        failures: 0,
        death: undefined,
      },
    ])
    t.like(site.supervisor.health(), [
      {
        pid: 1,
        release: '/a.js',
        uptimeMs: 1000,
        memoryBytes: 25,
        memoryGrowthBytes: 15,
        eventLoopDelayMs: 7,
        problem: null,
      },
    ])
    site.child().say({ excessiveBytes: 1 })
    t.is(problemIn(site), 'it has exceeded its memory limit')
    site.child().say({ failure: 'full' }).say({ failure: 'full' })
    t.deepEqual([problemIn(site), site.child().received], ['full', ['SIGTERM']])
    await site.advance(100)
    t.deepEqual([problemIn(site), site.statuses.at(-1)?.death?.error?.message], [null, 'full'])
    site.child().events.onObjection('wrong data')
    await site.advance()
    t.deepEqual(site.statuses.at(-1)?.death, {
      code: null,
      signal: 'SIGKILL',
      error: new Error('wrong data'),
    })
  },
)

test.serial(
  'a blocked process causes a warning after ten seconds, and is killed at its limit',
  async (t) => {
    const site = await new ScriptedWorkers(t, {}, { hangMs: 12_000 }).started()
    site.child().listen().beat().isConnected = false
    await site.advance(15_000)
    t.deepEqual(site.notices.splice(0), [
      'note: worker 1 is not ready: it has closed its channel to the primary',
    ])
    site.child().isConnected = true
    // One heartbeat and one check may pass before the block begins.
    t.is(await site.msUntil(() => site.notices.length), 11_500)
    t.like(site.supervisor.health(), [
      {
        state: 'hung',
        eventLoopDelayMs: 10_000,
        problem: 'its event loop has been blocked for 10 s',
      },
    ])
    site.child().beat().kill = () => undefined
    await site.advance(15_000)
    site.child().exit(null)
    const hangs =
      'warning: worker 1 hangs: the event loop of process 1 has been blocked for 10000 ms'
    t.deepEqual(site.notices, [
      hangs,
      'note: worker 1: process 1 runs again',
      hangs,
      'warning: worker 1 is killed: the event loop of process 1 has been blocked for 12000 ms',
    ])
    t.is(
      causeOfDeath(site.statuses.at(-1)?.death),
      'SIGKILL, because its event loop was blocked for 12000 ms',
    )
  },
)

test.serial(
  'a suspended voter that blocks the others is killed once, after stallTimeout',
  async (t) => {
    for (const stallTimeout of [2000, Infinity]) {
      const site = await new ScriptedWorkers(t, { workers: 2, stallTimeout }).started()
      site.machine.stoppedAmong = () => t.fail('all are in sync')
      await site.advance(500)
      if (stallTimeout !== Infinity) site.machine.stoppedAmong = (pids) => pids.slice(1)
      site.child(1).say({ inSync: false })
      site.child(2).say({ votes: [1] }).kill = () => undefined
      t.is(await site.msUntil(() => site.stopped.length), stallTimeout + 500)
      await site.advance(1000)
      const warning =
        'warning: worker 2 is replaced: process 2 was stopped, and the other workers had no leader'
      t.deepEqual(site.notices, stallTimeout === Infinity ? [] : [warning])
    }
  },
)

test.serial('an exit tells what it has cut off, or may have', async (t) => {
  const [one, jobs] = [
    { requests: 1, jobs: [] },
    { requests: 2, jobs: ['a', 'b'] },
  ]
  const name = 'cutOff: process 2 of worker 2 has'
  for (const [heartbeat, code, drainMs, ...notices] of [
    [{}, 0, 0],
    [{}, 143, 0],
    [{}, null, 0],
    [{}, 1, 0, `${name} ended with exit code 1, which may have cut off its work`],
    [{ running: one }, 0, 0, `${name} ended with exit code 0, which may have cut off 1 request`],
    [{ cutOff: one }, 1, 0, `${name} cut off 1 request`],
    [{ cutOff: jobs }, 0, 5, `${name} cut off a, b, 2 requests`],
    [
      { cutOff: jobs },
      0,
      0,
      `${name} cut off a, b, 2 requests`,
      'note: to let the jobs finish in a reload, use --drain-timeout',
    ],
  ] as const) {
    const site = await new ScriptedWorkers(t, { workers: 2 }, { drainMs }).started()
    site.child().beat(heartbeat).obeys = false
    void site.supervisor.scale(1)
    await site.advance()
    t.is(
      site.awaited,
      `process 2 of worker 2 to ${'running' in heartbeat ? 'finish 1 request' : 'exit'}`,
    )
    site.child().exit(code, code === null ? 'SIGTERM' : null)
    t.deepEqual(site.notices, notices)
  }
})

test.serial(
  'stopTimeout follows the time for jobs, which a later call can only shorten',
  async (t) => {
    for (const [laterMs, ms] of [
      [undefined, 2000],
      [9000, 2000],
      [500, 500],
    ] as const) {
      const site = await new ScriptedWorkers(
        t,
        { workers: 2, stopTimeout: 300 },
        { drainMs: 4000 },
      ).started()
      site.child().beat()
      const scaled = site.supervisor.scale(1)
      await site.advance(2000)
      t.is(site.awaited, 'process 2 of worker 2 to exit, but its event loop is blocked')
      t.is(await site.msOf(site.supervisor.withDrain(laterMs, () => scaled)), ms + 300)
      t.deepEqual(site.child().received, ['drain 4000', 'endDrain', 'SIGKILL'])
      t.regex(
        site.notices[0]!,
        /^warning: worker 2 is killed: process 2 has not ended within 300 ms/,
      )
    }
  },
)

test.serial('the latest pending call sets the time for jobs, which needs a channel', async (t) => {
  const site = await new ScriptedWorkers(
    t,
    { workers: 4, stopTimeout: 0 },
    { drainMs: 9 },
  ).started()
  const { supervisor } = site
  for (const child of site.children) child.beat().isConnected = child.pid !== 2
  const ends: (() => void)[] = []
  for (const ms of [10, 20, 30])
    void supervisor.withDrain(ms, () => new Promise((end) => ends.push(end)))
  await supervisor.withDrain(40, async () => undefined)
  await site.msOf(supervisor.scale(3))
  for (const end of ends) end()
  await site.msOf(supervisor.scale(1))
  t.deepEqual(
    site.children.map(({ received }) => received[0]),
    [undefined, 'SIGTERM', 'drain 9', 'drain 30'],
  )
  t.regex(
    site.notices.join(),
    /note: --drain-timeout has no effect on process 2 of worker 2: it has not started/,
  )
})

test.serial('at a close, ports stay open for earlier jobs only on demand', async (t) => {
  for (const [keepPortsOpen, jobs, isOpen] of [
    [true, [], false],
    [true, ['job'], true],
    [undefined, ['job'], false],
  ] as const) {
    const site = await new ScriptedWorkers(t, { workers: 3, keepPortsOpen }).started()
    for (const child of site.children) child.obeys = false
    const leader = site
      .child(1)
      .say({ leads: true })
      .beat({ running: { requests: 0, jobs: ['own'] } })
    site.child(2).say({ haveRequestsEnded: true }).beat()
    void site.supervisor.close()
    site
      .child(3)
      .say()
      .beat({ running: { requests: 0, jobs } })
    await site.advance()
    t.deepEqual(leader.received, [])
    site.child(3).say({ haveRequestsEnded: true })
    await site.advance()
    t.deepEqual(leader.received, [`closing ${isOpen}`])
    site.supervisor.stopAll()
    t.deepEqual(
      [site.stopped, site.child(3).received],
      [
        [2, 3, 1],
        ['closing false', 'SIGTERM'],
      ],
    )
  }
})
