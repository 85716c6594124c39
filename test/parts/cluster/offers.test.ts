/** Only an observed fault or a demand of the user fails a command. A guess causes a message. */
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { ScriptedWorkers } from './scripted-workers.js'
import type { ScriptedProcess } from './scripted-workers.js'

type Program = (child: ScriptedProcess) => unknown

const MAILS = 'the consumer of /queues/mails'
const STRICT = { hasStrictPorts: true }
const SAME = { ...STRICT, needsSamePorts: true }

function started(t: ExecutionContext, program: Program, flags = {}, workers = 1) {
  const options = { workers, overlap: true, readyTimeout: 20_000 }
  return Object.assign(new ScriptedWorkers(t, options, flags), { program }).started()
}

const problems = ({ supervisor }: ScriptedWorkers) =>
  supervisor.health().map(({ problem }) => problem)
const reload = (site: ScriptedWorkers) => site.msOf(site.supervisor.restart())
const listening = (port: string) => (child: ScriptedProcess) => child.say().listen(port)
const probe = (child: ScriptedProcess) => child.listen('port 80').ports.pop()
const working =
  (...work: string[]) =>
  (child: ScriptedProcess) =>
    child.say({ work, takesJobs: work.length > 0 })

test.serial('a test for a free port makes no worker sick, and fails no reload', async (t) => {
  for (const isAtStart of [true, false]) {
    const site = await started(t, (child) => (child.say(), isAtStart && probe(child)))
    probe(site.child())
    t.deepEqual(problems(site), [null])
    await site.advance(500)
    t.is(await reload(site), 500)
    site.child().exit(1)
    await site.advance(2000)
    t.deepEqual([problems(site), site.notices], [[null], []])
  }
})

test.serial('a crash right after a test for a free port demands no port later', async (t) => {
  const site = await started(t, (child) => probe(child.say()))
  probe(site.child())
  site.child().isConnected = false
  site.child().exit(1)
  await site.advance(2000)
  t.deepEqual([problems(site), site.notices], [[null], []])
})

for (const when of ['before', 'at', 'after'])
  test.serial(`a test for a free port ${when} the start of a reload demands no port`, async (t) => {
    const site = await started(t, working(MAILS))
    const old = site.child()
    if (when !== 'after') old.listen('port 80')
    if (when === 'before') old.ports = []
    const reloaded = site.supervisor.restart()
    await site.advance(100)
    if (when === 'after') old.listen('port 80')
    await site.advance(100)
    old.ports = []
    await site.msOf(reloaded)
    site.program = (child) => child.say()
    site.child().exit(1)
    await site.advance(2000)
    t.deepEqual([site.stopped, problems(site)], [[1], [null]])
  })

test.serial('a test in one worker does not excuse another one from its port', async (t) => {
  const site = await started(
    t,
    (child) => (child.pid === 1 ? child.say().listen() : child.say()),
    {},
    2,
  )
  probe(site.child(2))
  await site.advance(2000)
  site.program = (child) => child.say()
  site.child(1).exit(1)
  await site.advance(2000)
  t.deepEqual(problems(site), ['it has died, and is not ready again yet', null])
})

for (const [evidence, confirm] of Object.entries<(site: ScriptedWorkers) => unknown>({
  'a client has connected': (site) => site.child().events.onConnection('port 80'),
  'it was open for a second': (site) => site.advance(1000),
  'the program has announced that it is ready': (site) => site.child().events.onReadyMessage(),
  'the process before a reload had it': reload,
  'the process before a crash had it': (site) => {
    site.child().events.onConnection('port 80')
    site.child().exit(1)
    return site.advance(1000)
  },
}))
  test.serial(`the only port must stay open once ${evidence}`, async (t) => {
    const site = await started(t, listening('port 80'))
    await confirm(site)
    site.child().ports = []
    t.deepEqual(problems(site), ['it no longer listens on port 80'])
  })

test.serial('a port whose listen precedes ready() must stay open', async (t) => {
  const site = await started(t, (child) =>
    child.say({ serves: true, listensBeforeReady: 1 }).listen('port 80'),
  )
  site.child().ports = []
  t.deepEqual(problems(site), ['it no longer listens on port 80'])
})

