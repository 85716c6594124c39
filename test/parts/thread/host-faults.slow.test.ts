/** A call that the host refuses is no answer, and its failure ends when its cause ends. */
import fs from 'node:fs'
import net from 'node:net'
import os from 'node:os'
import { join } from 'node:path'
import type { ExecutionContext } from 'ava'
import { replaceExport } from './virtual-time.js'
import { Directory } from './replicas.js'
import { inspectDirectory } from '../../../lib/app/tools/inspect.js'
import { LiveDirectory } from '../../../lib/app/tools/query-client.js'
import { storedSizeOf } from '../../../lib/app/tools/stored-size.js'
import { checkComplete, markIncomplete } from '../../../lib/shell/directory/ensemble-file.js'
import {
  hasLivenessListener,
  openLivenessSocket,
} from '../../../lib/shell/directory/liveness-socket.js'
import { isAnswered } from '../../../lib/shell/directory/probe.js'
import { SettingsFiles } from '../../../lib/shell/directory/settings-files.js'
import { VoterDatabases } from '../../../lib/shell/directory/voter-databases.js'
import { openReplica } from '../../../lib/shell/thread/open-replica.js'
import type { OpenedReplica } from '../../../lib/shell/thread/open-replica.js'
import { QueryServer } from '../../../lib/shell/thread/query-server.js'
import { dial, listen } from '../../../lib/shell/transport/ipc.js'
import { errorWith, replace } from '../../fake-process.js'
import { eventually, temporaryDirectory } from '../../support.js'
import { HAS_PROC } from '../../../lib/shell/platform/system.js'
import { onLinux, onUnix } from '../../systems.js'

const test = onUnix.serial
const idle = (): void => {}

interface Fault {
  /** The number of calls that succeed before one fails. */
  countdown: number
}

/** Lets one call of these functions of `node:fs` fail. */
function failOnce(t: ExecutionContext, names: readonly string[], code: string): Fault {
  const fault = { countdown: 0 }
  for (const name of names) {
    const real = Reflect.get(fs, name) as (...args: unknown[]) => unknown
    replaceExport(t, fs, name, (...args: unknown[]) => {
      if (fault.countdown-- === 0) throw Object.assign(new Error(`${code}: ${name}`), { code })
      return real(...args)
    })
  }
  return fault
}

function openFilesIn(dir: string): string[] {
  const links = fs.readdirSync('/proc/self/fd').map((fd) => `/proc/self/fd/${fd}`)
  return links
    .flatMap((link) => (fs.existsSync(link) ? fs.readlinkSync(link) : []))
    .filter((path) => path.startsWith(`${dir}/`))
}

function refuseConnections(t: ExecutionContext, code: string): void {
  replaceExport(t, net, 'connect', () => new net.Socket().destroy(errorWith(code)))
}

function open(place: Directory, others: object = {}): Promise<OpenedReplica> {
  const events = { toView: idle, status: idle, failed: idle }
  return openReplica(place.options('shared', {}, others), events)
}

async function close({ host, slots }: OpenedReplica): Promise<void> {
  await host.close()
  slots.close()
}

test('a slot can be taken over after any one call for a file has failed in an earlier attempt', async (t) => {
  const place = new Directory(t)
  const hosted = { hosted: { id: 1, adopter: 2 } }
  await close(await open(place))
  const names = ['access', 'chmod', 'link', 'lstat', 'mkdtemp', 'open', 'readdir', 'readFile']
  const calls = [...names, 'rename', 'rm', 'rmdir', 'stat'].map((name) => `${name}Sync`)
  const fault = failOnce(t, calls, 'EIO')
  let trials = 0
  for (let hasFailed = true; hasFailed; trials += 1) {
    fault.countdown = trials
    await open(place, hosted).then(close).catch(idle)
    hasFailed = fault.countdown < 0
    fault.countdown = -1
    await t.notThrowsAsync(open(place, hosted).then(close), `after call ${trials} has failed`)
  }
  t.true(trials > 20)
  if (HAS_PROC) t.deepEqual(openFilesIn(place.dir), [])
})

test('a replica listens and dials although the network interfaces cannot be listed', async (t) => {
  const refuse = (): never => {
    throw errorWith('EMFILE')
  }
  replace(t, os, 'networkInterfaces', refuse)
  const address = { kind: 'unix', path: join(temporaryDirectory(t), '1.sock') } as const
  const listener = await listen(address, (socket) => socket.destroy(), undefined)
  await new Promise((ended) => dial(address, { opened: idle, ended, unexpectedBytes: idle }))
  await listener.close()
  t.is(os.networkInterfaces, refuse)
})

test('the liveness socket is created when that has become possible', async (t) => {
  const dir = temporaryDirectory(t)
  fs.writeFileSync(join(dir, '1.lock'), '')
  failOnce(t, ['mkdtempSync'], 'ENOSPC')
  t.teardown(openLivenessSocket(dir, 1))
  t.false(fs.existsSync(join(dir, '1.life')))
  await eventually('the socket answers', () => hasLivenessListener(dir, 1))
})

