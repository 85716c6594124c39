// When `vivarium lock` starts its command, gives up or passes a signal on, and what it reports.
import type { ExecutionContext } from 'ava'
import { Servers, Stage, fakeGuard } from './stage.js'
import type { Flags } from '../../../lib/cli/command.js'
import { lock } from '../../../lib/cli/lock/lock.js'
import { onUnix } from '../../systems.js'

const test = onUnix.serial
const OWN = '7-lock-0000000009'
const [FIRST, SECOND] = ['5-lock-0000000001', '6-lock-0000000002']
const WAITS = `vivarium: waits for the lock /a: ${FIRST} holds it\n`
const LOST = '75 LOCK_LOST: job was ended, because the lock /a is lost or in doubt:'

/** With a session of 12 s, a heartbeat is due each second, and a lease lasts 11 s. */
function scene(t: ExecutionContext, ...before: string[]) {
  const stage = new Stage(t, { env: { KEPT: '1' } })
  const names = new Set([...before, OWN])
  const servers = new Servers(t, ({ kind, path = '' }) => {
    if (kind === 'exists' && !names.has(path.slice('/a/'.length))) return -101
    return { path: `/a/${OWN}`, children: [...names] }
  })
  const begin = (flags: Flags = {}): Promise<void> => {
    stage.begin((output) => lock({ connect: 'a:1,b:1', ...flags }, ['/a', 'job', '-x'], output))
    return stage.advance()
  }
  const remove = (name: string): Promise<void> => {
    names.delete(name)
    servers.notify('NodeDeleted', `/a/${name}`)
    return stage.advance()
  }
  return { stage, servers, guard: fakeGuard(t), begin, remove }
}

test('the command gets its token and each new lease, and its end releases the lock', async (t) => {
  const { stage, servers, guard, begin } = scene(t)
  const start = stage.now
  const at = (ms: number): object => ({ mono: start + ms, wall: start + ms })
  await begin({ wait: '0.5s' })
  await stage.advance(5005)
  const env = { KEPT: '1', VIVARIUM_LOCK_TOKEN: '42' }
  t.deepEqual(guard.got, [
    { kind: 'run', words: ['job', '-x'], env, end: at(11_000), graceMs: 1800 },
    ...[11_000, 11_000, 11_000, 12_001, 13_002].map((ms) => ({ kind: 'lease', end: at(ms) })),
  ])
  t.deepEqual(servers.handshakes, ['a:1 20000'])
  t.like(servers.requests.slice(0, 4), [
    { kind: 'create2', path: '/a/7-lock-', flags: 3 },
    { operations: [{ kind: 'check', path: `/a/${OWN}`, version: -1 }] },
    { kind: 'getChildren2', watch: false },
    { kind: 'exists', watch: true },
  ] as unknown[])
  guard.emit('message', { kind: 'lingering' })
  guard.emit('message', { kind: 'ended', exitCode: 7 })
  t.deepEqual((await stage.end()).slice(1), [
    'vivarium: holds /a until the processes end that job has left running\n',
    '7',
  ])
  t.deepEqual([servers.requests.at(-1), stage.leftovers()], [{ kind: 'closeSession' }, []])
  t.notThrows(() => process.stderr.emit('error', new Error('EPIPE')))
})

for (const [report, end] of [
  [{ kind: 'lapsed' }, `${LOST} no quorum has confirmed it in time`],
  [
    { kind: 'failed', code: 'ENOENT' },
    '127 ENOENT: job cannot be started: there is no such program',
  ],
  [{ kind: 'failed', code: 'EACCES', reason: 'why' }, '126 EACCES: job cannot be started: why'],
] as const) {
  test(`\`lock\` ends with ${end}`, async (t) => {
    const { stage, guard, begin } = scene(t)
    await begin()
    guard.emit('message', report)
    t.deepEqual(await stage.end(), [20, end])
  })
}

test('a waiter says once who is ahead, and starts as soon as its turn comes', async (t) => {
  const { stage, guard, begin, remove } = scene(t, FIRST, SECOND)
  await begin()
  await stage.advance(2500)
  await remove(SECOND)
  t.deepEqual(stage.take(), [WAITS.replace('\n', ', and 1 more came earlier\n')])
  t.deepEqual(guard.got, [])
  await remove(FIRST)
  t.like(guard.got, [{ kind: 'run' }] as unknown[])
})

test('a waiter gives up after --wait, with --nonblock, and without its znode or session', async (t) => {
  const { stage, servers, guard, begin, remove } = scene(t, FIRST)
  const taken = `LOCK_TAKEN: the lock /a is not free: ${FIRST} holds it`
  await begin({ nonblock: true })
  t.deepEqual(await stage.end(), [0, `1 ${taken}`])
  await begin({ wait: '1.5s', 'conflict-exit-code': '255' })
  t.deepEqual(await stage.end(), [1501, WAITS, `255 ${taken}`])
  await begin()
  servers.state = 'down'
  servers.drop()
  const [ms, ...printed] = await stage.end()
  t.true(Number(ms) > 11_900 && Number(ms) < 12_100, 'it tries for one session timeout')
  t.regex(printed.join(''), /holds it\n3 CONNECTION_LOSS: .*ECONNREFUSED$/)
  servers.state = 'serving'
  await begin()
  await remove(OWN)
  t.deepEqual(await stage.end(), [0, WAITS, `1 NO_NODE: /a/${OWN} was deleted`])
  t.deepEqual([guard.got, stage.leftovers()], [[], []])
})

for (const [handshakeMs, startMs] of [
  [5599, 5599],
  [5600, 5600 + 3 * 1001],
] as const) {
  test(`a start needs more than three grace periods of lease: ${handshakeMs} ms are used up`, async (t) => {
    const { stage, servers, guard, begin } = scene(t)
    servers.handshakeMs = handshakeMs
    await begin({ timeout: '10s' })
    t.is(await stage.msUntil(() => guard.got.length > 0), startMs)
  })
}

test('a heartbeat without an answer is repeated at the next server after two intervals', async (t) => {
  const { stage, servers, guard, begin } = scene(t)
  await begin({ 'session-timeout': '9s' })
  const { answer } = servers
  servers.answer = (request) => (servers.handshakes.length === 1 ? 'silence' : answer(request))
  t.is(await stage.msUntil(() => guard.got.length > 1), 1001 + 2000)
  await stage.advance(5000)
  t.deepEqual([servers.handshakes, stage.take()], [['a:1 9000', 'b:1 12000'], []])
})

test('four signals end the wait, and all are passed on once the command runs', async (t) => {
  const { stage, guard, begin, remove } = scene(t, FIRST)
  const ending = { SIGHUP: '129', SIGINT: '130', SIGQUIT: '131', SIGTERM: '143' }
  const others = ['SIGUSR1', 'SIGUSR2', 'SIGWINCH', 'SIGCONT']
  for (const [signal, exitCode] of Object.entries(ending)) {
    await begin()
    for (const each of [...others, signal]) stage.emit(each, each)
    t.deepEqual(await stage.end(), [0, WAITS, exitCode])
  }
  await begin()
  stage.emit('SIGTSTP', 'SIGTSTP')
  t.deepEqual(stage.exits, ['SIGSTOP'])
  await remove(FIRST)
  const passed = [...Object.keys(ending), ...others]
  for (const signal of [...passed, 'SIGTSTP']) stage.emit(signal, signal)
  t.deepEqual(
    guard.got.slice(1),
    [...passed, 'SIGSTOP'].map((signal) => ({ kind: 'signal', signal })),
  )
  t.deepEqual(stage.exits, ['SIGSTOP', 'SIGSTOP'])
})
