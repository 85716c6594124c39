// Without `--dir`, a command finds the data as `open` does.
import { readdirSync, realpathSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { RateLimitStore } from '../../../lib/adapters/express-rate-limit.js'
import { KeyvStore } from '../../../lib/adapters/keyv.js'
import { open } from '../../../lib/index.js'
import { Child, temporaryDirectory } from '../../support.js'
import { COMMAND, LONG_TIMEOUT, serve, serving, vivarium } from './support.js'

const NEED_DATA = [
  'backup file',
  'inspect',
  'revive -y',
  'recover --id=1 --lost=2,3 --after-token=none -y',
  'status',
  'top',
  'ls',
  'set /a b',
  'member list',
  'export /',
  'store carts clear -y',
].map((line) => line.split(' '))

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
  for (const flag of ['--after-token=junk', '--size=x'])
    t.like(await restore('--check', flag), { code: 2 }, flag)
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

test('a command changes the data that `open` would use, and a flag wins', async (t) => {
  const cwd = realpathSync.native(temporaryDirectory(t))
  const server = await serve(t, ['--dir', join(cwd, 'server')])
  const [named, connect] = [join(cwd, 'named'), `${server.address}/app`]
  await vivarium(['create', '--connect', server.address, '/app'])
  const services = await Promise.all(
    [{ dir: join(cwd, 'data') }, { dir: named }, { connect }].map((options) => open(options)),
  )
  t.teardown(() => Promise.all(services.map((shared) => shared.close())))
  const rows: [env: Record<string, string>, flags: string[], kept: boolean[], stderr: RegExp][] = [
    [{}, [], [false, true, true], /data \(the default\)/],
    [{ VIVARIUM_DIR: named }, [], [true, false, true], /named \(VIVARIUM_DIR\)/],
    // The program may pass the `peers` that belong to this id.
    [{ VIVARIUM_DIR: named, VIVARIUM_ID: '1' }, [], [true, false, true], /\(VIVARIUM_DIR\)/],
    [{ VIVARIUM_CONNECT: connect }, [], [true, true, false], /app \(VIVARIUM_CONNECT\)/],
    [{ VIVARIUM_DIR: named }, ['--connect', connect], [true, true, false], /^$/],
    [{ VIVARIUM_CONNECT: connect }, ['--dir', named], [true, false, true], /^$/],
    [{ VIVARIUM_CONNECT: connect, VIVARIUM_DIR: named }, [], [true, true, true], /Leave out one/],
  ]
  for (const [env, flags, kept, note] of rows) {
    const stores = services.map((shared) => shared.store('carts'))
    for (const store of stores) await store.set('ann', 1)
    const args = ['store', 'carts', 'clear', '--yes', ...flags, ...LONG_TIMEOUT]
    const { stderr } = await Child.start(t, COMMAND, args, { cwd, env }).end()
    t.regex(stderr.replace(/.*waits at most.*\n/g, ''), note)
    t.deepEqual(await Promise.all(stores.map((store) => store.has('ann'))), kept, stderr)
  }
})

test('VIVARIUM_AUTH and VIVARIUM_TLS count for servers, unless flags replace them', async (t) => {
  const dir = temporaryDirectory(t)
  const { address } = await serve(t, ['--dir', join(dir, 'server')])
  const env = { VIVARIUM_CONNECT: address, VIVARIUM_AUTH: 'ann:secret' }
  const run = (args: string[], more = {}) =>
    Child.start(t, COMMAND, [...args, ...LONG_TIMEOUT], { env: { ...env, ...more } }).end()
  t.like(await run(['create', '--acl', 'auth::cdrwa', '/own']), { code: 0 })
  t.like(await vivarium(['get', '--connect', address, '--auth', 'digest:ann:secret', '/own']), {
    code: 0,
  })
  t.regex((await run(['get', '/own', '--auth', 'digest:bob:x'])).stderr, /NO_AUTH/)
  writeFileSync(join(dir, 'ca.crt'), 'no certificate')
  const tls = { VIVARIUM_TLS: dir }
  t.regex((await run(['ls'], tls)).stderr, /ca\.crt is not a PEM file/)
  t.regex((await run(['ls', '--tls-ca', join(dir, 'other')], tls)).stderr, /cannot be read/)
})

test('`limit` lists and resets the keys of an adapter that counts hits', async (t) => {
  const dir = temporaryDirectory(t)
  const shared = await open({ dir })
  t.teardown(() => shared.close())
  const store = new RateLimitStore(shared, 'requests')
  store.init({ windowMs: 3_600_000 })
  const long = 'x'.repeat(5000)
  for (const key of ['ann', 'ann', long]) await store.increment(key)
  const run = async (...args: string[]) => (await vivarium(['limit', ...args, '--dir', dir])).stdout
  t.regex(await run(), /^requests +2$/m)
  t.is(await run('requests', 'reset', long), 'gave back 1 point\n')
  t.is(await run('requests', 'reset', 'ann'), 'gave back 2 points\n')
  t.is((await store.increment('ann')).totalHits, 1)
})

test('`store` and `limit` say where the data of an adapter is', async (t) => {
  const dir = temporaryDirectory(t)
  const shared = await open({ dir })
  t.teardown(() => shared.close())
  await new KeyvStore(shared, 'cache').set('tea', '3 euros')
  for (const args of [['store'], ['store', 'cache'], ['limit', 'cache']]) {
    const { stderr } = await vivarium([...args, '--dir', dir])
    t.regex(stderr, /adapters, which is in \/adapters\/cache\n/)
    t.notRegex(stderr, /nothing/)
  }
  t.like(await vivarium(['stat', '/adapters/cache', '--dir', dir]), { code: 0 })
})