test('the query socket is created when that has become possible', async (t) => {
  const place = new Directory(t)
  const opened = await open(place)
  const server = new QueryServer(opened.host, place.options('shared'))
  t.teardown(() => server.close().then(() => close(opened)))
  failOnce(t, ['openSync'], 'EMFILE')
  await server.listen(place.dir, 1)
  const address = `unix:${join(place.dir, '1.ask')}`
  t.false(await isAnswered(address))
  await eventually('the socket answers', () => isAnswered(address))
})

test('only a refused connection or a missing socket shows that no replica runs', async (t) => {
  const dir = temporaryDirectory(t)
  fs.writeFileSync(join(dir, '1.ask'), '')
  const address = `unix:${join(dir, '1.ask')}`
  const ids = async (): Promise<number[]> => {
    const live = await LiveDirectory.open(dir)
    live.close()
    return live.replicas.map(({ id }) => id)
  }
  for (const code of ['ENOENT', 'ECONNREFUSED']) {
    refuseConnections(t, code)
    t.deepEqual([await isAnswered(address), await ids()], [false, []])
  }
  refuseConnections(t, 'EAGAIN')
  t.deepEqual([await isAnswered(address), await ids()], [true, [1]])
  for (const code of ['EACCES', 'EMFILE']) {
    refuseConnections(t, code)
    const expected = { code: 'STORAGE', message: new RegExp(`1\\.ask.* ${code}$`) }
    await t.throwsAsync(isAnswered(address), expected)
    await t.throwsAsync(ids(), expected)
  }
  await t.throwsAsync(isAnswered('tcp://127.0.0.1:1'), { code: 'STORAGE', message: /EMFILE/ })
})

test('a user who may not connect to the sockets reads the files only if their lock is free', async (t) => {
  const place = new Directory(t)
  const { dir } = place.options('shared')
  const replica = await open(place)
  fs.writeFileSync(join(dir, '1.ask'), '')
  refuseConnections(t, 'EACCES')
  const expected = { code: 'STORAGE', message: /EACCES/ }
  try {
    await t.throwsAsync(LiveDirectory.open(dir), expected)
    await t.throwsAsync(inspectDirectory(dir, {}), expected)
  } finally {
    await close(replica)
  }
  fs.writeFileSync(join(dir, '1.sock'), '')
  const live = await LiveDirectory.open(dir)
  live.close()
  t.deepEqual(live.replicas, [])
  t.like(await inspectDirectory(dir, {}), [{ id: 1, held: undefined }])
})

test('the socket of another user does not hide a replica that answers', async (t) => {
  const dir = temporaryDirectory(t)
  fs.writeFileSync(join(dir, '1.ask'), '')
  const server = net.createServer((socket) => socket.destroy()).listen(join(dir, '2.ask'))
  t.teardown(() => void server.close())
  const { connect } = net
  replaceExport(t, net, 'connect', (path: string) =>
    path.endsWith('1.ask') ? new net.Socket().destroy(errorWith('EACCES')) : connect(path),
  )
  const live = await LiveDirectory.open(dir)
  live.close()
  t.deepEqual(
    live.replicas.map(({ id }) => id),
    [2],
  )
})

test('an unreadable marker does not make an interrupted restore look complete', (t) => {
  const dir = temporaryDirectory(t)
  markIncomplete(dir, [1])
  failOnce(t, ['readFileSync'], 'EMFILE')
  t.throws(() => checkComplete(dir), { code: 'STORAGE', message: /ensemble\.json.*EMFILE/ })
})

test('a database on a failing disk does not count as missing', (t) => {
  const dir = temporaryDirectory(t)
  t.is(storedSizeOf(dir), undefined)
  failOnce(t, ['accessSync'], 'EIO')
  t.throws(() => storedSizeOf(dir), { code: 'STORAGE', message: /1\.db.*EIO/ })
})

test('an unreadable record of a rescue does not make a database look foreign', (t) => {
  const dir = temporaryDirectory(t)
  fs.writeFileSync(join(dir, '1.db'), '')
  failOnce(t, ['readFileSync'], 'EMFILE')
  t.throws(() => new VoterDatabases().find(dir, [1], 'a'), { code: 'EMFILE' })
})

test('a settings file that could not be read once is still put back after a deletion', (t) => {
  const path = join(temporaryDirectory(t), 'a.json')
  const dir = join(path, '..')
  fs.writeFileSync(path, '{}')
  const settings = new SettingsFiles(['a.json'])
  failOnce(t, ['readFileSync'], 'EACCES')
  settings.remember(dir)
  settings.remember(dir)
  fs.rmSync(path)
  settings.putBack(dir)
  t.is(fs.readFileSync(path, 'utf8'), '{}')
})

for (const file of ['boot_id', '/stat']) {
  onLinux.serial(`a replica does not start while it cannot read its ${file}`, async (t) => {
    const place = new Directory(t)
    const { readFileSync } = fs
    let isFull = true
    replaceExport(t, fs, 'readFileSync', (path: string, encoding: 'utf8') => {
      if (isFull && String(path).endsWith(file)) throw errorWith('EMFILE')
      return readFileSync(path, encoding)
    })
    await t.throwsAsync(open(place).then(close), { code: 'EMFILE' })
    isFull = false
    await t.notThrowsAsync(open(place).then(close))
  })
}
