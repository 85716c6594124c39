/** The code for Windows, in a process that pretends to run there. Its pipes are fakes. */
import fs from 'node:fs'
import net from 'node:net'
import { hostname } from 'node:os'
import { join } from 'node:path'
import ava from 'ava'
import type { ExecutionContext } from 'ava'
import { replaceExport } from '../thread/virtual-time.js'
import { FakeProcess, emitterAs, errorWith, outcomeOf, replace } from '../../fake-process.js'
import { temporaryDirectory } from '../../support.js'

const { platform } = process
Object.defineProperty(process, 'platform', { value: 'win32' })
await import('../../../lib/shell/platform/system.js')
Object.defineProperty(process, 'platform', { value: platform })
const files = await import('../../../lib/shell/platform/files.js')
const sockets = await import('../../../lib/shell/platform/sockets.js')
const processes = await import('../../../lib/shell/platform/processes.js')
const { holderOf, recordHolder } = await import('../../../lib/shell/directory/slot-holder.js')
const { checkJoinOptions } = await import('../../../lib/app/join/join-options.js')

const test = ava.serial

/** Returns a function that throws errors with these codes, and then succeeds. */
function failing(...codes: string[]): () => string {
  return () => {
    if (codes.length > 0) throw errorWith(codes.shift()!)
    return 'done'
  }
}

/** Returns the sockets that were dialled, which do nothing by themselves. */
function fakeSockets(t: ExecutionContext): (net.Socket & { name: string })[] {
  const dialled: (net.Socket & { name: string })[] = []
  replaceExport(t, net, 'connect', (name: string) => {
    const self = (): unknown => socket
    const methods = { write: self, cork: self, push: self, unref: self, destroy: self }
    const socket: (typeof dialled)[0] = emitterAs({ name, bytesRead: 0, ...methods })
    dialled.push(socket)
    return socket
  })
  return dialled
}

test('a busy file is tried again for 3 s, and another error is thrown at once', async (t) => {
  const time = new FakeProcess(t)
  let sleptMs = 0
  replace(t, Atomics, 'wait', (...args: number[]) => (sleptMs += args[3]!))
  for (const [codes, outcome, ms] of [
    [['EACCES', 'EBUSY', 'ENOTEMPTY', 'EPERM'], 'resolved', 80],
    [['EBUSY', 'ENOENT'], 'ENOENT', 20],
    [Array.from({ length: 200 }, () => 'EBUSY'), 'EBUSY', 3000],
  ] as const) {
    sleptMs = 0
    const blocking = outcomeOf((async () => files.retryWhileBusy(failing(...codes)))())
    const call = failing(...codes)
    const waiting = outcomeOf(files.retryWhileBusyAsync(async () => call()))
    t.is(await time.msUntil(() => waiting() !== 'pending'), ms)
    t.deepEqual([blocking(), waiting(), sleptMs], [outcome, outcome, ms])
  }
})

test('a drive without hard links is named, and a directory need not be synced', (t) => {
  replaceExport(t, fs, 'linkSync', failing('EISDIR', 'EEXIST'))
  const message =
    'data is on a drive without hard links, such as FAT or exFAT. Use a local NTFS drive'
  t.throws(() => files.linkSync('a', 'data/b'), { code: 'ENOTSUP', message })
  t.throws(() => files.linkSync('a', 'data/b'), { code: 'EEXIST' })
  t.notThrows(() => files.syncDirectory(join(temporaryDirectory(t), 'missing', 'file')))
})

test('a file that exists is kept open while SQLite opens it', (t) => {
  const dir = temporaryDirectory(t)
  const calls: unknown[] = []
  replaceExport(t, fs, 'openSync', (_: string, flags: string) => calls.push(flags))
  replaceExport(t, fs, 'closeSync', () => calls.push('close'))
  for (const path of [dir, join(dir, 'missing')])
    files.whileOpen(path, 'r+', () => calls.push('use'))
  t.deepEqual(calls, ['r+', 'use', 'close', 'use'])
})

test('a pipe that is busy or closed to this user has a listener, and a missing one not', async (t) => {
  const dir = temporaryDirectory(t)
  const path = join(dir, '1.sock')
  const { name } = sockets.newEndpoint(path)
  t.deepEqual(
    [path, dir].map((each) => sockets.isSocketFile(fs.statSync(each))),
    [true, false],
  )
  const time = new FakeProcess(t)
  const dialled = fakeSockets(t)
  for (const [code, refusal, ms, hasListener] of [
    ['ENOENT', 'ECONNREFUSED', 0, false],
    ['EPERM', 'EPERM', 0, true],
    [undefined, undefined, 500, true],
  ] as const) {
    const probing = sockets.probeSocket(path)
    if (code !== undefined) dialled.at(-1)!.emit('error', errorWith(code))
    t.deepEqual([await time.msOf(probing), await probing, time.timers.size], [ms, refusal, 0])
    t.deepEqual([dialled.at(-1)!.name, sockets.showsListener(refusal)], [name, hasListener])
  }
  t.false(sockets.showsListener('ENOENT'))
  t.is(await sockets.probeSocket(dir), 'EISDIR')
  t.not(sockets.endpointForLink(dir).name, name)
})

test('a link does not dial a silent pipe again until a further connection has ended', (t) => {
  const path = join(temporaryDirectory(t), '1.sock')
  const { name } = sockets.newEndpoint(path)
  const dialled = fakeSockets(t)
  for (const [hasFailed, bytesRead, isDialledAgain] of [
    [true, 0, true],
    [false, 1, true],
    [false, 0, false],
  ] as const) {
    const socket = Object.assign(net.connect(name), { bytesRead })
    sockets.endpointForLink(path).onDialled(socket)
    socket.emit('close', hasFailed)
    t.is(sockets.endpointForLink(path).name === name, isDialledAgain)
  }
  t.is(dialled.length, 4)
  dialled[3]!.emit('close')
  t.is(sockets.endpointForLink(path).name, name)
})

test('a process emits its own SIGTERM, and ends if it does not listen for it', (t) => {
  const fake = new FakeProcess(t)
  process.once('SIGTERM', (signal) => fake.exits.push(`heard ${signal}`))
  processes.terminateSelf()
  processes.terminateSelf()
  t.deepEqual(fake.exits, ['heard SIGTERM', 'SIGTERM'])
})

test('without /proc, a holder is known by its host name or by its lock file', (t) => {
  const dir = temporaryDirectory(t)
  const slot = { lockPath: join(dir, '1.lock') }
  fs.writeFileSync(slot.lockPath, '')
  recordHolder(slot)
  const own = JSON.parse(fs.readFileSync(join(dir, '1.pid'), 'utf8')) as object
  const host = `not-${hostname()}`
  for (const [change, pid] of [
    [{ lock: 'other' }, process.pid],
    [{ host }, process.pid],
    [{ host, lock: 'other' }, undefined],
    [{ host, identity: { pid: process.pid } }, undefined],
    [{ pid: 2 ** 31 - 4 }, undefined],
  ] as const) {
    fs.writeFileSync(join(dir, '1.pid'), JSON.stringify({ ...own, ...change }))
    t.like(holderOf(slot), { pid, isStopped: false })
  }
})

test('members need TCP addresses on Windows', (t) => {
  const options = { dir: 'd', id: 1, listen: 'unix:/a', peers: { 1: 'tcp://a:1' } }
  t.throws(() => checkJoinOptions(options), {
    message:
      /^option 'listen' must be 'tcp:\/\/host:port', not .*: Node has no Unix sockets on Windows$/,
  })
})
