// The commands that change or watch a running service by its directory, and what a terminal gets
// from them.
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { chownSync, readdirSync, statSync, writeFileSync } from 'node:fs'
import test from 'ava'
import type { LiveState } from '../../../lib/app/tools/live-state.js'
import { isSecretRefused } from '../../../lib/cli/connection/refused-secret.js'
import { Output } from '../../../lib/cli/output.js'
import { acl, join } from '../../../lib/index.js'
import { Child, eventually, freePorts, temporaryDirectory } from '../../support.js'
import { COMMAND, jsonOf, vivarium } from './support.js'

test('create, set, rm and watch need only the directory, and ignore ACLs', async (t) => {
  const dir = temporaryDirectory(t)
  const zk = await join({ dir })
  t.teardown(() => zk.close({ timeout: 0 }))
  await zk.addAuth('digest', 'ann:secret')
  await zk.create('/app', 'old', { acl: acl.creatorAll })
  const watcher = Child.start(t, COMMAND, ['watch', '--dir', dir, '-r', '--count', '2', '/app'])
  await eventually('it watches', () => watcher.stderr.includes('watches /app'))

  t.like(await vivarium(['set', '--dir', dir, '-v', '0', '/app', '-'], 'new'), { code: 0 })
  t.is(zk.getDataSync('/app', { encoding: 'utf8' }).data, 'new')
  const made = await vivarium(['create', '--dir', dir, '-s', '/app/n-', 'x'])
  t.is(made.stdout, '/app/n-0000000000\n')
  t.deepEqual((await watcher.end()).stdout.split('\n'), [
    'NodeDataChanged /app',
    'NodeCreated /app/n-0000000000',
    '',
  ])
  t.regex((await vivarium(['rm', '--dir', dir, '/app'])).stderr, /NOT_EMPTY/)
  t.like(await vivarium(['rm', '--dir', dir, '-r', '-y', '/app']), { code: 0 })
  t.is(zk.existsSync('/app'), null)
  t.is(zk.replica.status().sessions, 1)

  t.is((await vivarium(['create', '--dir', dir, '--acl', 'auth::r', '/b'])).code, 2)
  t.is((await vivarium(['set', '--dir', dir, '--connect', 'a', '/b', ''])).code, 2)
  await zk.close()
  t.is((await vivarium(['set', '--dir', dir, '/', ''])).code, 3)
})

test('a listed member is reached by its directory and its secret', async (t) => {
  const dir = temporaryDirectory(t)
  const listen = `tcp://127.0.0.1:${await freePorts(1)}`
  const zk = await join({
    dir,
    id: 1,
    listen,
    peers: { 1: listen },
    secret: 'the secret of the test',
  })
  t.teardown(() => zk.close({ timeout: 0 }))
  const create = ['create', '--dir', dir, '/a']
  t.regex(
    (await vivarium(create)).stderr,
    /have a secret: set VIVARIUM_SECRET, or pass --secret-file/,
  )
  writeFileSync(`${dir}/secret`, 'the secret of the test\n', { mode: 0o600 })
  t.like(await vivarium([...create, '--secret-file', `${dir}/secret`]), { code: 0, stdout: '/a\n' })
  t.truthy(zk.existsSync('/a'))
})

test('the command and `join` read the same secret from a file', async (t) => {
  const random = Buffer.alloc(20, Buffer.of(0xff, 0x01, 0x0d, 0x8a, 0x0a))
  const pairs = [
    ['the secret of the test\n', Buffer.from('the secret of the test\n')],
    ['the secret of the test', '\ufeffthe secret of the test\r\n'],
    [random, random],
  ] as const
  for (const [saved, secret] of pairs) {
    const dir = temporaryDirectory(t)
    writeFileSync(`${dir}/secret`, saved, { mode: 0o600 })
    const zk = await join({ dir, secret })
    t.teardown(() => zk.close({ timeout: 0 }))
    const args = ['create', '--dir', dir, '--secret-file', `${dir}/secret`, '/a']
    t.like(await vivarium(args), { code: 0, stdout: '/a\n' })
  }
})

test('`import` and `member size` take the secret too', async (t) => {
  const dir = temporaryDirectory(t)
  const zk = await join({ dir, secret: 'the secret of the test' })
  t.teardown(() => zk.close({ timeout: 0 }))
  writeFileSync(`${dir}/secret`, 'the secret of the test\n', { mode: 0o600 })
  for (const words of [
    ['import', '/a'],
    ['member', 'size', '1'],
  ]) {
    const run = (...more: string[]): ReturnType<typeof vivarium> =>
      vivarium([...words, '--dir', dir, ...more], '{"path":"/","data":"x"}\n')
    t.regex((await run()).stderr, /have a secret: set VIVARIUM_SECRET, or pass --secret-file/)
    t.like(await run('--secret-file', `${dir}/secret`), { code: 0 })
  }
  t.is(zk.getDataSync('/a', { encoding: 'utf8' }).data, 'x')
})

