/** The calls to an archive and to the member's directory: checks, timeouts and clean-up. */
import { emitterAs, errorWith, FakeProcess, NEVER, outcomeOf, replace } from '../../fake-process.js'
import childProcess from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { getEventListeners } from 'node:events'
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { join, resolve } from 'node:path'
import { text } from 'node:stream/consumers'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { checkArchive } from '../../../lib/app/archive/archive.js'
import type { Archive } from '../../../lib/app/archive/archive.js'
import { textBlob } from '../../../lib/app/archive/blobs.js'
import { DirectoryArchive } from '../../../lib/app/archive/directory-archive.js'
import { FileCalls } from '../../../lib/app/archive/file-calls.js'
import { MovingDirectory } from '../../../lib/app/archive/moving-directory.js'
import { ownDirectory } from '../../../lib/app/archive/own-directory.js'
import { Transfers } from '../../../lib/app/archive/transfers.js'
import { inWorkFolder } from '../../../lib/app/archive/work-folder.js'
import { isLocked } from '../../../lib/shell/storage/slot-lock.js'
import { temporaryDirectory } from '../../support.js'
import { onLinux, onUnix } from '../../systems.js'

const { signal } = new AbortController()
const answering = (value: unknown): Archive => {
  const answer = async () => value as never
  return { list: answer, get: answer, create: answer, delete: answer }
}
const failWith = (code: string) => () => {
  throw errorWith(code)
}

test.serial('the option archive is a path, or an object with all four methods', (t) => {
  const archive = answering(0)
  t.deepEqual([undefined, 'a/b://c', archive].map(checkArchive), [
    undefined,
    resolve('a/b://c'),
    archive,
  ])
  const lacking = Object.keys(archive).map(
    (name) => [{ ...archive, [name]: 1 }, `but it lacks ${name}`] as const,
  )
  for (const [value, end] of [
    ['', 'not ""'],
    [null, 'not null'],
    [1, 'not 1'],
    ['s3://bucket', 'not a URL'],
    ...lacking,
  ] as const) {
    const message = `option 'archive' must be a directory, or an object with the methods list, get, create, delete, ${end}`
    t.throws(() => checkArchive(value), { code: 'BAD_ARGUMENTS', message })
  }
})

test.serial('wrong answers of an archive are refused, and hidden files are left out', async (t) => {
  const files = (value: unknown) => new Transfers(answering(value), signal, { path: '' })
  const names = ['00000001.claim', 'a/00000001.claim~', 'a1.claim']
  t.deepEqual(await files([...names, '._00000001.claim']).list(), names)
  await t.throwsAsync(files({}).list(), { message: 'list: expected an array, not an object' })
  for (const name of [1, './00000001.claim', 'a/00000001.claim'])
    await t.throwsAsync(files([name]).list(), {
      message: `list: expected names as they were given to create, not ${JSON.stringify(name)}`,
    })
  const error = await t.throwsAsync(files(1).create('a', ''), {
    message: 'create a: expected true or false, not 1',
  })
  t.true(error.cause instanceof Error)
  t.deepEqual(getEventListeners(signal, 'abort'), [])
})

test.serial(
  'a call ends after 10 s, a transfer after 10 minutes, and both at a stop',
  async (t) => {
    const [path, fake, stop] = [temporaryDirectory(t), new FakeProcess(t), new AbortController()]
    const files = new Transfers(answering(NEVER), stop.signal, { path })
    const outcomes = [files.read('a'), files.delete('b')].map(outcomeOf)
    t.is(await fake.msUntil(() => outcomes[1]?.() !== 'pending'), 10_000)
    t.deepEqual(
      [outcomes[0]?.(), outcomes[1]?.()],
      ['get a: no answer within 10 s', 'delete b: no answer within 10 s'],
    )
    await t.throwsAsync(files.download('c', join(path, 'missing/c')), { message: /^get c: ENOENT/ })
    fs.writeFileSync(join(path, 'd'), '')
    const slow = { ...answering(true), get: () => fake.advance(600_000).then(() => NEVER) }
    await t.throwsAsync(new Transfers(slow, signal, { path }).upload('d', join(path, 'd')), {
      message: 'get d: no answer within 600 s',
    })
    const listed = files.list()
    stop.abort(new Error('stop'))
    await t.throwsAsync(listed, { message: 'list: stop' })
    await t.throwsAsync(files.list(), { message: 'stop' })
    t.is(fake.timers.size, 0)
  },
)

