// How `vivarium lock` and its guard find the processes of the command, and when they end them.
import childProcess from 'node:child_process'
import type { EventEmitter } from 'node:events'
import fs from 'node:fs'
import type { ExecutionContext } from 'ava'
import { Stage, fakeGuard, replaceBuiltIn } from './stage.js'
import { emitterAs, errorWith, replace } from '../../fake-process.js'
import { GuardedCommand } from '../../../lib/cli/lock/guarded-command.js'
import { later, now } from '../../../lib/cli/lock/lock-lease.js'
import { ProcessTree } from '../../../lib/cli/lock/process-tree.js'
import { onUnix } from '../../systems.js'

const test = onUnix.serial
const GUARD = new URL('../../../lib/cli/lock/lock-guard.js', import.meta.url).href

/** A line of /proc/PID/stat, whose name has the characters that mislead a parser. */
function row(parent: number, group: number, session: number, more: object = {}): string {
  const { state, threads, start } = { state: 'S', threads: 1, start: 5, ...more }
  return `0 (a) Z (b) ${state} ${parent} ${group} ${session} ${'0 '.repeat(13)}${threads} 0 ${start} 0`
}

/** A machine on which the command has the pid 10. Signals are only recorded. */
function machine(t: ExecutionContext) {
  const table: Record<string, string | undefined> = { 10: row(1, 10, 10) }
  const [signals, reports]: [string[], unknown[]] = [[], []]
  const stage = new Stage(t, {
    env: { KEPT: '1', NODE_OPTIONS: '--inspect', WATCH_REPORT_DEPENDENCIES: '1' },
    kill: (pid: number, signal: string) => signals.push(`${pid} ${signal}`) > 0,
    send: (report: unknown, then: () => void) => reports.push(report) && then(),
  })
  const { readFileSync } = fs
  replaceBuiltIn(t, fs, {
    readlinkSync: (path: string) => path === '/proc/self' && String(process.pid),
    readdirSync: (path: string) => path === '/proc' && Object.keys(table),
    readFileSync: (path: string, encoding: 'latin1') => {
      const [, pid] = /^\/proc\/(.*)\/stat$/.exec(path) ?? []
      if (pid === undefined) return readFileSync(path, encoding)
      if (table[pid] === undefined) throw errorWith('ENOENT')
      return table[pid]
    },
  })
  const order = (leaseMs: number) =>
    ({
      kind: 'run',
      words: ['job', '-x'],
      env: { A: '1' },
      end: later(now(), leaseMs),
      graceMs: 100,
    }) as const
  return { stage, table, signals, reports, order }
}

let guards = 0

/** Loads the program of the guard anew, and tells it to run a command. */
async function guarding(t: ExecutionContext, leaseMs: number, spawn?: () => unknown) {
  const scene = machine(t)
  const child = emitterAs<EventEmitter>({ pid: 10 })
  const spawned: unknown[] = []
  replaceBuiltIn(t, childProcess, {
    spawn: spawn ?? ((...args: unknown[]) => spawned.push(...args) && child),
  })
  await import(`${GUARD}?${(guards += 1)}`)
  scene.stage.emit('message', scene.order(leaseMs))
  const msUntil = (signal: string): Promise<number> =>
    scene.stage.msUntil(() => scene.signals.includes(`-10 ${signal}`), 5000)
  return { ...scene, child, spawned, msUntil }
}

test('a signal reaches the session of the command and all descendants, each once', (t) => {
  const { table, signals } = machine(t)
  Object.assign(table, {
    8: row(12, 8, 8),
    11: row(1, 11, 10),
    12: row(10, 12, 12),
    13: row(10, 10, 10),
    14: row(10, 14, 10, { state: 'Z' }),
    15: row(10, 15, 10, { state: 'X' }),
    16: row(10, 16, 10, { state: 'Z', threads: 2 }),
    17: undefined,
    20: row(1, 20, 20),
    x1: row(10, 1, 10),
    '1x': row(10, 1, 10),
  })
  const tree = new ProcessTree(10)
  const reached = (): number[] => {
    tree.signal('SIGTERM')
    return signals.splice(0).map((text) => Number.parseInt(text))
  }
  t.deepEqual(reached(), [-10, 11, 16, 12, 8])
  for (const pid of [10, 11, 13, 16]) table[pid] = undefined
  table[12] = row(1, 12, 12)
  table[8] = row(1, 8, 8, { start: 6 })
  t.deepEqual([reached(), tree.isRunning], [[-10, 12], true], 'an orphan, and a reused pid')
  table[12] = undefined
  t.false(tree.isRunning)
})

test('without a /proc of its own, the process group stands for the command', (t) => {
  const { table, signals } = machine(t)
  table[11] = row(10, 11, 10)
  const tree = new ProcessTree(10)
  const failing = (code: string) => (): never => {
    throw errorWith(code)
  }
  for (const readlinkSync of [() => '0', failing('ENOENT')]) {
    replaceBuiltIn(t, fs, { readlinkSync })
    tree.signal('SIGTERM')
    t.deepEqual([tree.isRunning, signals.splice(0)], [true, ['-10 SIGTERM', '-10 0']])
  }
  for (const code of ['EPERM', 'ESRCH']) {
    replace(t, process, 'kill', failing(code))
    t.is(tree.isRunning, code === 'EPERM')
  }
})

