/**
 * The library does not interfere with the application's process, especially with its exit (P10).
 */
import { symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { IS_THOROUGH } from '../../thorough.js'
import { Remote, agreed, ensemble, sorted } from '../remote.js'
import {
  Child,
  eventually,
  programPath,
  temporaryDirectory,
  withoutSlowWarnings,
} from '../../support.js'
import type { Ended, StartOptions } from '../../support.js'
import { onUnix } from '../../systems.js'

const ROUNDS = Number(process.env['VIVARIUM_EXIT_ROUNDS'] ?? (IS_THOROUGH ? 6 : 1))

function start(
  t: ExecutionContext,
  what: string,
  { dir = temporaryDirectory(t), extra = '', ...options }: GuestOptions = {},
): Child {
  return Child.start(t, programPath('system/process/guest-program.js'), [what, dir, extra], options)
}

interface GuestOptions extends StartOptions {
  readonly dir?: string
  readonly extra?: string
}

function linesOf({ stdout }: Ended): string[] {
  return stdout.split('\n').slice(0, -1)
}

test.serial('a process that closed its replica ends by itself', async (t) => {
  const ended = await start(t, 'close').end()
  t.deepEqual(linesOf(ended), ['true', 'resources: ', 'closed', 'closed'])
  t.is(ended.code, 0)
  t.is(withoutSlowWarnings(ended.stderr), '')
})

test.serial('`await using` closes the replica at the end of its block', async (t) => {
  const ended = await start(t, 'await-using').end()
  t.deepEqual(linesOf(ended), ['connected', 'disposed'])
  t.is(ended.code, 0)
})

test.serial('an import starts nothing: no thread, no socket, no addon, no listener', async (t) => {
  const ended = await Child.start(t, programPath('system/process/import-program.js'), []).end()
  t.deepEqual(linesOf(ended), [
    '["function",["create","delete","setData","check","getData","getChildren"]]',
    '"nothing"',
    '[]',
  ])
  t.is(ended.code, 0)
})

/** Runs an exit scenario several times in the same directory, each time with different timing. */
async function repeat(
  t: ExecutionContext,
  what: string,
  check: (ended: Ended) => void,
): Promise<void> {
  const dir = temporaryDirectory(t)
  for (let round = 0; round < ROUNDS; round += 1) {
    const ended = await start(t, what, { dir, extra: String(1 + round * 17) }).end()
    check(ended)
    t.is(ended.signal, null, ended.stderr)
  }
}

for (const what of ['exit', 'exit-writing', 'exit-opening', 'exit-closing']) {
  test.serial(`process.exit(7) ends with 7 in every state of the replica: ${what}`, async (t) => {
    await repeat(t, what, ({ code, stderr }) => {
      t.is(code, 7, stderr)
      t.is(withoutSlowWarnings(stderr), '')
    })
  })
}

for (const what of ['uncaught', 'uncaught-writing']) {
  test.serial(
    `an uncaught exception ends the process as it would without a replica: ${what}`,
    async (t) => {
      await repeat(t, what, ({ code, stderr }) => {
        t.is(code, 1)
        t.regex(stderr, /Error: of the application/)
      })
    },
  )
}

test.serial(
  'SIGTERM ends a process without a listener, and all resolved writes survive',
  async (t) => {
    const dir = temporaryDirectory(t)
    const child = start(t, 'stay', { dir })
    await child.said('open')
    child.process.kill('SIGTERM')
    t.is((await child.end()).signal, 'SIGTERM')
    t.deepEqual(linesOf(await start(t, 'await-using', { dir }).end()), ['connected', 'disposed'])
  },
)

onUnix('a process that closes its replica on SIGTERM ends by itself, with 0', async (t) => {
  const child = start(t, 'stay-graceful')
  await child.said('open')
  child.process.kill('SIGTERM')
  const ended = await child.end()
  t.is(ended.code, 0)
  t.deepEqual(linesOf(ended), ['open', 'resources: '])
})

test.serial(
  'a join without enough members names the missing ones, can be aborted, and leaves nothing open',
  async (t) => {
    const ended = await start(t, 'abort').end()
    const [warning, ...rest] = linesOf(ended)
    t.regex(warning ?? '', /^VivariumWarning: the replica in .* waits for .*2.*3/)
    t.deepEqual(rest, ['true', 'resources: '])
    t.is(ended.code, 0)
  },
)

test.serial(
  'an error in a listener is an uncaught exception of the application, and the replica continues',
  async (t) => {
    const ended = await start(t, 'listener').end()
    t.is(ended.code, 0, ended.stderr)
    t.deepEqual(linesOf(ended).toSorted(), [
      '1,2',
      '2',
      'closed',
      'uncaught: a state closed',
      'uncaught: a watch of /a',
      'uncaught: a watch of /a',
    ])
  },
)

test.serial(
  'NODE_OPTIONS and flags of the application do not reach the thread of the replica',
  async (t) => {
    const dir = temporaryDirectory(t)
    const preload = join(dir, 'preload.cjs')
    writeFileSync(preload, "console.log(require('node:worker_threads').isMainThread)")
    const env = { NODE_OPTIONS: `--require ${JSON.stringify(preload)}` }
    const execArgv = ['--conditions=development', '--expose-gc']
    const ended = await start(t, 'options', { dir: join(dir, 'data'), env, execArgv }).end()
    t.is(ended.code, 0, ended.stderr)
    t.deepEqual(linesOf(ended), ['true', 'connected'])
  },
)

test.serial(
  'a second join of a directory shares the replica of this process, under any path',
  async (t) => {
    const dir = temporaryDirectory(t)
    const link = join(temporaryDirectory(t), 'link')
    symlinkSync(dir, link)
    const ended = await start(t, 'second-in-process', { dir, extra: link }).end()
    t.deepEqual(linesOf(ended), ['shared', 'shared', 'shared', 'connected'])
    t.is(ended.code, 0)
  },
)

test.serial(
  'replicas in node:cluster workers do not depend on their primary, and end with 0',
  async (t) => {
    const dir = temporaryDirectory(t)
    const ended = await Child.start(t, programPath('system/process/cluster-program.js'), [
      dir,
    ]).end()
    t.is(ended.code, 0, ended.stderr)
    t.deepEqual(linesOf(ended).toSorted(), ['all have written', 'exit 0', 'exit 0', 'exit 0'])
  },
)

test.serial(
  'the ephemerals of a closed replica are removed at once, those of a killed process soon',
  async (t) => {
    const dir = temporaryDirectory(t)
    const remotes = await ensemble(t, dir, { timeout: 60_000 })
    const [leader, first, second] = await sorted(remotes)
    await first!.call('create', '/closed', '', { ephemeral: true })
    await second!.call('create', '/killed', '', { ephemeral: true })
    await leader.call('sync')
    t.deepEqual((await leader.call('children', '/')).toSorted(), ['closed', 'killed', 'zookeeper'])

    t.is(await first!.close(), 0)
    await leader.call('sync')
    t.deepEqual((await leader.call('children', '/')).toSorted(), ['killed', 'zookeeper'])
    // A quorum is needed to take note of a death.
    const back = await Remote.join(t, { dir, size: 3 })
    const start = performance.now()
    await second!.kill()
    await eventually('the ephemeral is gone', async () => {
      return !(await leader.call('children', '/')).includes('killed')
    })
    t.log(`${(performance.now() - start).toFixed(0)} ms after kill -9`)
    await agreed([leader, back])
  },
)

test.serial(
  'replicas that all close together each end within the timeout, and by themselves',
  async (t) => {
    const remotes = await ensemble(t, temporaryDirectory(t))
    await Promise.all(remotes.map((remote) => remote.call('create', `/${remote.id}`, '')))
    const reports = await Promise.all(remotes.map((remote) => remote.call('close', 5000)))
    for (const { ms } of reports) t.true(ms < 2 * 5000, `${ms} ms`)
    t.deepEqual(await Promise.all(remotes.map((remote) => remote.release())), [0, 0, 0])
  },
)
