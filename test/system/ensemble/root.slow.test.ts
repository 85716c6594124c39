/** A process of root in the directory of another user, such as a script under `sudo`. */
import { spawnSync } from 'node:child_process'
import fs from 'node:fs'
import { join } from 'node:path'
import type { ExecutionContext } from 'ava'
import { backup } from 'vivarium/admin'
import { canRunAs } from '../../other-user.js'
import { eventually, freePorts, temporaryDirectory } from '../../support.js'
import { where } from '../../systems.js'
import { Remote } from '../remote.js'
import type { RemoteOptions } from '../remote.js'

const USER = 20_001
const SERVICE: RemoteOptions = {
  wrapper: ['setpriv', '--reuid', `${USER}`, '--regid', `${USER}`, '--clear-groups'],
}

function rootWithout(...capabilities: string[]): RemoteOptions {
  const dropped = capabilities.map((name) => `-${name}`).join(',')
  return { wrapper: ['setpriv', '--bounding-set', dropped, '--inh-caps', dropped] }
}

function works({ wrapper: [command = '', ...args] = [] }: RemoteOptions): boolean {
  return spawnSync(command, [...args, 'true']).status === 0
}

const { serial: test } = where(
  canRunAs(USER, USER) && works(SERVICE) && works(rootWithout('chown')),
)

function directory(t: ExecutionContext, uid = USER, mode = 0o700): string {
  const base = temporaryDirectory(t)
  fs.chmodSync(base, 0o755)
  const dir = join(base, 'data')
  fs.mkdirSync(dir)
  fs.chownSync(dir, uid, uid)
  fs.chmodSync(dir, mode)
  return dir
}

/** The names in `dir` that do not belong to that user. Temporary files may vanish meanwhile. */
function notOf(uid: number, dir: string): string[] {
  const ownerOf = (name: string): number =>
    fs.lstatSync(join(dir, name), { throwIfNoEntry: false })?.uid ?? uid
  return fs.readdirSync(dir).filter((name) => ownerOf(name) !== uid)
}

for (const [uid, mode] of [
  [USER, 0o700],
  [0, 0o770],
] as const)
  test(`root works beside a service, and leaves it no file: mode ${mode.toString(8)}`, async (t) => {
    const dir = directory(t, uid, mode)
    fs.chownSync(dir, uid, USER)
    const service = await Remote.join(t, { dir }, SERVICE)
    const script = await Remote.join(t, { dir })
    await script.call('create', '/a', 'of root')
    await script.kill()
    t.true(fs.existsSync(join(dir, '2.sock')))
    t.deepEqual(notOf(USER, dir), [])
    const next = await Remote.join(t, { dir }, SERVICE)
    t.is(next.id, 2)
    t.is(await next.call('data', '/a'), 'of root')
    t.is(await service.close(), 0)
  })

test('a listed member starts although a killed process has left a socket of root', async (t) => {
  const dir = directory(t)
  const listen = `tcp://127.0.0.1:${await freePorts(1)}`
  const options = { dir, id: 1, listen, peers: { 1: listen }, secret: 'the secret of the test' }
  const first = await Remote.join(t, options, SERVICE)
  await first.call('create', '/a', 'kept')
  await first.kill()
  // A stored directory may have a socket that root has not given away.
  fs.chownSync(join(dir, '1.life'), 0, 0)
  const second = await Remote.join(t, options, SERVICE)
  t.is(await second.call('data', '/a'), 'kept')
})

test('a service joins a script of root that came first, and takes over its vote', async (t) => {
  const dir = directory(t)
  const script = await Remote.join(t, { dir })
  await script.call('create', '/a', 'of root')
  const service = await Remote.join(t, { dir }, SERVICE)
  await script.kill()
  t.true(['1.zxid', 'ensemble.json'].every((name) => fs.existsSync(join(dir, name))))
  t.deepEqual(notOf(USER, dir), [])
  t.is((await service.call('setData', '/a', 'of the service')).version, 1)
  t.is(await service.close(), 0)

  // The service is stopped.
  const later = await Remote.join(t, { dir })
  await later.call('setData', '/a', 'of root again')
  await later.kill()
  t.is(await (await Remote.join(t, { dir }, SERVICE)).call('data', '/a'), 'of root again')
})