onUnix.serial(
  'a copy is read back even if it existed, and removes abandoned local copies',
  async (t) => {
    const [dir, path] = [temporaryDirectory(t), temporaryDirectory(t)]
    const files = new Transfers(new DirectoryArchive(dir, new FileCalls(false)), signal, { path })
    const names = [31, 29]
      .map((minutes) => `archiving-copy-${Date.now() - minutes * 60_000}-x`)
      .concat('archiving-work-1')
    for (const name of names) fs.writeFileSync(join(path, name), '')
    const long = 'abc'.repeat(100_000)
    await files.create('a', long)
    for (const name of ['a', 'b']) await files.upload(name, join(path, 'archiving-work-1'))
    await t.throwsAsync(files.copy('a', 'b'), { message: 'b came back with other bytes' })
    await files.copy('a', 'b')
    t.true((await files.read('b')) === long)
    t.deepEqual(fs.readdirSync(path), names.slice(1))
    await files.download('a', join(path, 'a'))
    t.is(fs.statSync(join(path, 'a')).mode & 0o777, 0o600)
    await files.delete('missing')
    t.is((await textBlob(long).stream().getReader().read()).value?.length, 256 * 1024)
    t.like(await textBlob('').stream().getReader({ mode: 'byob' }).read(new Uint8Array(1)), {
      done: true,
    })
  },
)

test.serial(
  'a listing removes unfinished files after an hour, and needs its directory',
  async (t) => {
    const dir = temporaryDirectory(t)
    const list = (path: string) => new DirectoryArchive(path, new FileCalls(false)).list(signal)
    const [old, young] = ['1a-', '2b-'].map((part) => `.${part.repeat(12)}.unfinished`) as [
      string,
      string,
    ]
    const staying = [`${old}~`, young, `a${old}`]
    for (const name of [old, ...staying]) {
      fs.writeFileSync(join(dir, name), '')
      fs.utimesSync(join(dir, name), 0, Date.now() / 1000 - (name === young ? 3000 : 3601))
    }
    await list(dir)
    t.deepEqual(fs.readdirSync(dir), staying)
    await t.throwsAsync(list(join(dir, 'none')), { message: /none does not exist. Mount it/ })
    await t.throwsAsync(list(join(dir, young)), { code: 'ENOTDIR' })
    const { stat } = fs
    replace(t, fs, 'stat', (path: string, done: never) =>
      path === dir ? stat(path, done) : failWith('ENOENT')(),
    )
    t.deepEqual(await list(dir), staying)
  },
)

onUnix.serial('a file is synced before it appears, also without hard links or fsync', async (t) => {
  const [dir, steps] = [temporaryDirectory(t), [] as string[]]
  const call = await new FileCalls(false).begin(signal)
  const recording: typeof call = (name, ...args) => {
    steps.push(name === 'open' && Number(args[1]) & fs.constants.O_SYNC ? 'open-synced' : name)
    return call(name, ...args)
  }
  const archive = new DirectoryArchive(dir, {
    begin: async () => recording,
    close: () => steps.push('end'),
  } as never)
  const create = (name: string) => archive.create(name, textBlob(name), signal)
  await create('a')
  t.is(await text(await archive.get('a', signal)), 'a')
  archive.close()
  t.is(
    steps.splice(0).join(' '),
    'open stat writeFile fsync close link rm open fsync close open read read close end',
  )
  new FakeProcess(t, { permission: {} })
  replace(t, fs, 'fsync', failWith('EINVAL'))
  const codes = ['EISDIR', 'ENOSYS', 'ENOTSUP', 'EPERM']
  for (const code of codes) {
    replace(t, fs, 'link', failWith(code))
    t.deepEqual([await create(code), await create(code)], [true, false])
  }
  replace(t, fs, 'link', failWith('EIO'))
  await t.throwsAsync(create('b'), { code: 'EIO' })
  t.deepEqual([steps[0], fs.readdirSync(dir)], ['open-synced', [...codes, 'a']])
})

/** The children answer no call by themselves. */
function fakeChildren(t: ExecutionContext, firstEvent = 'message') {
  const children: (ChildProcess & { options: object })[] = []
  t.teardown(syncBuiltinESMExports)
  replace(t, childProcess, 'spawn', (_: string, __: string[], options: object) => {
    const child: ChildProcess = emitterAs({
      killed: false,
      unref() {},
      send: (_: object, done: () => void) => done(),
      kill: (name: string) => Object.assign(child, { killed: name === 'SIGKILL' }),
    })
    children.push(Object.assign(child, { options }))
    queueMicrotask(() => child.emit(firstEvent, {}))
    return child
  })
  syncBuiltinESMExports()
  return children
}

test.serial(
  'calls run in a child only if the executable is Node, and it can be started',
  async (t) => {
    const dir = temporaryDirectory(t)
    const nodes = ['node', 'nodejs', 'node-22.1', 'NODE.EXE']
    for (const name of [...nodes, 'mynode', 'nodemon']) {
      new FakeProcess(t, { execPath: join(dir, name), env: { A: 'b', NODE_OPTIONS: '--inspect' } })
      const [children, calls] = [
        fakeChildren(t, name === 'node' ? 'error' : 'exit'),
        new FileCalls(),
      ]
      calls.close()
      t.deepEqual(await (await calls.begin(signal))('readdir', dir), [])
      // The cause may have passed, so each operation tries to start a child.
      await calls.begin(signal)
      t.is(children.length, nodes.includes(name) ? 2 : 0, name)
      for (const { options } of children)
        t.like(options, {
          cwd: dir,
          windowsHide: true,
          env: { A: 'b', NODE_OPTIONS: undefined, UV_THREADPOOL_SIZE: '4' },
        })
    }
  },
)