test('a wrong or needless secret is named as the cause, without a wait for the timeout', async (t) => {
  const causes = [
    [
      'the secret of the test',
      /CONNECTION_LOSS: the members in .* refuse the secret in .*other: give theirs/,
    ],
    [undefined, /CONNECTION_LOSS: the members in .* have no secret: leave out --secret-file/],
  ] as const
  for (const [secret, cause] of causes) {
    const dir = temporaryDirectory(t)
    const zk = await join({ dir, secret })
    t.teardown(() => zk.close({ timeout: 0 }))
    writeFileSync(`${dir}/other`, 'other secret of the test\n', { mode: 0o600 })
    const { code, stderr } = await vivarium([
      'rm',
      '--dir',
      dir,
      '--secret-file',
      `${dir}/other`,
      '/a',
    ])
    t.is(code, 3)
    t.regex(stderr, cause)
  }
})

test('the refusals of another process do not end a command that has a link', async (t) => {
  let refusals = 0
  const statuses = async (): Promise<unknown> => {
    return [{ id: 1, counters: { 'refused.BAD_PROOF': (refusals += 100) } }]
  }
  const live = { statuses } as unknown as LiveState
  const { signal } = new AbortController()
  t.false(await isSecretRefused(live, () => refusals >= 400, signal))
})

const NOBODY = { uid: 65_534, gid: 65_534 }
const canBeNobody =
  process.getuid?.() === 0 &&
  spawnSync(process.execPath, [COMMAND, '--version'], NOBODY).status === 0
const asRoot = canBeNobody ? test : test.skip

asRoot('root can use the service of another user, and leaves no file of its own', async (t) => {
  const dir = temporaryDirectory(t)
  chownSync(dir, NOBODY.uid, NOBODY.gid)
  const service = spawn(
    process.execPath,
    [COMMAND, 'serve', '--dir', dir, '--client-port', '0'],
    NOBODY,
  )
  t.teardown(() => service.kill('SIGKILL'))
  await once(service.stdout, 'data')
  const locker = Child.start(t, COMMAND, ['lock', '--dir', dir, '/a', '--', 'id', '-u'])
  t.like(await locker.end(), { code: 0, stdout: '0\n' })
  const owners = readdirSync(dir).map((name) => statSync(`${dir}/${name}`).uid)
  t.deepEqual(new Set(owners), new Set([NOBODY.uid]))
})

test('the process of a command takes no vote when the service ends', async (t) => {
  const dir = temporaryDirectory(t)
  const zk = await join({ dir })
  const watcher = Child.start(t, COMMAND, ['watch', '--dir', dir, '/'])
  await eventually('it watches', () => watcher.stderr.includes('watches /'))
  await zk.close()
  t.like(await watcher.end(), { code: 3 })
})

test('member list shows the voters before their first change', async (t) => {
  const dir = temporaryDirectory(t)
  const address = `unix:${dir}/member`
  const zk = await join({ dir, id: 4, listen: address, peers: { 4: address } })
  const list = async (): Promise<unknown> =>
    jsonOf((await vivarium(['member', 'list', '--dir', dir, '--json'])).stdout)
  t.deepEqual(await list(), [{ voters: [{ id: 4, address }] }])
  await zk.close()
  t.deepEqual(await list(), [{ voters: [{ id: 4, address: '' }] }])
})

test('top exits with 3 if no server answers', async (t) => {
  const server = `127.0.0.1:${await freePorts(1)}`
  t.like(await vivarium(['top', '--connect', server, '--interval', '1ms']), { code: 3 })
})

test.serial('a terminal gets no control characters, and a pipe gets the exact data', (t) => {
  const data = 'a\u001b]0;title\u0007\u009b2J\rb\u202e\tü\r\n'
  const printed = (isTTY: boolean, isJson: boolean): string => {
    let text = ''
    const { stdout } = process
    const before = Object.getOwnPropertyDescriptor(stdout, 'write')
    const write = (chunk: Uint8Array): void => void (text += chunk.toString())
    Object.assign(stdout, { isTTY, write })
    new Output(isJson).result(data, () => Buffer.from(data))
    for (const name of ['isTTY', 'write']) Reflect.deleteProperty(stdout, name)
    if (before !== undefined) Object.defineProperty(stdout, 'write', before)
    return text
  }
  t.is(printed(true, false), 'a\\u001b]0;title\\u0007\\u009b2J\\u000db\\u202e\tü\r\n')
  t.is(printed(false, false), data)
  t.regex(printed(true, true), /^[ -~ü]+\n$/)
  t.is(JSON.parse(printed(true, true)), data)
})
