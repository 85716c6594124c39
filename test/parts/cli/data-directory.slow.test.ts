// Without `--dir`, a command finds the data as `open` does, or shows how to reach it.
import { spawnSync } from 'node:child_process'
import { readdirSync, realpathSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { COMMANDS } from '../../../lib/cli/command-table.js'
import { targetHint } from '../../../lib/cli/target-hint.js'
import { shellQuote } from '../../../lib/core/base/shell-quote.js'
import { open } from '../../../lib/index.js'
import { Child, temporaryDirectory } from '../../support.js'
import { COMMAND, serving, vivarium } from './support.js'

const NEED_DATA = [
  ['backup', 'file'],
  ['inspect'],
  ['revive'],
  ['recover', '--id=1', '--lost=2,3', '--after-token=none'],
]
/** In a network namespace of its own, nothing listens at the default address. */
const withoutNetwork = spawnSync('unshare', ['-rn', 'true']).status === 0 ? test.serial : test.skip

test('commands use VIVARIUM_DIR or ./data, and say which', async (t) => {
  const cwd = realpathSync.native(temporaryDirectory(t))
  const env = { VIVARIUM_DIR: join(cwd, 'named') }
  const server = await serving(
    Child.start(t, COMMAND, ['serve', '--json', '--client-port=0'], { cwd, env }),
  )
  await vivarium(['create', '--connect', server.address, '/a', 'kept'])
  t.notRegex(server.child.stderr, /no effect/)
  const backup = await Child.start(t, COMMAND, ['backup', 'file'], { cwd, env }).end()
  t.true(backup.stderr.includes(`${env.VIVARIUM_DIR} (VIVARIUM_DIR)`))
  const restore = (...args: string[]) =>
    Child.start(t, COMMAND, ['restore', 'file', ...args], { cwd }).end()
  t.like(await restore('--check'), { code: 0, stderr: '' })
  t.regex((await restore('--after-token=none')).stderr, /needs --dir or VIVARIUM_DIR/)
  const named = { cwd, env: { VIVARIUM_DIR: join(cwd, 'data') } }
  for (const code of [0, 1])
    t.like(await Child.start(t, COMMAND, ['restore', 'file', '--after-token=none'], named).end(), {
      code,
    })
  t.is((await vivarium(['get', '--dir', join(cwd, 'data'), '/a'])).stdout, 'kept\n')
})

test('a command creates no directory if it needs data, or the data is elsewhere', async (t) => {
  const cwd = temporaryDirectory(t)
  const run = (args: string[], env = {}) => Child.start(t, COMMAND, args, { cwd, env }).end()
  for (const args of NEED_DATA) {
    const { code, stderr } = await run(args)
    t.not(code, 0)
    t.regex(stderr, /\(the default\)\n.*data/)
  }
  const client = await run(['restore', 'file'], { VIVARIUM_CONNECT: 'server.invalid' })
  t.regex(client.stderr, /needs --dir/)
  t.regex((await run(['serve', '--client-port=0'])).stderr, /serve needs a directory/)
  t.deepEqual(readdirSync(cwd), [])
})

withoutNetwork('without a server, the error shows a command that works', async (t) => {
  const dir = join(temporaryDirectory(t), "Ann's $data")
  const shared = await open({ dir })
  t.teardown(() => shared.close())
  await shared.store('my carts').set('ann', 1)
  const env = { PATH: process.env['PATH'], VIVARIUM_DIR: dir, NODE: process.execPath, COMMAND }
  const shell = (line: string) =>
    spawnSync('unshare', ['-rn', 'sh', '-c', `vivarium() { "$NODE" "$COMMAND" "$@"; }; ${line}`], {
      env,
      encoding: 'utf8',
    })
  for (const line of ['status', 'top --interval 1', 'ls -R /', 'store "my carts" get ann']) {
    const { status, stderr } = shell(`vivarium ${line}`)
    t.is(status, 3)
    t.like(shell(/run: (.*)/.exec(stderr)?.[1] ?? 'false'), { status: 0 }, stderr)
  }
})

test('the shown command has no secret, and names only data that exists', (t) => {
  const dir = temporaryDirectory(t)
  const hint = (line: string, values: Record<string, string> = { VIVARIUM_DIR: dir }): string => {
    const [name, ...args] = line.split(' ')
    return (
      targetHint(
        COMMANDS.find((each) => each.name === name)!,
        args,
        values,
      ) ?? ''
    )
  }
  t.regex(hint('ls'), /^--connect names/)
  writeFileSync(join(dir, '1.db'), '')
  t.is(hint('ls --connect a'), '')
  const client = { VIVARIUM_CONNECT: 'a:1/app' }
  t.regex(hint('ls /', client), /run: vivarium ls --connect a:1\/app \/$/)
  for (const start of [
    'ls --auth=digest:a:',
    'set /a ',
    'create /a ',
    'store a set b ',
    'settings a set ',
    'lock /a -- login ',
  ])
    t.notRegex(hint(`${start}secret`) + hint(`${start}secret`, client), /secret/)
})

test('the hint repeats a harmless command, and otherwise says what to add', (t) => {
  const dir = temporaryDirectory(t)
  const hint = (line: string, values: Record<string, string> = {}): string | undefined => {
    const [name, ...args] = line.split(' ')
    const command = COMMANDS.find((each) => each.name === name)!
    return targetHint(command, args, { VIVARIUM_DIR: dir, ...values })
  }
  const general = '--connect names another server, and --dir the data directory of a service'
  for (const name of ['x1.db', '1.db-wal']) writeFileSync(join(dir, name), '')
  for (const name of ['.', 'missing', 'x1.db'])
    t.is(hint('ls', { VIVARIUM_DIR: join(dir, name) }), general)
  writeFileSync(join(dir, '12.db'), '')
  const [start, flag] = ['To use the data directory,', `--dir ${shellQuote(dir)}`]
  t.is(hint('create /a'), `${start} run: vivarium create ${flag} /a`)
  t.is(hint('ls', { npm_command: 'exec' }), `${start} run: npx vivarium ls ${flag}`)
  t.is(hint('set /a b'), `${start} repeat the command with ${flag} after vivarium set`)
  t.is(hint('ls --auth a:b'), general)
  t.is(
    hint('ls --auth a:b', { VIVARIUM_CONNECT: 'a:1' }),
    'To use the servers of VIVARIUM_CONNECT, repeat the command with --connect a:1 after vivarium ls',
  )
})