test('root puts a deleted directory back for its user', async (t) => {
  const dir = directory(t)
  const script = await Remote.join(t, { dir })
  await script.call('create', '/a', 'kept')
  script.stop()
  fs.rmSync(dir, { recursive: true })
  script.continue()
  const names = ['1.db', '1.sock', '1.ask']
  await eventually('it is back', () => names.every((name) => fs.existsSync(join(dir, name))))
  t.is(await script.close(), 0)
  t.is(fs.statSync(dir).uid, USER)
  t.deepEqual(notOf(USER, dir), [])
  t.is(await (await Remote.join(t, { dir }, SERVICE)).call('data', '/a'), 'kept')
})

test('a service can use the archive after a save of root', async (t) => {
  const [dir, archive] = [directory(t), directory(t)]
  const script = await Remote.join(t, { dir, archive })
  await script.call('create', '/a', 'saved')
  await script.call('drain')
  await script.kill()
  const backups = (): string[] => fs.readdirSync(archive).filter((name) => name.endsWith('.backup'))
  const before = backups()
  t.not(before.length, 0)
  t.deepEqual([...notOf(USER, dir), ...notOf(USER, archive)], [])

  // A process of root that is killed during a save leaves its work folder.
  fs.mkdirSync(join(dir, 'archiving-1', 'copy'), { recursive: true, mode: 0o700 })
  const service = await Remote.join(t, { dir, archive }, SERVICE)
  await service.call('setData', '/a', 'saved again')
  await service.call('drain')
  t.true(
    backups().some((name) => !before.includes(name)),
    service.output,
  )
})

test('root keeps its backups, and its files beside its own databases', async (t) => {
  const dir = directory(t, 0)
  await (await Remote.join(t, { dir })).close()
  fs.chownSync(dir, USER, USER)
  await Remote.join(t, { dir })
  await Remote.join(t, { dir })
  t.deepEqual(notOf(0, dir), [])
  const home = directory(t)
  await backup(dir, join(home, 'private.backup'))
  t.is(fs.statSync(join(home, 'private.backup')).uid, 0)
})

const IN_NAMESPACE: RemoteOptions = { wrapper: ['unshare', '--map-root-user'] }

test('root that cannot give files away, or could not use them then, works alone', async (t) => {
  const limited = [rootWithout('chown'), rootWithout('dac_override', 'dac_read_search', 'fowner')]
  for (const root of [...limited, IN_NAMESPACE].filter(works)) {
    const dir = directory(t, USER, 0o770)
    fs.chownSync(dir, USER, 0)
    const first = await Remote.join(t, { dir }, root)
    await (await Remote.join(t, { dir }, root)).call('create', '/a', 'kept')
    await first.kill()
    t.is(await (await Remote.join(t, { dir }, root)).call('data', '/a'), 'kept')
  }
})

test('root keeps its files in a directory that is anybody’s', async (t) => {
  const dir = directory(t, USER, 0o777)
  fs.chmodSync(join(dir, '..'), 0o700)
  await (await Remote.join(t, { dir })).call('create', '/a', '')
  t.deepEqual(notOf(0, dir), [])
})

test('the error about a file of root names a command that repairs the directory', async (t) => {
  const dir = directory(t)
  fs.chownSync(join(dir, '..'), USER, USER)
  const killed = await Remote.join(t, { dir }, SERVICE)
  await killed.call('create', '/a', 'kept')
  await killed.kill()
  for (const name of [
    '.',
    'ensemble.json',
    '1.lock',
    '1.db',
    '1.db-wal',
    '1.db.witness',
    '1.sock',
  ]) {
    fs.lchownSync(join(dir, name), 0, 0)
    const service = Remote.start(t, SERVICE)
    const { message } = await t.throwsAsync(service.join({ dir }), undefined, name)
    const [, command = 'false'] = /script under sudo.*: sudo (chown .*)/.exec(message) ?? []
    t.is(spawnSync('sh', ['-c', command]).status, 0, message)
    await service.join({ dir })
    t.is(await service.call('data', '/a'), 'kept')
    await service.kill()
  }
})
