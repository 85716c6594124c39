/** With real processes: `vivarium reload` exits with 0 only if the new release works. */
import { execFile } from 'node:child_process'
import { mkdirSync, realpathSync, symlinkSync, writeFileSync } from 'node:fs'
import { promisify } from 'node:util'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { Child, eventually, freePorts, temporaryDirectory } from '../../support.js'
import { COMMAND, vivarium } from '../cli/support.js'
import { HANG_MS, service, site } from './site.js'
import { request } from './support.js'

const withoutReady = (version: string): string => service(version).replace('; ready()', '')

test.serial('without ready(), a reload shows the line to add, and needs --force', async (t) => {
  const { data, port, release, start, run } = await site(t)
  release('a', withoutReady('a'))
  await start('--dir', data)
  release('b', withoutReady('b'))
  const { code, stderr } = await run('reload')
  t.is(code, 1)
  t.regex(stderr, /`import \{ ready \} from 'vivarium\/cluster'`.* reload once with --force/)
  t.notRegex(stderr, /is starting|roll back/)
  t.deepEqual([(await run('reload', '--force')).code, await request(port)], [0, 'b b'])
  release('c')
  t.is((await run('reload', '--force')).code, 0)
  release('d', service('d').replace('; ready()', "; process.send('ready')"))
  t.deepEqual([(await run('reload')).code, await request(port)], [0, 'd d'])
})

test.serial('a release that offers less is deployed only with --force', async (t) => {
  const { data, port, release, start, run } = await site(t)
  release('a')
  await start('--dir', data)
  const pid = await request(port, '/pid')
  const withoutQueue = service('b').replace("shared.queue('jobs').work", 'void ')
  const half = service('b', "throw new Error('no database')")
  for (const [name, program, flags, cause] of [
    ['port', service('b').replace('process.env.PORT', '0'), [], `without port ${port} of`],
    [
      'half',
      `process.on('uncaughtException', console.error)${half}`,
      ['--ready-timeout', '4s'],
      'gave up after waiting 4000 ms .* not called ready',
    ],
    ['queue', withoutQueue, [], 'without the consumer of /queues/jobs, .* reload with --force'],
  ] as const) {
    release(name, program)
    const { code, stderr } = await run('reload', ...flags)
    t.regex(stderr, new RegExp(`WORKER_FAILED: .*${cause}`), name)
    t.deepEqual([code, await request(port, '/pid')], [1, pid], name)
  }
  t.deepEqual([(await run('reload', '--force')).code, await request(port)], [0, 'b queue'])
  t.deepEqual([(await run('reload')).code, (await run('workers')).code], [0, 0])
})

/** A service without data. It answers with its folder and a variable, except at `/never`. */
const PLAIN = `require('node:http').createServer(({ url }, response) => {
    if (url === '/never') console.log('asked')
    else response.end([require('node:path').basename(__dirname), process.env.A_1].join(' ').trim())
  }).listen(Number(process.env.PORT) + Number(process.env.NODE_APP_INSTANCE), '127.0.0.1')
  process.send('ready')`

/** Creates `releases/1` and `releases/2`, and the link `current` to the former. */
async function releases(t: ExecutionContext) {
  t.timeout(HANG_MS)
  const [root, port] = [realpathSync(temporaryDirectory(t)), await freePorts(2)]
  for (const name of ['1', '2']) {
    mkdirSync(`${root}/releases/${name}`, { recursive: true })
    writeFileSync(`${root}/releases/${name}/app.cjs`, PLAIN)
  }
  symlinkSync('releases/1', `${root}/current`)
  const control = ['--dir', `${root}/data`, '--timeout', '1m']

  async function start(folder: string, flags: string[] = [], execArgv: string[] = [], env = {}) {
    const cwd = `${root}/${folder}`
    const args = [
      'start',
      'app.cjs',
      '--dir',
      `${root}/data`,
      '--workers',
      '1',
      '--min-uptime',
      '0',
      ...flags,
    ]
    const primary = Child.start(t, COMMAND, args, {
      cwd,
      execArgv,
      env: { ...env, PWD: cwd, PORT: String(port) },
    })
    await eventually(
      'the start',
      () => primary.isEnded || primary.stderr.includes('started /'),
      HANG_MS,
    )
    return primary
  }

  /** Runs a script in a shell, and returns all its output, and then its exit code. */
  async function shell(script: string): Promise<string> {
    const functions = `switch() { ln -s releases/$1 "$ROOT/next" && mv -T "$ROOT/next" "$ROOT/current"; }
      reload() { "$NODE" "$COMMAND" reload --dir "$ROOT/data" --timeout 1m "$@"; }`
    const env = { ...process.env, ROOT: root, NODE: process.execPath, COMMAND }
    const args = ['-c', `${functions}\n${script} 2>&1; echo $?`]
    return (await promisify(execFile)('sh', args, { cwd: root, env })).stdout
  }

  return { root, port, start, shell, run: (...args: string[]) => vivarium([...args, ...control]) }
}

