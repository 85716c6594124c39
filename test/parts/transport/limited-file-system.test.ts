/** Unix sockets on a file system that refuses `chmod`, `link` or `rename` for them. */
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { Server } from 'node:net'
import { join } from 'node:path'
import type { ExecutionContext } from 'ava'
import { replace } from '../../fake-process.js'
import { isAnswered } from '../../../lib/shell/directory/probe.js'
import { listen } from '../../../lib/shell/transport/ipc.js'
import type { Listener } from '../../../lib/shell/transport/ipc.js'
import { SocketFile, clearSocketPath } from '../../../lib/shell/transport/socket-file.js'
import { temporaryDirectory } from '../../support.js'
import { onUnix } from '../../systems.js'

/** The tests replace functions of `node:fs`, and the umask. */
const test = onUnix.serial

function refuse(
  t: ExecutionContext,
  call: 'chmodSync' | 'linkSync' | 'renameSync' | 'rmSync',
  code: string,
): void {
  const real = fs[call]
  fs[call] = () => {
    throw Object.assign(new Error(`${code}: refused`), { code })
  }
  syncBuiltinESMExports()
  t.teardown(() => {
    Object.assign(fs, { [call]: real })
    syncBuiltinESMExports()
  })
}

async function listening(t: ExecutionContext, path: string): Promise<Listener> {
  const listener = await listen({ kind: 'unix', path }, (socket) => socket.destroy(), undefined)
  t.teardown(() => listener.close())
  return listener
}

test('without link, a socket gets its name, and only one of two listeners does', async (t) => {
  const dir = temporaryDirectory(t)
  const path = join(dir, '1.sock')
  refuse(t, 'linkSync', 'ENOTSUP')
  const [first, second] = await Promise.allSettled([listening(t, path), listening(t, path)])
  t.like(second, { reason: { code: 'SLOT_TAKEN' } })
  t.true(await isAnswered(`unix:${path}`))
  if (first.status === 'fulfilled') await first.value.close()
  t.deepEqual(fs.readdirSync(dir), [])
})

test('without chmod, a socket is used only if its mode or its directory keeps strangers out', async (t) => {
  const [closed, open] = [temporaryDirectory(t), temporaryDirectory(t)]
  fs.chmodSync(open, 0o755)
  refuse(t, 'chmodSync', 'EINVAL')
  const umask = process.umask(0o022)
  t.teardown(() => process.umask(umask))
  await listening(t, join(open, '1.sock'))
  process.umask(0)
  await listening(t, join(closed, '1.sock'))
  await t.throwsAsync(listening(t, join(open, '2.sock')), {
    message: /file system of .* refuses to set the mode .* other users could connect/,
  })
  t.deepEqual(fs.readdirSync(open), ['1.sock'])
})

test('a file system that cannot name a socket is given as the cause', async (t) => {
  const dir = temporaryDirectory(t)
  refuse(t, 'linkSync', 'EPERM')
  refuse(t, 'renameSync', 'ENOTSUP')
  await t.throwsAsync(listening(t, join(dir, '1.sock')), {
    message: /file system does not support Unix sockets/,
  })
})

test('without chmod, the group of the replica may keep its access, and no other group', (t) => {
  const dir = temporaryDirectory(t)
  const own = process.getegid!()
  fs.chownSync(dir, -1, own)
  const [temporary, path] = [join(dir, 'temporary'), join(dir, '1.sock')]
  fs.writeFileSync(temporary, '')
  const [file, folder] = [fs.openSync(temporary, 'r'), fs.openSync(dir, 'r')]
  t.teardown(() => [file, folder].forEach((each) => fs.closeSync(each)))
  refuse(t, 'chmodSync', 'ENOSYS')
  for (const [fileMode, dirMode, group, isRefused] of [
    [0o660, 0o710, own, false],
    [0o660, 0o711, own, false],
    [0o662, 0o710, own, false],
    [0o602, 0o701, own, true],
    [0o620, 0o710, undefined, true],
  ] as const) {
    fs.fchmodSync(file, fileMode)
    fs.fchmodSync(folder, dirMode)
    const name = () => new SocketFile(temporary, path, group).release()
    if (isRefused) t.throws(name, { code: 'LISTEN_FAILED', message: /^the file system .*ENOSYS/ })
    else t.notThrows(name)
  }
})

test('only a Unix socket that is not supported brings advice on the file system', async (t) => {
  replace(t, Server.prototype, 'listen', function (this: Server) {
    const error = Object.assign(new Error('refused'), { code: 'ENOSYS' })
    process.nextTick(() => this.emit('error', error))
    return this
  })
  await t.throwsAsync(listening(t, join(temporaryDirectory(t), '1.sock')), {
    message: /: refused\. Its file system does not support Unix sockets: use a local one/,
  })
  const address = { kind: 'tcp', host: '127.0.0.1', port: 1 } as const
  await t.throwsAsync(
    listen(address, () => t.fail(), undefined),
    { code: 'LISTEN_FAILED', message: /:1: refused$/ },
  )
})

test('a path that cannot be examined, cleared or restricted is refused with the failed step', async (t) => {
  const dir = temporaryDirectory(t)
  const [path, stale] = [join(dir, '1.sock'), join(dir, '2.sock')]
  const listener = await listening(t, path)
  fs.linkSync(path, stale)
  await t.throwsAsync(clearSocketPath(path), { message: `another replica listens on ${path}` })
  await listener.close()
  const failed = (message: string) => ({ code: 'LISTEN_FAILED', message })
  const long = join(dir, 'x'.repeat(300))
  await t.throwsAsync(clearSocketPath(long), {
    code: 'LISTEN_FAILED',
    message: /^cannot listen on .*x: lstat of that path failed: ENAMETOOLONG/,
  })
  refuse(t, 'renameSync', 'EIO')
  await t.throwsAsync(
    clearSocketPath(stale),
    failed(`the stale socket file ${stale} cannot be removed: EIO: refused`),
  )
  refuse(t, 'chmodSync', 'EIO')
  await t.throwsAsync(
    listening(t, path),
    failed(`a socket cannot be created at ${path}: EIO: refused`),
  )
})

test('a listener opens and closes although no file can be deleted', async (t) => {
  const path = join(temporaryDirectory(t), '1.sock')
  refuse(t, 'rmSync', 'EROFS')
  const listener = await listening(t, path)
  t.true(await isAnswered(`unix:${path}`))
  await listener.close()
  t.false(await isAnswered(`unix:${path}`))
})