test.serial('a reload fails if the new process closes the port of a young one', async (t) => {
  const site = await started(t, listening('port 80'))
  site.program = (child) => probe(child.say())
  await site.msOf(t.throwsAsync(site.supervisor.restart(), { message: /has closed port 80/ }))
})

test.serial('without overlap too, a new process must keep the port of a young one', async (t) => {
  const site = await started(t, listening('port 80'), { overlaps: false })
  await reload(site)
  site.child().ports = []
  t.deepEqual(problems(site), ['it no longer listens on port 80'])
})

test.serial('a port that was tested before another one must stay open later', async (t) => {
  const site = await started(
    t,
    (child) => (probe(child.say()), child.listen('port 81').listen('port 80')),
    STRICT,
  )
  site.child().ports.pop()
  t.deepEqual(problems(site), ['it no longer listens on port 80'])
})

test.serial(
  'a closed channel makes a worker sick, but fails no reload if it had no port',
  async (t) => {
    const disconnecting = (program: Program) => (child: ScriptedProcess) => {
      program(child)
      Object.assign(child, { isConnected: false, ports: [] })
    }
    const site = await started(
      t,
      disconnecting((child) => child.say({ isPinged: false })),
    )
    await site.advance(5000)
    t.deepEqual(problems(site), ['it has closed its channel to the primary'])
    t.like(site.supervisor.status(), [{ state: 'starting' }])
    t.deepEqual(site.notices, [
      'note: worker 1 is not ready: it has closed its channel to the primary',
    ])
    await t.notThrowsAsync(reload(site))
    for (const [program, flags] of [
      [listening('port 80'), {}],
      [(child: ScriptedProcess) => child.say({ serves: true }).listen('port 80'), {}],
      [working(MAILS), STRICT],
    ] as const)
      t.deepEqual(problems(await started(t, disconnecting(program), flags)), [
        'it has closed its channel to the primary',
      ])
  },
)

test.serial('a reload waits for a queue of the old process', async (t) => {
  const site = await started(t, working(MAILS))
  site.program = working()
  const reloaded = site.supervisor.restart()
  await site.advance(9000)
  t.deepEqual([site.stopped, site.awaited], [[], `worker 1 to start ${MAILS}`])
  working(MAILS)(site.child())
  await site.msOf(reloaded)
  t.deepEqual([site.stopped, site.notices], [[1], []])
})

test.serial('a reload names a queue that has lost its workers, and waits only once', async (t) => {
  const site = await started(t, working(MAILS, "the schedule 'a'"), {}, 3)
  site.program = working("the schedule 'a'")
  t.is(await reload(site), 10_000 + 2 * 500 + 1000)
  t.deepEqual(site.notices, [`note: no worker runs ${MAILS} any more`])
  t.deepEqual(site.supervisor.health()[0]?.offers, ["the schedule 'a'"])
})

test.serial('a reload does not wait for a queue that belongs to one process', async (t) => {
  const own = ({ pid }: ScriptedProcess): string => `the consumer of /queues/replies-${pid}`
  const single = await started(t, (child) => working(MAILS, own(child))(child))
  t.is(await reload(single), 500 + 1000)
  const several = await started(t, (child) => working(MAILS, own(child))(child), {}, 2)
  several.program = working(MAILS)
  t.is(await reload(several), 2 * 500 + 1000)
})

test.serial('after ready(), a reload names a lost queue without waiting for it', async (t) => {
  const site = await started(t, working(MAILS))
  site.program = (child) => child.say({ serves: true, work: [] })
  t.is(await reload(site), 500 + 1000)
  t.deepEqual(site.notices, [`note: no worker runs ${MAILS} any more`])
})

test.serial('with --strict-ports, a release may move to another port', async (t) => {
  const site = await started(t, listening('port 80'), STRICT)
  site.program = listening('port 81')
  await reload(site)
  t.is(site.notices.at(-1), 'note: no worker listens on port 80 any more')
  t.deepEqual(problems(site), [null])
})

