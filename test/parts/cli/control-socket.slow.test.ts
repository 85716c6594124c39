// What `reload`, `scale` and `workers` print, with scripted workers behind a real control socket.
import { EventEmitter } from 'node:events'
import { join } from 'node:path'
import type { ExecutionContext } from 'ava'
import type { Flags } from '../../../lib/cli/command.js'
import { failureOf } from '../../../lib/cli/failure.js'
import { lock } from '../../../lib/cli/lock/lock.js'
import { Output } from '../../../lib/cli/output.js'
import { reload, scale } from '../../../lib/cli/workers/control-client.js'
import { serveControl } from '../../../lib/cli/workers/control-server.js'
import { listWorkers } from '../../../lib/cli/workers/list.js'
import type { ChangeOptions } from '../../../lib/cluster/supervisor/change.js'
import { temporaryDirectory } from '../../support.js'
import { onUnix } from '../../systems.js'

const timeout = '45s'
const HEALTHY = {
  worker: 1,
  pid: 10,
  state: 'ready',
  uptimeMs: 120_000,
  restarts: 0,
  memoryBytes: 2 ** 25,
  memoryGrowthBytes: 2 ** 20,
  eventLoopDelayMs: 1999,
  release: '/r',
  offers: [],
  problem: null,
  lastRestart: null,
}

class Recorder extends Output {
  readonly lines: string[] = []

  override result(value: unknown, text: () => string | Uint8Array): void {
    this.lines.push(this.isJson ? JSON.stringify(value) : String(text()))
  }

  override note(text: string): void {
    this.lines.push(`note: ${text}`)
  }
}

/** Returns all that a command prints, and then its exit code or its failure. */
async function printed(
  run: (output: Output) => Promise<number>,
  isJson = false,
): Promise<string[]> {
  const output = new Recorder(isJson)
  const end = await run(output).then(String, (error: unknown) => {
    const { exitCode, code, message } = failureOf(error)
    return `${exitCode} ${code}: ${message}`
  })
  return [...output.lines, end]
}

interface Script {
  readonly supervisor?: object
  readonly restart?: (notify: (notice: object) => void, launch: () => void) => void
}

/**
 * Serves the socket of a program. Returns its log, which also has each change that was asked for.
 */
function primary(t: ExecutionContext, dir: string, name: string, script: Script = {}): string[] {
  const [log, notices, stop] = [new Recorder(false), new EventEmitter(), new AbortController()]
  const supervisor = {
    isStarting: false,
    health: () => [HEALTHY],
    data: [],
    awaited: () => [],
    onNotice: (listener: () => void) =>
      notices.on('notice', listener) && (() => notices.off('notice', listener)),
    ...script.supervisor,
  }
  const workers = Object.assign(new EventEmitter(), {
    supervisor,
    status: () => [1, 2].map((number) => ({ number, pid: number, state: 'ready' })),
    reload: ({ drainMs, readyMs, force }: ChangeOptions) => {
      log.lines.push(`reload ${drainMs} ${readyMs} ${force}`)
      script.restart?.((notice) => notices.emit('notice', notice), launch)
    },
    scale: (count: number, options: object) =>
      log.lines.push(`scale ${count} ${JSON.stringify(options)}`),
  })
  const launch = (): void => void workers.emit('worker', { number: 1, pid: 3, state: 'starting' })
  const service = {
    workers,
    name,
    exec: dir,
    dir: () => dir,
    startEnded: Promise.resolve(),
    readyMs: 7,
    onServing: () => undefined,
  }
  const served = serveControl(service as never, log, stop.signal)
  t.teardown(() => {
    stop.abort()
    return served
  })
  return log.lines
}

onUnix(
  '`workers` prints sizes, durations and remarks, and fails if a worker is sick',
  async (t) => {
    const dir = temporaryDirectory(t)
    const sick = {
      ...HEALTHY,
      worker: 2,
      uptimeMs: 172_800_000,
      restarts: 3,
      memoryGrowthBytes: -(2 ** 21),
      eventLoopDelayMs: 0,
      problem: 'it hangs',
      lastRestart: { agoMs: 119_999, cause: 'SIGKILL' },
    }
    const unknown = {
      ...sick,
      pid: null,
      uptimeMs: null,
      memoryBytes: null,
      memoryGrowthBytes: null,
      eventLoopDelayMs: null,
      release: null,
    }
    let rows: object[] = [HEALTHY, sick, unknown]
    primary(t, dir, 'app', {
      supervisor: { health: () => rows },
    })
    t.deepEqual(await printed((output) => listWorkers({ dir, timeout }, output)), [
      `NAME  WORKER  PID  STATE  UPTIME  RESTARTS  MEMORY  GROWTH  LOOP DELAY  RELEASE
app        1   10  ready  2m             0  32M     +1M     2s          /r
app        2   10  ready  2d             3  32M     -2M     0ms         /r
app        2  -    ready  -              3  -       -       -           -

worker 2 of app is sick: it hangs
worker 2 of app was last restarted 2m ago, after SIGKILL
`,
      '1',
    ])
    rows = [HEALTHY]
    t.deepEqual(await printed((output) => listWorkers({ dir, timeout }, output), true), [
      JSON.stringify({ name: 'app', ...HEALTHY }),
      '0',
    ])
  },
)