const OLD_RELEASE =
  /WORKER_FAILED: the new processes would run \S+1\/app.cjs, and not \S+2\/app.cjs.*\n1\n$/

test.serial('a reload from another release fails until the link is switched', async (t) => {
  const { port, start, shell } = await releases(t)
  await start('current')
  t.regex(await shell('cd releases/2; reload --force'), OLD_RELEASE)
  t.regex(await shell('cd releases/2; switch 2; reload'), /\n0\n$/)
  t.is(await request(port), '2')
})

test.serial('a shell that has entered the link before its switch can reload', async (t) => {
  const { port, start, shell } = await releases(t)
  await start('current')
  t.regex(await shell('cd current; switch 2; reload'), /\n0\n$/)
  t.is(await request(port), '2')
})

test.serial(
  'a service that does not follow the link is reloaded only from its folder',
  async (t) => {
    const { port, start, shell } = await releases(t)
    await start('releases/1')
    t.regex(await shell('switch 2; reload'), OLD_RELEASE)
    t.regex(await shell('cd releases/1; reload'), /\n0\n$/)
    t.is(await request(port), '1')
  },
)

for (const [name, flags, execArgv, env] of [
  ['--dotenv', ['--dotenv', '.env'], [], { A_1: 'old' }],
  ['Node’s --env-file', [], ['--env-file=.env'], {}],
] as const)
  test.serial(`with ${name}, a change that would have no effect needs --force, once`, async (t) => {
    const { root, port, start, run } = await releases(t)
    writeFileSync(`${root}/current/.env`, 'A_1=old')
    const primary = await start('current', [...flags], [...execArgv], env)
    writeFileSync(`${root}/current/.env`, 'A_1=secret')
    const { code, stderr } = await run('reload')
    t.is(code, 1)
    t.regex(stderr, /A_1 has changed in an env file.* --force/)
    t.notRegex(stderr, /secret|is starting/)
    t.deepEqual([(await run('reload', '--force')).code, await request(port)], [0, '1 old'])
    t.is((await run('reload')).code, 0)
    await primary.kill('SIGTERM')
    await start('current', [...flags], [...execArgv])
    t.is(await request(port), '1 secret')
  })

test.serial('reload, scale and start exit with 1 if their stop has lost a request', async (t) => {
  const { port, start, run } = await releases(t)
  const primary = await start('current', [
    '--workers',
    '2',
    '--stop-timeout',
    '3s',
    '--drain-timeout',
    '0',
  ])
  const ask = async (worker: number): Promise<void> => {
    const count = primary.lines.length
    request(port + worker - 1, '/never').catch(() => undefined)
    await eventually('the request', () => primary.lines.length > count, HANG_MS)
  }
  await ask(1)
  const reloaded = await run('reload')
  t.regex(
    reloaded.stderr,
    /FAILED: all workers are replaced, but .* worker 1 has cut off 1 request/,
  )
  t.notRegex(reloaded.stderr, /roll back/)
  await ask(2)
  const scaled = await run('scale', '1')
  t.regex(
    scaled.stderr,
    /FAILED: the number of workers is 1, but .* worker 2 has cut off 1 request/,
  )
  await ask(1)
  primary.process.kill('SIGTERM')
  const stopped = await primary.end(HANG_MS)
  t.regex(stopped.stderr, /WORKER_FAILED: process \d+ of worker 1 has cut off 1 request/)
  t.deepEqual([reloaded.code, scaled.code, stopped.code], [1, 1, 1])
})

test.serial('the flags of earlier releases are refused by name', async (t) => {
  for (const flag of ['--wait-ready', '--strict-ports', '--same-ports']) {
    const { code, stderr } = await vivarium(['start', 'missing.js', flag])
    t.deepEqual([code, stderr.includes(flag)], [2, true], flag)
  }
})
