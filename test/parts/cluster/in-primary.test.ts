/** `startWorkers` with a fake `cluster.fork`: options, releases, messages and connections. */
import { emitterAs, FakeProcess, replace } from '../../fake-process.js'
import type { ChildProcess } from 'node:child_process'
import cluster from 'node:cluster'
import type { ClusterSettings, Worker } from 'node:cluster'
import { mkdirSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { ClusterProcess } from '../../../lib/cluster/cluster-process.js'
import { connectToPrimaries, listenForControl } from '../../../lib/cluster/control-socket.js'
import { trackHandoffs } from '../../../lib/cluster/handoffs.js'
import { startWorkers } from '../../../lib/cluster/index.js'
import { checkWorkersOptions } from '../../../lib/cluster/options.js'
import { overlapWarning } from '../../../lib/cluster/overlap-memory.js'
import { PinnedDirectories } from '../../../lib/cluster/pinned-directories.js'
import { namedWorkingDirectory, watchReleaseLink } from '../../../lib/cluster/release-links.js'
import { canSpare, NO_REPLICA } from '../../../lib/cluster/report.js'
import { portsOf } from '../../../lib/cluster/shared-ports.js'
import { PROTOCOL_RANGE } from '../../../lib/core/protocol/upgrade.js'
import { temporaryDirectory } from '../../support.js'
import { onUnix } from '../../systems.js'

const code = 'BAD_ARGUMENTS'
const cmd = 'NODE_CLUSTER'
const portCountOf = (child: ChildProcess) => portsOf(child).length
const check = (options: object) => checkWorkersOptions({ exec: 'a.js', ...options })

function fakeWorker(members: object = {}): Worker {
  const kill = (signal: string) => queueMicrotask(() => worker.emit('exit', null, signal))
  const worker: Worker = emitterAs({
    process: emitterAs({ pid: 7, kill }),
    isConnected: () => false,
    ...members,
  })
  return worker
}

/** Each forked worker reports that it has opened `directories`. */
function fakeForks(t: ExecutionContext, directories: string[] = []) {
  const forks: (ClusterSettings & { env: Record<string, string> })[] = []
  replace(t, cluster, 'fork', (env: Record<string, string>) => {
    const worker = fakeWorker({ isConnected: () => true, send: () => true })
    forks.push({ ...cluster.settings, env })
    queueMicrotask(() =>
      worker.emit('message', { vivarium: { ...NO_REPLICA, inSync: true, directories } }),
    )
    return worker
  })
  return { fake: new FakeProcess(t), forks }
}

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
  const execArgv = ['script', '--print-bytecode', '--x-p', '-r', 'e']
  new FakeProcess(t, { execArgv: [...execArgv, '--print=a\nb', '-pe', 'c'] })
  t.like(check({ size: 3 }), {
    workers: 3,
    readyMs: 60_000,
    overlaps: false,
    keepsPorts: false,
    waitsForReady: false,
    program: { stopMs: 10_000, restartDelayMsMax: 30_000 },
  })
  t.deepEqual([check({}).program.execArgv, check({}).program.args], [execArgv, []])
  const sizes = ['3', ' "12" ', '123', '03', 'x3', '3x', undefined]
  t.deepEqual(
    sizes.map((VIVARIUM_SIZE) => check({ env: { VIVARIUM_SIZE } }).workers),
    [3, 12, 1, 1, 1, 1, 1],
  )
  t.is(check({ dir: 'a', env: { VIVARIUM_SIZE: '3' } }).workers, 1)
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
    args: ['x'],
    execArgv: ['-y'],
    env: { A: 'b' },
    stopTimeout: 1001,
    maxMemory: 2 ** 24,
  }
  const signal = AbortSignal.abort(new Error('enough'))
  await t.throwsAsync(startWorkers({ ...options, signal }), { message: 'enough' })
  const workers = await startWorkers(options)
  const { NODE_VIVARIUM_WORKER: id, ...env } = forks[1]!.env
  t.regex(id!, /^\d+:.{36}:2$/)
  t.deepEqual(env, {
    A: 'b',
    NODE_APP_INSTANCE: '1',
    NODE_VIVARIUM_SERVICE: `{"protocol":[${PROTOCOL_RANGE.join()}],"sockets":[],"data":{"places":[],"unused":[]}}`,
    VIVARIUM_DIR: '/data',
    VIVARIUM_SIZE: '2',
    VIVARIUM_RSS_BYTES_MAX: '16777216',
    VIVARIUM_DRAIN_MS: '700',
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
  await t.throwsAsync(workers.restart({ signal: 1 as never }), { code })
  await t.throwsAsync(workers.restart({ signal }), { message: 'enough' })
  const states: string[] = []
  const listener = ({ state }: { state: string }) => states.push(state)
  await workers.on('worker', listener).scale(1)
  await workers.off('worker', listener)[Symbol.asyncDispose]()
  t.deepEqual(
    [states, workers.status()[0]?.state, workers.pinned?.shared, fake.warnings],
    [['stopping', 'stopped'], 'stopped', undefined, []],
  )
  t.is(workers.close(), workers.closeAtOnce())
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
  'with cwd, a process runs the linked release on the data of the first one',
  async (t) => {
    const dir = temporaryDirectory(t)
    const [cwd, data, preload] = [
      `${dir}/current`,
      `${dir}/1/data`,
      `${dir}/2/node_modules/vivarium/dist/module/cluster/worker.bundle.cjs`,
    ]
    mkdirSync(data, { recursive: true })
    for (const path of [preload, preload.replace(`${dir}/2`, dir)]) {
      mkdirSync(dirname(path), { recursive: true })
      writeFileSync(path, `exports.protocol = [${PROTOCOL_RANGE.join()}]`)
    }
    symlinkSync('1', cwd)
    const opened = [data]
    const { fake, forks } = fakeForks(t, opened)
    for (const exec of [`${cwd}/a.js`, '../a.js']) await (await startWorkers({ cwd, exec })).close()
    const workers = await startWorkers({ cwd, exec: 'a.js', overlap: true })
    rmSync(cwd)
    symlinkSync('2', cwd)
    opened[0] = `${dir}/2/data`
    await fake.advance(1)
    await t.throwsAsync(fake.msOf(workers.restart()), {
      message: /opened the directory .*2.data, but the data of the workers is in .*1.data/,
    })
    t.deepEqual(
      forks.map(({ exec }) => dirname(exec!)),
      [cwd, dir, `${dir}/1`, `${dir}/2`],
    )
    t.like(forks[3], {
      cwd,
      execArgv: ['--require', preload],
      env: { PWD: cwd, VIVARIUM_DIR: data, VIVARIUM_RSS_BYTES_MAX: undefined },
    })
    t.deepEqual(
      [workers.pinned?.shared, cluster.settings.cwd, fake.warnings],
      [data, undefined, []],
    )
  },
)

test.serial('a restart stops no worker for an installation that it cannot use', async (t) => {
  const dir = temporaryDirectory(t)
  const preload = join(dir, 'node_modules/vivarium/dist/module/cluster/worker.bundle.cjs')
  const [oldest, newest] = PROTOCOL_RANGE
  mkdirSync(dirname(preload), { recursive: true })
  writeFileSync(preload, `exports.protocol = [${oldest}, ${newest + 1}]`)
  const { fake, forks } = fakeForks(t)
  const workers = await startWorkers({ exec: join(dir, 'a.js') })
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

onUnix.serial(
  'without cwd, a restart warns if the link has left the release of its program',
  async (t) => {
    const [dir, real, { fake }] = [temporaryDirectory(t), process.cwd(), fakeForks(t)]
    const link = `${dir}/current`
    symlinkSync(real, link)
    process.env['PWD'] = '.'
    t.deepEqual(
      [namedWorkingDirectory(dir), namedWorkingDirectory(real, `${link}/a/b`)],
      [real, link],
    )
    process.argv = ['node', `${link}/a.js`]
    t.is(namedWorkingDirectory(), link)
    process.argv = []
    process.env['PWD'] = link
    const [workers, outside] = [
      await startWorkers({ exec: 'a.js' }),
      watchReleaseLink(`${dir}/a.js`),
    ]
    await fake.msOf(workers.restart())
    rmSync(link)
    symlinkSync(dir, link)
    await fake.msOf(workers.restart())
    t.deepEqual([outside(), fake.warnings.length], [undefined, 1])
    t.true(fake.warnings[0]?.startsWith(`the symbolic link ${link} now leads to ${dir}, but`))
  },
)

onUnix.serial('a worker may open more or fewer directories than before, but not others', (t) => {
  const fake = new FakeProcess(t)
  const pin = (VIVARIUM_DIR: string, ...opened: (string[] | undefined)[]) =>
    new PinnedDirectories(
      check({ cwd: '/', env: { VIVARIUM_DIR } }).program,
      opened.map((directories, replica) => ({ ...NO_REPLICA, replica, directories })),
    )
  const opened = [
    ['/a', '/b', '/c'],
    ['/b', '/c'],
  ]
  const pinned = pin('a', ...opened)
  t.deepEqual(
    [pinned.ofVariable, pinned.shared, pin('c', ...opened).shared],
    [undefined, '/b', '/c'],
  )
  t.deepEqual(
    [1, 2, 3].map((number) => !pinned.objectionTo(number, ['/b', '/c', '/d'])),
    [false, true, true],
  )
  t.deepEqual(
    [['/b'], ['/a']].map((each) => !pinned.objectionTo(3, each)),
    [true, false],
  )
  t.deepEqual([pin('', undefined).shared, fake.warnings], [undefined, []])
})

onUnix.serial(
  'the events of a process arrive until its exit, with the last heartbeat of a stop',
  async (t) => {
    for (const act of ['ping', 'drain', 'terminate'] as const) {
      const [fake, seen] = [new FakeProcess(t, { env: {} }), [] as unknown[]]
      const events = new Proxy({}, { get: (_, name) => () => seen.push(name) })
      const worker = fakeWorker({
        isConnected: () => true,
        send: (message: unknown) => fake.sent.push(message),
      })
      const child = new ClusterProcess(worker, '', events as never)
      const files = [{ 'watch:import': [] }, { 'watch:require': [] }]
      worker.emit('message', files[0])
      process.env['WATCH_REPORT_DEPENDENCIES'] = '1'
      for (const message of [null, ...files]) worker.emit('message', message)
      worker.emit('error', new Error('EPIPE'))
      if (act === 'terminate') child.terminate()
      else child.send({ act } as never)
      worker.emit('exit')
      for (const message of ['ready', { vivarium: {} }]) worker.emit('message', message)
      worker.emit('listening')
      for (const other of [{ cmd }, { act }, {}])
        worker.process.emit('internalMessage', { cmd: 'NODE_VIVARIUM', act: 'heartbeat', ...other })
      await fake.advance()
      t.deepEqual(seen, [
        ...(act === 'ping' ? [] : ['onReadyMessage', 'onReport', 'onListening', 'onHeartbeat']),
        'onExit',
      ])
      t.deepEqual(fake.sent, [
        ...files,
        ...(act === 'terminate' ? [] : [{ cmd: 'NODE_VIVARIUM', act }]),
      ])
      t.deepEqual([child.pid, child.portCount], [7, 0])
    }
  },
)

test.serial('a connection in transit is closed unless another worker can answer it', (t) => {
  const messages: Record<string, object> = {
    leave: { cmd, act: 'close', key: 'a' },
    accept: { cmd, ack: 1, accepted: true },
    refuse: { cmd, ack: 1, accepted: false },
    foreign: { ack: 1 },
  }
  for (const [other, steps, expected] of [
    ['listens', 'foreign close', 'closed disconnect'],
    ['listens', 'leave close', 'returned disconnect'],
    ['listens', 'disconnect close', 'disconnect returned'],
    ['listens', 'leave refuse', 'returned'],
    ['idle', 'leave close', 'closed disconnect'],
    ['idle', 'leave accept close', 'disconnect'],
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
    trackHandoffs(child, {} as never)
    if (other === 'listens' || other === 'idle') trackHandoffs(second, {} as never)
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

test.serial('half of the voters are no majority, and an exact fit needs no warning', (t) => {
  const leader = { ...NO_REPLICA, voters: 4, votes: [1], votersInSync: [1, 2, 3] }
  t.false(canSpare(leader, [NO_REPLICA, leader], false))
  const sizes = [90, 50, 60].map((mib) => mib * 2 ** 20)
  const warningAt = (availableBytes: number) =>
    overlapWarning(sizes, { totalBytes: 2 ** 30, availableBytes })
  t.is(warningAt(20 * 2 ** 20), undefined)
  t.regex(warningAt(20 * 2 ** 20 - 1)!, /20 MiB, and 19 of .* more memory$/)
  t.deepEqual(
    [2 ** 26, 2 ** 60].map((bytes) => !overlapWarning([bytes])),
    [true, false],
  )
})