test('the guard sends SIGTERM a grace period before the lease ends, and SIGKILL then', async (t) => {
  const { stage, table, signals, reports, child, spawned, msUntil } = await guarding(t, 200)
  t.deepEqual(spawned, ['job', ['-x'], { env: { A: '1' }, stdio: 'inherit', detached: true }])
  stage.emit('message', { kind: 'lease', end: later(now(), 400) })
  t.is(await msUntil('SIGTERM'), 300)
  stage.emit('message', { kind: 'lease', end: later(now(), 4000) })
  child.emit('exit', 0, null)
  t.is(await msUntil('SIGKILL'), 100, 'a lease comes too late after SIGTERM')
  t.deepEqual(signals, ['-10 SIGTERM', '-10 SIGKILL'])
  table[10] = undefined
  t.is(await stage.msUntil(() => stage.exits.length), 100)
  t.deepEqual(reports, [{ kind: 'started', pid: 10 }, { kind: 'lapsed' }])
})

for (const [leaseMs, killMs] of [
  [4000, 100],
  [80, 80],
] as const) {
  test(`without its parent, the guard grants the grace period within a lease of ${leaseMs} ms`, async (t) => {
    const { stage, signals, msUntil } = await guarding(t, 4000)
    stage.emit('message', { kind: 'lease', end: later(now(), leaseMs) })
    stage.emit('disconnect')
    t.deepEqual(signals, ['-10 SIGTERM'])
    t.is(await msUntil('SIGKILL'), killMs)
  })
}

test('the guard outlives signals, passes on those of its parent, and resumes nothing late', async (t) => {
  const { stage, signals } = await guarding(t, 4000)
  t.is(process.title, 'lock-guard')
  for (const name of ['HUP', 'INT', 'QUIT', 'TERM', 'USR1', 'USR2'])
    t.is(process.listenerCount(`SIG${name}`), 1)
  stage.emit('message', { kind: 'signal', signal: 'SIGSTOP' })
  stage.emit('message', { kind: 'lease', end: now() })
  stage.emit('message', { kind: 'signal', signal: 'SIGCONT' })
  t.deepEqual(signals, ['-10 SIGSTOP', '-10 SIGKILL', '-10 SIGCONT'])
})

test('the guard reports the exit code when the last process has ended', async (t) => {
  const { stage, table, reports, child } = await guarding(t, 4000)
  child.emit('exit', null, 'SIGINT')
  await stage.advance(400)
  table[10] = undefined
  t.is(await stage.msUntil(() => stage.exits.length), 200)
  t.deepEqual(reports.slice(1), [{ kind: 'lingering' }, { kind: 'ended', exitCode: 130 }])
  t.is(stage.timers.size, 0)
})

const unstarted = emitterAs<EventEmitter>()
const throwing = (): never => {
  throw new Error('why')
}

for (const [when, leaseMs, spawn, report] of [
  ['only the grace period is left', 100, throwing, { kind: 'lapsed' }],
  ['spawn throws', 101, throwing, { kind: 'failed', code: 'FAILED', reason: 'why' }],
  ['spawn fails later', 101, () => unstarted, { kind: 'failed', code: 'EACCES', reason: 'why' }],
] as const) {
  test(`the guard runs nothing, and exits, if ${when}`, async (t) => {
    const { stage, signals, reports } = await guarding(t, leaseMs, spawn)
    stage.emit('message', { kind: 'lease', end: now() })
    stage.emit('message', { kind: 'signal', signal: 'SIGINT' })
    stage.emit('disconnect')
    if (spawn !== throwing) unstarted.emit('error', errorWith('EACCES', 'why'))
    t.deepEqual([reports, signals, stage.exits.length], [[report], [], 1])
  })
}

test('the parent kills the command at the end of the lease, even if the guard is silent', async (t) => {
  const { stage, table, signals, order } = machine(t)
  const guard = fakeGuard(t)
  const command = new GuardedCommand(order(100), () => t.fail())
  const env = { KEPT: '1', NODE_OPTIONS: undefined, WATCH_REPORT_DEPENDENCIES: undefined }
  t.deepEqual(guard.forked, [[], { detached: true, execArgv: [], env }])
  guard.emit('message', { kind: 'started', pid: 10 })
  command.extend(later(now(), 200))
  t.is(await stage.msUntil(() => signals.length), 200)
  command.kill('a later reason')
  signals.length = 0
  t.is(await stage.msOf(command.ended, 40), Infinity, 'a process is left')
  t.deepEqual(signals, ['-10 SIGKILL', '-10 SIGKILL'])
  table[10] = undefined
  await stage.advance(20)
  t.is(guard.got.at(-1), 'SIGKILL')
  t.deepEqual(await command.ended, { kind: 'lapsed' })
})

for (const [event, reason] of [
  ['disconnect', 'its guard was killed'],
  ['error', 'its guard has failed: why'],
] as const) {
  test(`the parent gives up the command if ${reason}`, async (t) => {
    const { stage, signals, order } = machine(t)
    const guard = fakeGuard(t)
    const command = new GuardedCommand(order(4000), () => t.fail())
    guard.connected = false
    guard.emit(event, new Error('why'))
    command.signal('SIGSTOP', () => signals.push('it goes on'))
    t.deepEqual([signals, guard.got.length], [['it goes on'], 1])
    t.is(await stage.msOf(command.ended), 20)
    t.deepEqual(await command.ended, { kind: 'killed', reason })
  })
}

test('after the last report of the guard, the parent signals no pid of the command', async (t) => {
  const { stage, signals, order } = machine(t)
  const guard = fakeGuard(t)
  const command = new GuardedCommand(order(4000), () => t.fail())
  guard.emit('message', { kind: 'started', pid: 10 })
  guard.emit('message', { kind: 'ended', exitCode: 3 })
  guard.emit('disconnect')
  t.is(await stage.msOf(command.ended), 20)
  t.deepEqual([await command.ended, signals], [{ kind: 'ended', exitCode: 3 }, []])
})