test.serial('with --same-ports, only a call of ready() may replace a port', async (t) => {
  // The second worker has no port.
  const only = (port: string, serves?: true) => (child: ScriptedProcess) =>
    child.pid === 2 ? child.say() : child.say({ serves }).listen(port)
  for (const workers of [1, 2]) {
    const site = await started(t, only('the socket /a'), SAME, workers)
    await site.advance(10_000)
    site.program = listening('the socket /b')
    const message = /not listen on the socket \/a, which --same-ports requires/
    await site.msOf(t.throwsAsync(site.supervisor.restart(), { message }))
    t.deepEqual(site.stopped, [workers + 1])
    site.program = only('the socket /b', true)
    await reload(site)
    t.is(site.notices.at(-1), 'note: no worker listens on the socket /a any more')
  }
})

test.serial('the reason why a worker is not ready names the state of its session', async (t) => {
  const data = [{ place: 'a:1', id: undefined }]
  for (const [report, reason] of [
    [{ data, clientState: 'suspended' }, 'the session of its client is suspended'],
    [{ data }, 'its session has ended'],
  ] as const) {
    const site = await started(t, (child) => child.say())
    site.child().say({ ...report, replica: 0, inSync: false })
    await site.advance(10_000)
    t.deepEqual(problems(site), [`it is not ready: ${reason}`])
  }
})

test.serial('a port that opens after ready() may close again, even if strict', async (t) => {
  const program = (child: ScriptedProcess) =>
    probe(child.say({ serves: true, listensBeforeReady: 0 }))
  t.deepEqual(problems(await started(t, program, STRICT)), [null])
})

test.serial('the ten seconds of a task’s port begin anew each time that it opens', async (t) => {
  const site = await started(t, listening('port 81'), STRICT)
  probe(site.child())
  await site.advance(11_000)
  site.child().listen('port 80')
  await site.advance(1000)
  site.child().ports.pop()
  t.deepEqual(problems(site), [null])
})

test.serial('a tested port does not count as lost when the channel closes later', async (t) => {
  const program: Program = (child) => probe(child.say({ isPinged: false }))
  const options = { workers: 1, overlap: true, readyTimeout: 20_000, minUptime: 3000 }
  const site = await Object.assign(new ScriptedWorkers(t, options), { program }).started()
  const reloaded = site.supervisor.restart()
  await site.advance(2000)
  site.child().isConnected = false
  await site.msOf(reloaded)
  t.deepEqual(site.stopped, [1])
})

test.serial('a failed listen is forgotten when another one succeeds', async (t) => {
  const site = await started(t, (child) => child.say().listen().listen())
  site.program = (child) => {
    child.say().events.onListenError('port 80', 'EADDRINUSE')
    child.listen()
  }
  await site.msOf(t.throwsAsync(site.supervisor.restart(), { message: /on 1 of the 2 ports/ }))
})

test.serial('after a restart, a port needs as many workers as the new release has', async (t) => {
  const site = new ScriptedWorkers(t, { workers: 3 }, STRICT)
  site.program = (child) => {
    child.say({ serves: true, listensBeforeReady: 1 })
    if (child.pid !== 6) child.listen('port 80')
  }
  await site.started()
  await reload(site)
  t.deepEqual(problems(site), [null, null, null])
  site.child(4).ports = []
  t.is(problems(site)[0], 'it no longer listens on port 80')
})

test.serial('a process that is stopping excuses no other one from serving', async (t) => {
  const site = new ScriptedWorkers(t, { workers: 2 })
  site.program = (child) => (child.pid === 1 ? child.say().listen() : child.say())
  await site.started()
  site.child(1).obeys = false
  site.child(1).say({ failure: 'full' })
  site.child(2).exit(1)
  await site.advance(1000)
  t.like(site.supervisor.status(), [{ state: 'stopping' }, { state: 'starting' }])
})

test.serial('a process that was never ready may block for readyTimeout at any time', async (t) => {
  const site = new ScriptedWorkers(t, { readyTimeout: 20_000 }, { hangMs: 2000 })
  site.program = undefined
  void site.supervisor.start()
  await site.advance(30_000)
  site.child().beat()
  t.is(await site.msUntil(() => site.child(1).received.length, 60_000), 21_500)
})
