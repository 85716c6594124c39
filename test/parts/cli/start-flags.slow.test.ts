// What `vivarium start` makes of its flags, and what it reports, with scripted workers.
import type { EventEmitter } from 'node:events'
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import os from 'node:os'
import { join } from 'node:path'
import type { ExecutionContext } from 'ava'
import { Stage, replaceBuiltIn } from './stage.js'
import { NEVER, emitterAs, replace } from '../../fake-process.js'
import type { Flags } from '../../../lib/cli/command.js'
import { start } from '../../../lib/cli/workers/start.js'
import { checkWorkersOptions } from '../../../lib/cluster/options.js'
import type { CheckedWorkers } from '../../../lib/cluster/options.js'
import { Workers } from '../../../lib/cluster/workers.js'
import { temporaryDirectory } from '../../support.js'
import { onUnix } from '../../systems.js'

const test = onUnix.serial

type ScriptedWorkers = EventEmitter & { supervisor: Record<string, unknown> }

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
  let closed: Promise<unknown> | undefined
  const workers: ScriptedWorkers = emitterAs({
    supervisor: {
      isStarting: true,
      data: [],
      onNotice: (listener: () => void) => workers.on('notice', listener) && (() => undefined),
      health: () => [],
    },
    status: () => [{ number: 1, pid: 10, state: 'ready' }],
    close: () => (closed ??= Promise.resolve(process.stderr.write('closed'))),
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

test('each flag of `start` reaches the workers, and has the default of startWorkers', async (t) => {
  const { root, settingsOf } = site(t)
  const plain = await settingsOf({}, 'app', '-x')
  const ofFunction = checkWorkersOptions({ exec: 'app' })
  t.deepEqual({ ...plain, program: ofFunction.program }, ofFunction)
  t.like(plain.program, { exec: `${root}/app`, isRelative: true, cwd: root, args: ['-x'] })
  t.deepEqual([plain.program.env, plain.program.readEnvFile()], [{}, {}])
  const flags = {
    workers: '7',
    dir: 'd',
    'stall-timeout': 'Never',
    'drain-timeout': '2ms',
    'hang-timeout': '1s',
    'max-memory': '1G',
    'min-uptime': '0',
    'max-restart-delay': '0',
    'ready-timeout': '1ms',
    'stop-timeout': '0',
  }
  const { program, ...given } = await settingsOf(flags, `${root}/app.js`)
  t.like(given, { workers: 7, stallMs: Infinity, drainMs: 2, hangMs: 1000, readyMs: 1 })
  t.like(given, { uptimeMsMin: 0, restartDelayMsMax: 0, memoryBytesMax: 2 ** 30, stopMs: 0 })
  t.deepEqual([program.isRelative, program.readEnvFile()], [false, { VIVARIUM_DIR: `${root}/d` }])
  t.regex(JSON.stringify(await settingsOf({ 'hang-timeout': '999ms' }, 'app')), /at least 1000ms/)
  t.regex(JSON.stringify(await settingsOf({ workers: '0' }, 'app')), /2 USAGE: --workers 0: /)
  t.regex(JSON.stringify(await settingsOf({ dotenv: '' }, 'app')), /2 USAGE: --dotenv is empty/)
  t.regex(JSON.stringify(await settingsOf({ dotenv: 'none' }, 'app')), /"2 .*none cannot be read/)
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
  const opened = (place?: string, isDirectory = true) =>
    socketsAfter(() => (workers.supervisor['data'] = place ? [{ place, isDirectory }] : []))
  t.deepEqual(await socketsAfter(() => begin(NEVER, { dotenv: '.env' })), [])
  t.deepEqual(await socketsAfter(() => mkdirSync('expected')), [])
  t.deepEqual(await socketsAfter(() => writeFileSync('expected/1.db', '')), ['expected'])
  t.deepEqual(await opened('a:2181', false), ['data'])
  t.deepEqual(await opened(`${root}/opened`), ['opened'])
  t.deepEqual(await opened(), ['opened'])
  t.deepEqual(await opened(`${root}/app.js/x`), [])
  t.deepEqual(stage.take(), [], 'the workers may still choose another directory')
  await socketsAfter(() => (workers.supervisor['isStarting'] = false))
  await stage.advance(5000)
  t.regex(stage.take().join(), /^vivarium: reload and scale cannot reach this process: .+\n$/)
})

test('`start` logs steps and notices, and a signal makes even a failed start a success', async (t) => {
  const { root, stage, workers, begin } = site(t)
  writeFileSync('1.db', '')
  process.on('warning', () => t.fail('the listener of Node prints plain text'))
  workers.supervisor['isStarting'] = false
  begin(Promise.resolve(), { json: true, dir: '.', workers: '1' }, true)
  await stage.until(() => stage.isSleeping)
  for (const kind of ['warning', 'cutOff', 'note']) workers.emit('notice', { kind, text: kind })
  workers.emit('worker', { number: 1, pid: 10, state: 'stopping' })
  stage.emit('warning', new Error('of Node'))
  process.stderr.emit('error', new Error('EPIPE'))
  stage.emit('SIGTERM')
  const notes = [
    `started ${root}/app.js in 1 worker, with the directory ${root}`,
    'note',
    'worker 1: process 10 is stopping',
    'of Node',
  ]
  const lines = notes.map((note) => `${JSON.stringify({ note })}\n`)
  t.deepEqual(await stage.end(), [0, ...lines, 'closed', '0'])
  begin(Promise.reject(new Error('aborted')), { json: true })
  stage.emit('SIGTERM')
  t.deepEqual(await stage.end(), [0, '0'])
})