test.serial('a child ends after 15 s without a call, or with four calls that hang', async (t) => {
  const [fake, children, calls] = [new FakeProcess(t), fakeChildren(t), new FileCalls(true)]
  const abandon = async (name: 'stat' | 'rm' | 'close'): Promise<void> => {
    const stop = new AbortController()
    const called = (await calls.begin(stop.signal))(name)
    stop.abort(new Error('late'))
    await t.throwsAsync(called, { message: 'late' })
  }
  const call = await calls.begin(signal)
  const slow = call<number>('stat')
  await abandon('stat')
  fake.setTimer(() => children[0]?.emit('message', { id: 1, value: 7 }), 20_000, false)
  t.deepEqual([await fake.msUntil(() => children[0]?.killed, 60_000), await slow], [35_000, 7])
  const message = 'the process that uses the directory has ended'
  await t.throwsAsync(call('stat'), { message })
  for (const name of ['stat', 'stat', 'stat', 'rm', 'close'] as const) await abandon(name)
  children[1]?.emit('message', { id: 1 })
  await abandon('stat')
  t.false(children[1]?.killed)
  await abandon('stat')
  t.deepEqual([children[1]?.killed, fake.timers.size], [true, 0])
  const broken = await calls.begin(signal)
  Object.assign(children[2]!, {
    send: (_: object, done: (error: Error) => void) => done(errorWith('EPIPE')),
  })
  await t.throwsAsync(broken('stat'), { message })
  fakeChildren(t, 'exit')
  const closed = calls.begin(signal)
  calls.close()
  await t.throwsAsync((await closed)('stat'), { message })
})

test.serial(
  'without a child, calls run one at a time, and only clean-up survives an abort',
  async (t) => {
    const names = ['link', 'rename', 'close', 'rm'] as const
    const begun: [string, () => void][] = []
    fakeChildren(t, 'error')
    for (const name of names) replace(t, fs, name, (done: () => void) => begun.push([name, done]))
    const [stop, calls] = [new AbortController(), new FileCalls(true)]
    const [first, second] = await Promise.all([calls.begin(stop.signal), calls.begin(stop.signal)])
    const before = names.map((name) => first(name))
    stop.abort()
    await Promise.allSettled([...before, ...names.map((name) => second(name))])
    t.is(begun.length, 1)
    for (const [, done] of begun) done()
    await t.throwsAsync(first('link'), { any: true })
    t.is(begun.map(([name]) => name).join(' '), 'link close rm close rm')
    const late = new AbortController()
    const call = await calls.begin(late.signal)
    const hanging = call('link')
    late.abort()
    await Promise.allSettled([hanging, call('rm')])
    t.is(begun.at(-1)?.[0], 'link')
  },
)

onUnix.serial('a state that cannot be written is kept in memory until one can', async (t) => {
  const path = temporaryDirectory(t)
  const [own, stored] = [ownDirectory({ path }, '/my archive'), join(path, 'archiving-state.json')]
  fs.mkdirSync(stored)
  await own.write({ clusterId: 'a' })
  t.deepEqual([await own.read(), fs.readdirSync(path).length], [{ clusterId: 'a' }, 1])
  fs.rmSync(stored, { recursive: true })
  await own.write({ clusterId: 'b' })
  t.is(fs.readFileSync(stored, 'utf8'), '{"clusterId":"b"}\n')
  fs.writeFileSync(stored, '{')
  t.is(await own.read(), undefined)
  fs.writeFileSync(join(path, 'restored.json'), '{"clusterId":"a","source":{"zxid":1}}')
  t.is(own.sourceOf('a')?.zxid, 1)
  t.is(own.restoreCommand('x'), `vivarium restore --dir ${path} --after-token N "/my archive/x"`)
  t.is(
    ownDirectory({ path }, undefined).restoreCommand('x'),
    `vivarium restore --dir ${path} --after-token N x`,
  )
})

onUnix.serial('a work folder is private, and free again after its use or removal', async (t) => {
  const dir = temporaryDirectory(t)
  fs.mkdirSync(join(dir, 'a-12'))
  await inWorkFolder(dir, 'a', async (folder) => void t.is(fs.statSync(folder).mode & 0o777, 0o700))
  t.false(
    ['a', 'a-12'].some(
      (name) => fs.existsSync(join(dir, name)) || isLocked(join(dir, `${name}-folder.lock`)),
    ),
  )
})

onLinux.serial('the path of a directory follows its moves while it is open', (t) => {
  const parent = temporaryDirectory(t)
  const [first, second] = [join(parent, 'a'), join(parent, 'b')]
  const directory = new MovingDirectory(first)
  directory.open()
  fs.mkdirSync(first)
  directory.open()
  fs.renameSync(first, second)
  t.is(directory.path, second)
  fs.rmSync(second, { recursive: true })
  t.is(directory.path, second)
  fs.mkdirSync(second)
  t.is(directory.path, second)
  fs.renameSync(second, first)
  t.is(directory.path, first)
  directory.close()
  fs.renameSync(first, second)
  t.is(directory.path, first)
})
