// What `vivarium start` makes of its flags, and what it reports, with scripted workers.
import type { EventEmitter } from 'node:events'
import { mkdirSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import os from 'node:os'
import { join } from 'node:path'
import type { ExecutionContext } from 'ava'
import { Stage, replaceBuiltIn } from './stage.js'
import { NEVER, emitterAs, replace } from '../../fake-process.js'
import type { Flags } from '../../../lib/cli/command.js'
import { reload } from '../../../lib/cli/workers/control-client.js'
import { EnvFile } from '../../../lib/cli/workers/env-file.js'
import { start } from '../../../lib/cli/workers/start.js'
import type { CheckedWorkers } from '../../../lib/cluster/options.js'
import { Workers } from '../../../lib/cluster/workers.js'
import { temporaryDirectory } from '../../support.js'
import { onUnix } from '../../systems.js'

const test = onUnix.serial

type ScriptedWorkers = EventEmitter & { pinned?: object; supervisor: Record<string, unknown> }

/** The working directory is a new one, with the program app.js. */
function site(t: ExecutionContext) {
  const [root, before] = [temporaryDirectory(t), process.cwd()]
  process.chdir(root)
  t.teardown(() => process.chdir(before))
  writeFileSync('app.js', '')
  const stage = new Stage(t, { argv: [] })
  t.teardown(() => {
    stage.emit('SIGTERM')
    return stage.advance()
  })
  const workers: ScriptedWorkers = emitterAs({
    supervisor: {
      isStarting: true,
      reports: [],
      onNotice: (listener: () => void) => workers.on('notice', listener) && (() => undefined),
      withDrain: () => undefined,
      health: () => [],
      overlapWarning: () => undefined,
    },
    status: () => [{ number: 1, pid: 10, state: 'ready' }],
    closeAtOnce: () => process.stderr.write('closed'),
  })
  const begin = (started: Promise<unknown>, flags: Flags, isJson = false): void => {
    replace(t, Workers, 'begin', () => ({ workers, started }))
    stage.begin((output) => start(flags, ['app.js'], output), isJson)
  }
  /** Returns the settings of the workers, or else the output. */
  const settingsOf = async (flags: Flags, ...args: string[]): Promise<CheckedWorkers> => {
    let settings: unknown
    replace(t, Workers, 'begin', (checked: CheckedWorkers) => {
      settings = checked
      throw new Error('enough')
    })
    const printed = await stage.run((output) => start(flags, args, output))
    process.removeAllListeners()
    return (settings ?? printed) as CheckedWorkers
  }
  return { root, stage, workers, begin, settingsOf }
}

test('each flag of `start` reaches the workers, and has the default of the help', async (t) => {
  const { root, settingsOf } = site(t)
  const plain = await settingsOf({}, 'app', '-x')
  t.like(plain, { overlaps: true, waitsForReady: false, drainMs: 0, hangMs: Infinity })
  t.false(plain.hasStrictPorts)
  for (const flag of ['strict-ports', 'same-ports']) {
    const expected = { hasStrictPorts: true, needsSamePorts: flag === 'same-ports' }
    t.like(await settingsOf({ [flag]: true }, 'app'), expected, flag)
  }
  t.like(plain.program, { exec: `${root}/app`, isRelative: true, cwd: root, args: ['-x'] })
  t.like(plain.program, { uptimeMsMin: 3000, restartDelayMsMax: 50, memoryBytesMax: undefined })
  t.deepEqual(
    [plain.program.env, plain.program.readEnvFile?.()],
    [{ VIVARIUM_SIGHUP: 'ignore' }, {}],
  )
  const flags = {
    workers: '7',
    dir: 'd',
    'wait-ready': true,
    'drain-timeout': '2ms',
    'hang-timeout': '1s',
    'max-memory': '1G',
    'min-uptime': '0',
    'max-restart-delay': '0',
    'ready-timeout': '1ms',
    'stop-timeout': '0',
  }
  const { program, ...given } = await settingsOf(flags, `${root}/app.js`)
  t.like(given, { workers: 7, waitsForReady: true, drainMs: 2, hangMs: 1000, readyMs: 1 })
  t.like(program, { uptimeMsMin: 0, restartDelayMsMax: 0, memoryBytesMax: 2 ** 30, stopMs: 0 })
  t.deepEqual([program.isRelative, program.readEnvFile?.()], [false, { VIVARIUM_DIR: `${root}/d` }])
  t.regex(JSON.stringify(await settingsOf({ 'hang-timeout': '999ms' }, 'app')), /at least 1000ms/)
  t.regex(JSON.stringify(await settingsOf({ workers: '0' }, 'app')), /2 USAGE: --workers 0: /)
})

test('there is a worker for each core, at most 250, and at least one for each voter', async (t) => {
  const { settingsOf } = site(t)
  writeFileSync('.env', 'VIVARIUM_SIZE=3')
  for (const [cores, count] of [
    [2, 3],
    [4, 4],
    [251, 250],
  ]) {
    replaceBuiltIn(t, os, { availableParallelism: () => cores })
    t.is<unknown, unknown>((await settingsOf({ dotenv: '.env' }, 'app')).workers, count)
  }
})

test('the program may be a folder or lack its extension, but is no package manager', async (t) => {
  const { root, settingsOf } = site(t)
  writeFileSync('typed.ts', '')
  for (const file of ['typed', '.'])
    t.is((await settingsOf({}, file)).program.exec, join(root, file))
  for (const file of ['', 'my-npm', 'npm2', 'npm', 'yarn']) {
    const advice = `. Workers cannot share a port through ${file}: name the file that its script runs`
    t.deepEqual(await settingsOf({}, file), [
      `2 USAGE: start: there is no program ${join(root, file)}${['npm', 'yarn'].includes(file) ? advice : ''}`,
    ])
  }
})

test('an env file says why it cannot be used', (t) => {
  const { root } = site(t)
  const file = new EnvFile(root, '.env')
  t.regex(file.warnings().join(), /^\S+\.env cannot be read: ENOENT/)
  t.throws(() => file.readForProcess(), { message: `an unusable env file (${file.warnings()[0]})` })
  t.throws(() => new EnvFile(root, ''), { message: '--dotenv is empty: expected a file' })
})

test('the control socket follows the directory that the workers open', async (t) => {
  const { root, stage, workers, begin } = site(t)
  writeFileSync('.env', 'VIVARIUM_DIR=expected')
  const socketsAfter = async (change: () => unknown): Promise<string[]> => {
    change()
    await stage.advance(50)
    await stage.until(() => stage.isSleeping)
    const files = readdirSync(root, { recursive: true, encoding: 'utf8' })
    return files.filter((name) => name.endsWith('.ctl')).map((name) => name.split('/')[0]!)
  }
  const report = (...reports: object[]) =>
    socketsAfter(() => (workers.supervisor['reports'] = reports))
  t.deepEqual(await socketsAfter(() => begin(NEVER, { dotenv: '.env' })), [])
  t.deepEqual(await socketsAfter(() => mkdirSync('expected')), [])
  t.deepEqual(await socketsAfter(() => writeFileSync('expected/1.db', '')), ['expected'])
  t.deepEqual(await report({ inSync: false }), ['expected'])
  t.deepEqual(await report({}, { inSync: true }), ['data'])
  t.deepEqual(await report({}, { directories: [`${root}/opened`] }), ['opened'])
  t.deepEqual(await report(), ['opened'])
  t.deepEqual(await socketsAfter(() => (workers.pinned = {})), ['data'])
  t.deepEqual(await socketsAfter(() => (workers.pinned = { shared: `${root}/app.js/x` })), [])
  t.deepEqual(stage.take(), [], 'the workers may still choose another directory')
  await socketsAfter(() => (workers.supervisor['isStarting'] = false))
  await stage.advance(5000)
  t.regex(stage.take().join(), /^vivarium: reload and scale cannot reach this process: .+\n$/)
})

test('`start` logs steps and notices, and a signal makes even a failed start a success', async (t) => {
  const { root, stage, workers, begin } = site(t)
  replace(t, process, 'env', { ...process.env, A: 'b' })
  writeFileSync('.env', 'A=c')
  writeFileSync('1.db', '')
  process.on('warning', () => t.fail('the listener of Node prints plain text'))
  begin(Promise.resolve(), { json: true, dir: '.', dotenv: '.env' }, true)
  await stage.until(() => stage.isSleeping)
  for (const kind of ['warning', 'cutOff']) workers.emit('notice', { kind, text: kind })
  workers.emit('worker', { number: 1, pid: 10, state: 'stopping' })
  stage.emit('warning', new Error('of Node'))
  process.stderr.emit('error', new Error('EPIPE'))
  stage.emit('SIGTERM')
  const notes = [
    `the environment of vivarium start overrides A of ${root}/.env`,
    `started ${root}/app.js in 1 worker, with the directory ${root}`,
    'cutOff',
    'worker 1: process 10 is stopping',
    'of Node',
  ]
  const lines = notes.map((note) => `${JSON.stringify({ note })}\n`)
  t.deepEqual(await stage.end(), [0, ...lines, 'closed', '0'])
  begin(Promise.reject(new Error('aborted')), { json: true })
  stage.emit('SIGTERM')
  t.deepEqual(await stage.end(), [0, '0'])
})

for (const [flags, source] of [
  [{ dir: 'data', workers: '1' }, '--dir'],
  [{}, 'VIVARIUM_DIR or its default'],
] as const) {
  test(`a reload names what the next start would change, by ${source}`, async (t) => {
    const { stage, workers, begin } = site(t)
    replaceBuiltIn(t, os, { availableParallelism: () => 1 })
    writeFileSync('.env', '')
    workers.supervisor['isStarting'] = false
    const overrideFor = ({ VIVARIUM_DIR: ignored }: Flags) => ignored && { pinned: 'old', ignored }
    workers.pinned = { overrideFor }
    begin(Promise.resolve(), { ...flags, dotenv: '.env' })
    await stage.until(() => stage.isSleeping)
    const warnings = async (): Promise<string[]> => {
      const printed = await stage.run((output) => reload({ name: 'app' }, output))
      return printed.filter((line) => !/started|deploy|^0$/.test(line))
    }
    writeFileSync('.env', 'VIVARIUM_DIR=new\nVIVARIUM_SIZE=3')
    const moved = `vivarium: the workers keep the directory old, but at the next start of the service, ${source} leads to ${'dir' in flags ? 'data' : 'new'}, and not to their data. Correct that, or stop the service and move the directory\n`
    const count =
      'vivarium: a reload keeps the number of workers, but with the present VIVARIUM_SIZE, the next start of the service has 3\n'
    t.deepEqual(await warnings(), 'workers' in flags ? [moved] : [moved, count])
    rmSync('.env')
    t.regex((await warnings()).join(), /^vivarium: \S+\.env cannot be read: .*\n$/)
  })
}

test('`reload` warns if it runs in another release than the one that was deployed', async (t) => {
  const { root, stage, workers, begin } = site(t)
  for (const name of ['releases/a', 'releases/b/sub', 'elsewhere/c'])
    mkdirSync(name, { recursive: true })
  for (const name of ['releases/a/app.js', '1.db']) writeFileSync(name, '')
  process.chdir('releases/a')
  workers.supervisor['isStarting'] = false
  begin(Promise.resolve(), { dir: root })
  await stage.until(() => stage.isSleeping)
  const link = `${root}/current`
  const warning = `vivarium: ${link} leads to ${root}/releases/b, but the service does not follow that link. To deploy that release, restart the service with a path to the program that leads through the link\n`
  for (const [target, cwd, ...warnings] of [
    ['releases/b', link, warning],
    ['releases/b', `${link}/sub`, warning],
    ['releases/b', `${root}/releases/b`],
    ['releases/a', link],
    ['elsewhere/c', link],
  ] as const) {
    rmSync(link, { force: true })
    symlinkSync(target, link)
    process.chdir((process.env['PWD'] = cwd))
    const printed = await stage.run((output) => reload({ dir: root }, output))
    t.deepEqual(
      printed.filter((line) => !/started|deploy(ed|ing)|^0$/.test(line)),
      warnings,
    )
  }
})
