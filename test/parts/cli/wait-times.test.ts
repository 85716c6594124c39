// The times after which commands say what they wait for, give up, or obey a second signal.
import cluster from 'node:cluster'
import ava from 'ava'
import { Stage } from './stage.js'
import { replace } from '../../fake-process.js'
import { isSecretRefused } from '../../../lib/cli/connection/refused-secret.js'
import { Interruption } from '../../../lib/cli/interruption.js'
import { Output } from '../../../lib/cli/output.js'
import { noteWhileWaiting } from '../../../lib/cli/serve/waiting-notes.js'
import { showWaits } from '../../../lib/cli/workers/progress.js'
import { isForegroundScript, stopSignal } from '../../../lib/cli/workers/stop-signal.js'

const test = ava.serial

test('a server notes the first reason of its start at once, and others if they last', async (t) => {
  const stage = new Stage(t)
  let [hasServed, waitingFor]: [boolean, string | undefined] = [false, undefined]
  const replica = { status: () => ({ waitingFor }) }
  const stop = noteWhileWaiting(replica as never, () => hasServed, new Output(false))
  const checks: [hasServed: boolean, reason?: string | undefined, note?: string][] = [
    [false, undefined, 'the others'],
    [false, 'a'],
    [false, 'a', 'a'],
    [false, 'a'],
    [true],
    [true],
    [true, 'b'],
    [true, 'a'],
    [true, 'a', 'a'],
  ]
  for (const check of checks) {
    ;[hasServed, waitingFor] = check
    await stage.advance(3000)
    t.deepEqual(stage.take(), check[2] ? [`vivarium: waits for ${check[2]}\n`] : [])
  }
  stop()
  t.deepEqual(stage.leftovers(), [])
})

test('a reload names a new wait after 4 s, and repeats a lasting one each minute', async (t) => {
  const stage = new Stage(t)
  let awaited: string[] = []
  const lines: string[] = []
  const supervisor = { awaited: (ms: number) => (ms === 4000 ? awaited : ['too early']) }
  const stop = showWaits(supervisor as never, (line) => lines.push(line))
  for (const [next, ms] of [
    [[], Infinity],
    [['a', 'b'], 1000],
    [['a', 'b'], 60_000],
    [['b'], 4000],
  ] as const) {
    awaited = [...next]
    t.is(await stage.msUntil(() => lines.length, 60_000), ms)
    t.deepEqual(
      lines.splice(0),
      awaited.map((what) => `waits for ${what}`),
    )
  }
  stop()
  t.deepEqual(stage.leftovers(), [])
})

test('a secret counts as refused after a second, and ten new refusals at one member', async (t) => {
  const stage = new Stage(t)
  for (const [first, step, ms] of [
    [0, 100, 1000],
    [50, 1, 1100],
    [50, 0, Infinity],
  ] as const) {
    let [count, polls]: [number, number] = [first - step, 0]
    const statuses = async (): Promise<object[]> => [
      { id: (polls += 1) + 1, counters: {} },
      { id: 1, counters: { 'refused.BAD_PROOF': (count += step) } },
    ]
    const ended = new AbortController()
    const refused = isSecretRefused({ statuses } as never, () => false, ended.signal)
    t.is(await stage.msOf(refused, 2000), ms)
    ended.abort()
    polls = 0
    await stage.advance(100)
    t.deepEqual([await refused, polls], [ms !== Infinity, 0])
  }
})

test('a second signal ends a command at once, with the exit code of a shell', async (t) => {
  const stage = new Stage(t)
  const interruption = new Interruption()
  stage.emit('SIGINT', 'SIGINT')
  t.deepEqual([await stage.msOf(interruption.interrupted()), stage.exits], [0, []])
  for (const signal of ['SIGINT', 'SIGTERM']) stage.emit(signal, signal)
  t.deepEqual(stage.exits, [130, 143])
})

for (const name of ['SIGTERM', 'SIGHUP', 'SIGINT']) {
  test(`${name} stops the workers, and Ctrl-C kills them from a second later on`, async (t) => {
    const stage = new Stage(t)
    const kill = (signal: string): unknown => stage.exits.push(signal)
    replace(t, cluster, 'workers', { 1: { process: { kill } }, 2: undefined })
    const signal = stopSignal()
    await stage.advance(5000)
    stage.emit(name)
    t.true(signal.aborted)
    await stage.advance(999)
    stage.emit('SIGINT')
    t.deepEqual([stage.exits, stage.timers.size], [[], 0])
    await stage.advance(1)
    stage.emit('SIGINT')
    t.deepEqual(stage.exits, ['SIGKILL', 130])
  })
}

test('the workers of a script in the foreground stop only when its shell is gone', async (t) => {
  const stage = new Stage(t, { env: { npm_lifecycle_script: 'vivarium  start a.js' } })
  const signal = stopSignal()
  await stage.advance(1000)
  replace(t, process, 'ppid', 2)
  t.is(await stage.msUntil(() => signal.aborted), 250)
  const scripts = ['"vivarium"', 'a && vivarium start &>log', 'vivarium reload', 'vivarium starter']
  t.deepEqual(scripts.map(isForegroundScript), [true, true, false, false])
})
