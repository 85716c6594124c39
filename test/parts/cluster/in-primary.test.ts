/** `startWorkers` with a fake `cluster.fork`: options, releases, messages and connections. */
import { emitterAs, FakeProcess, replace } from '../../fake-process.js'
import type { ChildProcess } from 'node:child_process'
import cluster from 'node:cluster'
import type { ClusterSettings, Worker } from 'node:cluster'
import { mkdirSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import os from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { ClusterProcess } from '../../../lib/cluster/cluster-process.js'
import { connectToPrimaries, listenForControl } from '../../../lib/cluster/control-socket.js'
import { trackHandoffs } from '../../../lib/cluster/handoffs.js'
import { startWorkers } from '../../../lib/cluster/index.js'
import { COMMAND } from '../../../lib/cluster/messages.js'
import type { Order, WorkerMessage } from '../../../lib/cluster/messages.js'
import { NO_OFFERS } from '../../../lib/cluster/offers.js'
import { checkWorkersOptions } from '../../../lib/cluster/options.js'
import { namedWorkingDirectory } from '../../../lib/cluster/release-links.js'
import { canSpare, NO_REPLICA } from '../../../lib/cluster/report.js'
import { portOf } from '../../../lib/cluster/shared-ports.js'
import type { ProcessEvents } from '../../../lib/cluster/supervisor/machine.js'
import { PROTOCOL_RANGE } from '../../../lib/core/protocol/upgrade.js'
import { temporaryDirectory } from '../../support.js'
import { onUnix } from '../../systems.js'
import { replaceBuiltIn } from '../cli/stage.js'

const code = 'BAD_ARGUMENTS'
const cmd = 'NODE_CLUSTER'
const portCountOf = (child: ChildProcess) =>
  ['a', 'b', 'c', 'd'].filter((key) => portOf(key)?.workers.has(child)).length
const check = (options: object) => checkWorkersOptions({ exec: 'a.js', ...options })

function fakeWorker(onOrder: (order: Order) => void): Worker {
  return emitterAs({ process: emitterAs({ pid: 7 }), isConnected: () => true, send: onOrder })
}

function say(worker: Worker, message: WorkerMessage): void {
  worker.process.emit('internalMessage', { cmd: COMMAND, ...message })
}

/** Each forked worker calls `ready`, answers pings, and exits when it is told to. */
function fakeForks(t: ExecutionContext) {
  const forks: (ClusterSettings & { env: Record<string, string> })[] = []
  replace(t, cluster, 'fork', (env: Record<string, string>) => {
    const worker = fakeWorker((order) =>
      queueMicrotask(() => {
        if (order.act === 'stop') worker.process.emit('exit', 0, null)
        if (order.act === 'ping')
          say(worker, { act: 'report', report: { ...NO_REPLICA, ping: order.ping } })
      }),
    )
    forks.push({ ...cluster.settings, env })
    queueMicrotask(() => {
      say(worker, { act: 'report', report: NO_REPLICA })
      say(worker, { act: 'ready', offers: NO_OFFERS })
    })
    return worker
  })
  return { fake: new FakeProcess(t), forks }
}

const QUICK = { workers: 1, minUptime: 0 }

test.serial(
  'each option of startWorkers is accepted up to its limits, and refused by name',
  (t) => {
    const max = 2 ** 31 - 1
    const ranges = {
      workers: [1, 1024],
      size: [1, 99],
      stopTimeout: [0, max],
      readyTimeout: [1, max],
      stallTimeout: [0, max],
      drainTimeout: [0, max],
      hangTimeout: [1000, max],
      minUptime: [0, max],
      maxRestartDelay: [0, max],
    } as const
    const wrong: Record<string, unknown[]> = {
      maxMemory: [2 ** 24 - 1, '99999999'],
      dir: ['', 'a\0', 1],
      exec: [null, {}, { href: 1 }, new URL('data:,')],
      args: ['a', ['a', 1]],
      execArgv: [[1]],
      env: ['a', { a: '', b: 1 }],
      signal: [1],
    }
    for (const [name, [least, most]] of Object.entries(ranges)) {
      for (const value of [least, most]) check({ [name]: value })
      wrong[name] = [least - 1, most + 1]
    }
    for (const [name, values] of Object.entries(wrong))
      for (const value of values)
        t.throws(() => check({ [name]: value }), {
          code,
          message: new RegExp(`^option '${name}' must`),
        })
    for (const options of [null, 'a.js'])
      t.throws(() => checkWorkersOptions(options), {
        code,
        message: /^startWorkers needs an options object/,
      })
  },
)

test.serial('the defaults of startWorkers follow the size and the flags of the primary', (t) => {
  replaceBuiltIn(t, os, { availableParallelism: () => 2 })
  const execArgv = ['script', '--print-bytecode', '--x-p', '-r', 'e']
  new FakeProcess(t, { execArgv: [...execArgv, '--print=a\nb', '-pe', 'c'] })
  t.like(check({ size: 3 }), {
    workers: 3,
    readyMs: 60_000,
    stopMs: 10_000,
    drainMs: undefined,
    hangMs: 30_000,
    stallMs: 5000,
    uptimeMsMin: 3000,
    restartDelayMsMax: 50,
    memoryBytesMax: undefined,
  })
  t.deepEqual([check({}).program.execArgv, check({}).program.args], [execArgv, []])
  const sizes = ['3', ' "12" ', '123', '03', 'x3', '3x', undefined]
  t.deepEqual(
    sizes.map((VIVARIUM_SIZE) => check({ env: { VIVARIUM_SIZE } }).workers),
    [3, 12, 2, 2, 2, 2, 2],
  )
  t.is(check({ dir: 'a', env: { VIVARIUM_SIZE: '3' } }).workers, 2)
  const execs = ['a/file://b', resolve('a'), pathToFileURL('a'), pathToFileURL('a').href]
  t.deepEqual(
    execs.map((exec) => check({ exec }).program.isRelative),
    [true, false, false, false],
  )
})

onUnix.serial('processes get the options, and the calls of Workers take effect', async (t) => {
  const { fake, forks } = fakeForks(t)
  const options = {
    exec: '/a.js',
    dir: '/data',
    size: 2,
    workers: 2,
    args: ['x'],
    execArgv: ['-y'],
    env: { A: 'b' },
    stopTimeout: 1001,
  }
  const signal = AbortSignal.abort(new Error('enough'))
  await t.throwsAsync(startWorkers({ ...options, signal }), { message: 'enough' })
  const workers = await startWorkers(options)
  const { NODE_VIVARIUM_WORKER: id, NODE_VIVARIUM_SERVICE: service, ...env } = forks[1]!.env
  t.regex(id!, /^\d+:.{36}:2$/)
  t.like(JSON.parse(service!), { timeoutMs: 700 })
  t.deepEqual(env, {
    A: 'b',
    NODE_APP_INSTANCE: '1',
    VIVARIUM_DIR: '/data',
    VIVARIUM_SIZE: '2',
  })
  t.regex(
    [forks[1]?.execArgv, forks[1]?.exec, forks[1]?.args].join(),
    /^--require,.*worker.bundle.cjs,-y,\/a.js,x$/,
  )
  t.not(cluster.settings.exec, '/a.js')
  for (const count of [0, 1.5, 1025])
    await t.throwsAsync(workers.scale(count), {
      code,
      message: /^the number of workers .* 1 to 1024/,
    })
  for (const wrong of [{ signal: 1 }, { force: 1 }, { readyTimeout: 0 }, { drainTimeout: -1 }])
    // @ts-expect-error -- the types of the options are wrong on purpose
    await t.throwsAsync(workers.restart(wrong), {
      code,
      message: new RegExp(Object.keys(wrong).join()),
    })
  await t.throwsAsync(workers.restart({ signal }), { message: 'enough' })
  const states: string[] = []
  const listener = ({ state }: { state: string }) => states.push(state)
  await workers.on('worker', listener).scale(1)
  await workers.off('worker', listener)[Symbol.asyncDispose]()
  t.deepEqual(
    [states, workers.status()[0]?.state, fake.warnings],
    [['stopping', 'stopped'], 'stopped', []],
  )
  t.is(workers.close(), workers.close())
  await t.throwsAsync(workers.scale(1024), { code: 'WORKER_FAILED' })
  const cwd = join(temporaryDirectory(t), 'missing')
  await t.throwsAsync(fake.msOf(startWorkers({ ...options, cwd })), {
    message: /working directory .*missing does not exist/,
  })
  t.is(fake.timers.size, 0)
  replace(t, cluster, 'isPrimary', false)
  await t.throwsAsync(startWorkers(options), { code, message: /must be called in the primary/ })
})

onUnix.serial(
  'with cwd, a process runs the linked release with its own installation',
  async (t) => {
    const dir = temporaryDirectory(t)
    const [cwd, preload] = [
      `${dir}/current`,
      `${dir}/2/node_modules/vivarium/dist/module/cluster/worker.bundle.cjs`,
    ]
    mkdirSync(`${dir}/1`)
    for (const path of [preload, preload.replace(`${dir}/2`, dir)]) {
      mkdirSync(dirname(path), { recursive: true })
      writeFileSync(path, `exports.protocol = [${PROTOCOL_RANGE.join()}]`)
    }
    symlinkSync('1', cwd)
    const { fake, forks } = fakeForks(t)
    for (const exec of [`${cwd}/a.js`, '../a.js'])
      await (await startWorkers({ ...QUICK, cwd, exec })).close()
    const workers = await startWorkers({ ...QUICK, cwd, exec: 'a.js' })
    rmSync(cwd)
    symlinkSync('2', cwd)
    await fake.msOf(workers.restart())
    await workers.close()
    t.deepEqual(
      forks.map(({ exec }) => dirname(exec!)),
      [cwd, dir, `${dir}/1`, `${dir}/2`],
    )
    t.like(forks[3], {
      cwd,
      execArgv: ['--require', preload],
      env: { PWD: cwd },
    })
    t.deepEqual([cluster.settings.cwd, fake.warnings], [undefined, []])
  },
)

test.serial('a restart stops no worker for an installation that it cannot use', async (t) => {
  const dir = temporaryDirectory(t)
  const preload = join(dir, 'node_modules/vivarium/dist/module/cluster/worker.bundle.cjs')
  const [oldest, newest] = PROTOCOL_RANGE
  mkdirSync(dirname(preload), { recursive: true })
  writeFileSync(preload, `exports.protocol = [${oldest}, ${newest + 1}]`)
  const { fake, forks } = fakeForks(t)
  const workers = await startWorkers({ ...QUICK, exec: join(dir, 'a.js') })
  const before = workers.status()
  for (const [text, message] of [
    ['exports.channels = {}', /a.js runs an older release/],
    [`exports.protocol = [${newest + 1}, ${newest + 1}]`, /a.js runs a newer release/],
  ] as const) {
    writeFileSync(preload, text)
    await t.throwsAsync(fake.msOf(workers.restart()), { code: 'INCOMPATIBLE_RELEASE', message })
    t.deepEqual([workers.status(), forks.length], [before, 1])
  }
  await workers.close()
})

onUnix.serial('the link to the working directory is found in PWD or in a path', (t) => {
  const [dir, real] = [temporaryDirectory(t), process.cwd()]
  const link = `${dir}/current`
  symlinkSync(real, link)
  new FakeProcess(t, { argv: [], env: { PWD: '.' } })
  t.deepEqual(
    [namedWorkingDirectory(dir), namedWorkingDirectory(real, `${link}/a/b`)],
    [real, link],
  )
  process.argv = ['node', `${link}/a.js`]
  t.is(namedWorkingDirectory(), link)
  process.argv = []
  process.env['PWD'] = link
  t.is(namedWorkingDirectory(), link)
})

onUnix.serial(
  'the last messages of a process arrive before its exit, and none after it',
  async (t) => {
    const [fake, seen] = [new FakeProcess(t, { env: {} }), [] as string[]]
    const events: ProcessEvents = {
      onReport: () => void seen.push('report'),
      onReady: () => void seen.push('ready'),
      onWarning: () => void seen.push('warning'),
      onExit: () => void seen.push('exit'),
    }
    const worker = fakeWorker(() => undefined)
    t.is(new ClusterProcess(worker, '', events).pid, 7)
    worker.emit('error', new Error('EPIPE'))
    worker.process.emit('internalMessage', { cmd, act: 'report' })
    worker.process.emit('exit')
    say(worker, { act: 'report', report: NO_REPLICA })
    await fake.advance()
    await fake.advance()
    say(worker, { act: 'ready', offers: NO_OFFERS })
    t.deepEqual(seen, ['report', 'exit'])
  },
)

onUnix.serial('under node --watch, the files that a worker loads reach the watcher', async (t) => {
  const { fake } = fakeForks(t)
  const fork = cluster.fork.bind(cluster)
  let worker: Worker | undefined
  replace(t, cluster, 'fork', () => (worker = fork()))
  await using _ = await startWorkers({ ...QUICK, exec: 'a.js' })
  const files = [{ 'watch:import': [] }, { 'watch:require': [] }]
  worker?.emit('message', files[0])
  process.env['WATCH_REPORT_DEPENDENCIES'] = '1'
  for (const message of [null, ...files]) worker?.emit('message', message)
  t.deepEqual(fake.sent, files)
})

test.serial('a connection in transit is closed unless another worker can answer it', async (t) => {
  const events = { onWarning: () => undefined }
  const messages: Record<string, object> = {
    leave: { cmd, act: 'close', key: 'a' },
    accept: { cmd, ack: 1, accepted: true },
    refuse: { cmd, ack: 1, accepted: false },
    foreign: { ack: 1 },
  }
  for (const [other, steps, expected] of [
    ['listens', 'foreign exit', 'closed disconnect'],
    ['listens', 'leave exit', 'returned disconnect'],
    ['listens', 'disconnect exit', 'disconnect returned'],
    ['listens', 'leave refuse', 'returned'],
    ['idle', 'leave exit', 'closed disconnect'],
    ['idle', 'leave accept exit', 'disconnect'],
    ['idle', 'leave refuse', 'closed returned'],
    ['unknown', 'leave refuse', 'returned'],
    ['gone', 'leave refuse', 'closed returned'],
  ] as const) {
    const [child, second] = [0, 1].map(() => emitterAs({ send: () => true })) as [
      ChildProcess,
      ChildProcess,
    ]
    replace(t, cluster, 'workers', {
      1: { process: child, isConnected: () => true },
      2: { process: second, isConnected: () => other !== 'gone' },
    })
    trackHandoffs(child, events)
    if (other === 'listens' || other === 'idle') trackHandoffs(second, events)
    for (const message of [
      { cmd, key: 'a' },
      { cmd, key: 'b', errno: -1 },
      { key: 'c' },
      { cmd },
      null,
    ])
      t.true(child.send(message!))
    second.send({ cmd, key: other === 'listens' ? 'a' : 'd' })
    t.is(portCountOf(child), 1)
    const seen: string[] = []
    child.on('disconnect', () => seen.push('disconnect'))
    child.on(
      'internalMessage',
      ({ accepted }: { accepted?: boolean }) => accepted === false && seen.push('returned'),
    )
    child.send({ cmd, act: 'newconn', key: 'a', seq: 1 }, {
      close: () => seen.push('closed'),
    } as never)
    for (const step of steps.split(' '))
      child.emit(step in messages ? 'internalMessage' : step, messages[step])
    for (let turn = 0; turn < 2; turn += 1) await setImmediate()
    t.is(seen.join(' '), expected, `${other} ${steps}`)
    t.deepEqual(
      [portCountOf(child), portCountOf(second)],
      [0, other === 'listens' || other === 'idle' ? 1 : 0],
    )
    second.emit('disconnect')
  }
})

onUnix.serial('primaries take the first free control socket, and are all found', async (t) => {
  const dir = join(temporaryDirectory(t), 'data')
  const listen = (text: string) =>
    listenForControl(dir, (socket) => socket.on('error', () => undefined).end(text))
  const [first, second] = [await listen('one'), await listen('two')]
  t.teardown(() => second.close())
  t.deepEqual(readdirSync(dir).sort(), ['.gitignore', 'start1.ctl', 'start2.ctl'])
  for (const name of ['start33.ctl', 'restart1.ctl', 'start1.ctl~'])
    symlinkSync('start1.ctl', join(dir, name))
  const answers = async () =>
    String(await Promise.all((await connectToPrimaries(dir)).map((socket) => socket.toArray())))
  t.is(await answers(), 'one,two,one')
  first.close()
  t.is(await answers(), 'two')
  symlinkSync('start4.ctl', join(dir, 'start4.ctl'))
  rmSync(join(dir, 'start2.ctl'))
  await t.throwsAsync(answers, {
    code: 'ELOOP',
    message: `ELOOP: cannot connect to a socket in ${dir}`,
  })
  t.true(second.isMissing())
  writeFileSync(join(dir, 'start2.ctl'), '')
  t.false(second.isMissing())
  rmSync(dir, { recursive: true })
  t.false(second.isMissing())
})

test.serial('half of the voters are no majority', (t) => {
  const leader = { ...NO_REPLICA, voters: 4, votes: [1], votersInSync: [1, 2, 3] }
  t.false(canSpare(leader, [NO_REPLICA, leader], false))
})