onUnix(
  '`workers` lists the other programs before it fails for one without an answer',
  async (t) => {
    const dir = temporaryDirectory(t)
    primary(t, dir, 'app')
    primary(t, dir, 'broken', { supervisor: { health: undefined } })
    await printed((output) => listWorkers({ dir, timeout, name: 'app' }, output))
    t.deepEqual(await printed((output) => listWorkers({ dir, timeout }, output), true), [
      JSON.stringify({ name: 'app', ...HEALTHY }),
      '3 CONNECTION_LOSS: vivarium start has exited before the command had finished',
    ])
  },
)

onUnix('`reload` and `scale` reach the named program, and repeat what was cut off', async (t) => {
  const dir = temporaryDirectory(t)
  const notices = [
    { kind: 'cutOff', text: 'a job was cut off' },
    { kind: 'warning', text: 'slow' },
  ]
  const log = primary(t, dir, 'App', { restart: (notify) => notices.forEach(notify) })
  const otherLog = primary(t, dir, 'other')
  await printed((output) => listWorkers({ dir, timeout, name: 'other' }, output))
  const flags = { dir, timeout, name: 'aPP' }
  const times = { 'drain-timeout': '0', 'ready-timeout': '2s' }
  t.deepEqual(
    await printed((output) => reload({ ...flags, ...times, force: true }, output), true),
    [
      `note: deploying ${dir}`,
      'note: a job was cut off',
      'note: slow',
      JSON.stringify({ workers: 2, program: dir, cutOff: ['a job was cut off'] }),
      '0',
    ],
  )
  t.deepEqual(await printed((output) => scale({ ...flags, ...times }, ['3'], output), true), [
    'note: scaling to 3',
    JSON.stringify({ workers: 3, program: dir }),
    '0',
  ])
  t.deepEqual(await printed((output) => scale({ dir, timeout }, ['3'], output)), [
    `1 FAILED: vivarium start runs 2 times with the directory ${dir}, and scale cannot choose one. Pass a --name that only one of them has: vivarium workers lists the names`,
  ])
  t.deepEqual(
    [log, otherLog],
    [
      [
        'reload 0 2000 true',
        `note: deployed ${dir} to 2 workers`,
        'scale 3 {"drainTimeout":0,"readyTimeout":2000}',
        'note: scaled to 3 workers',
      ],
      [],
    ],
  )
})

onUnix(
  'a reload that fails says why, and what to do about a new process that has failed',
  async (t) => {
    const advice =
      'note: the reload has stopped, and the log of vivarium start has the new process’s output. Repair or roll back the files and reload again, because a worker that crashes is restarted from them'
    const code = 'WORKER_FAILED'
    const launched = ['note: worker 1: process 3 is starting', advice]
    for (const [notes, isChanging] of [
      [launched, false],
      [launched, true],
      [[], false],
    ] as const) {
      const dir = temporaryDirectory(t)
      const log = primary(t, dir, 'app', {
        supervisor: { isChanging },
        restart: (_, launch) => {
          if (notes.length > 0) launch()
          throw Object.assign(new Error('why'), { code })
        },
      })
      t.deepEqual((await printed((output) => reload({ dir, timeout }, output))).slice(1), [
        ...notes,
        `1 ${code}: why`,
      ])
      t.is(log.at(-1), 'note: the reload has failed: why')
    }
    for (const [isClosing, flags, cause] of [
      [true, {}, ': see the log of vivarium start'],
      [false, {}, ' within 7 ms, and is left as it is. It waits for a, b'],
      [false, { 'ready-timeout': '9ms' }, ' within 9 ms, and is left as it is. It waits for a, b'],
    ] as const) {
      const dir = temporaryDirectory(t)
      primary(t, dir, 'app', {
        supervisor: {
          isStarting: true,
          isClosing,
          awaited: (ms: number) => (ms === 0 ? ['a', 'b'] : []),
        },
      })
      t.deepEqual(await printed((output) => reload({ dir, timeout, ...flags }, output)), [
        'note: waits for app to start',
        `1 FAILED: app has not started${cause}`,
      ])
    }
    const empty = temporaryDirectory(t)
    for (const dir of [empty, join(empty, 'missing')])
      t.deepEqual(await printed((output) => reload({ dir, timeout: '1ms' }, output)), [
        `3 CONNECTION_LOSS: vivarium start does not run with the directory ${dir}, or its program has not called open or join there: until that call, it cannot be reloaded or scaled. --dir names another data directory`,
      ])
  },
)

onUnix('`lock` refuses wrong flags before it looks for a replica', async (t) => {
  const dir = temporaryDirectory(t)
  const rows: (readonly [Flags, string, string])[] = [
    [{}, '', 'the name of the command is empty'],
    [{ nonblock: true, wait: '1s' }, 'true', '--nonblock does not go with --wait'],
    [
      { wait: 'x' },
      'true',
      '--wait x: expected a duration with a unit, such as 500ms, 30s, 1.5m, 2h or 7d',
    ],
    ...['256', '-1', '1.0'].map(
      (text) =>
        [
          { 'conflict-exit-code': text },
          'true',
          `--conflict-exit-code ${text}: expected a number from 0 to 255`,
        ] as const,
    ),
    [
      { wait: '99d', 'conflict-exit-code': '255', 'session-timeout': '0' },
      'true',
      '--session-timeout 0: expected at least 1ms',
    ],
  ]
  for (const [flags, word, message] of rows)
    t.deepEqual(await printed((output) => lock({ dir, ...flags }, ['/a', word], output)), [
      `2 USAGE: ${message}`,
    ])
})
