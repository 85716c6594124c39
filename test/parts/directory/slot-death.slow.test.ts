/** The proof of a death on systems without /proc. Each test takes one part of the proof away. */
import { spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, existsSync, linkSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { ownProcess } from '../../../lib/shell/directory/process-identity.js'
import { hasDied } from '../../../lib/shell/directory/slot-death.js'
import { recordHolder } from '../../../lib/shell/directory/slot-holder.js'
import { SlotLock } from '../../../lib/shell/storage/slot-lock.js'
import { HIDE_PROC, afterMounts, testWithMounts } from '../../mounts.js'
import { Remote } from '../../system/remote.js'
import { eventually, pause, temporaryDirectory } from '../../support.js'
import { onLinux } from '../../systems.js'

const KEY = 77
const { pid: ENDED_PID } = spawnSync('true')

/** Returns a directory as a killed process without /proc leaves its slot 2. */
function leftBehind(t: ExecutionContext, changes: object = {}): string {
  const dir = temporaryDirectory(t)
  const lockPath = join(dir, '2.lock')
  writeFileSync(lockPath, '')
  recordHolder({ lockPath }, KEY)
  const file = JSON.parse(readFileSync(join(dir, '2.pid'), 'utf8'))
  const left = { ...file, pid: ENDED_PID, identity: undefined, ...changes }
  writeFileSync(join(dir, '2.pid'), JSON.stringify(left))
  // A closed server deletes its file, but not a second name of it.
  const server = createServer().listen(join(dir, 'socket'))
  linkSync(join(dir, 'socket'), join(dir, '2.life'))
  server.close()
  return dir
}

test('a free lock and an unknown pid prove the death of that incarnation only', async (t) => {
  const dir = leftBehind(t)
  t.true(await hasDied(dir, 2, KEY))
  t.false(await hasDied(dir, 2, KEY + 1))
  t.false(await hasDied(dir, 3, KEY))
})

test('a free lock proves nothing while the pid exists', async (t) => {
  t.false(await hasDied(leftBehind(t, { pid: process.pid }), 2, KEY))
})

test('an unknown pid proves nothing while the lock is held', async (t) => {
  const dir = leftBehind(t)
  const lock = new SlotLock(join(dir, '2.lock'))
  lock.acquire()
  t.teardown(() => lock.release())
  t.false(await hasDied(dir, 2, KEY))
})

test('a process that has lost its lock is alive while its socket answers', async (t) => {
  const dir = leftBehind(t)
  const server = createServer((socket) => socket.destroy()).listen(join(dir, '2.ask'))
  t.teardown(() => void server.close())
  await once(server, 'listening')
  t.false(await hasDied(dir, 2, KEY))
})

test('a copy of the directory, another host and a deleted lock file prove nothing', async (t) => {
  const [dir, copy] = [leftBehind(t), temporaryDirectory(t)]
  cpSync(dir, copy, { recursive: true, filter: (path) => !path.endsWith('.life') })
  linkSync(join(dir, '2.life'), join(copy, '2.life'))
  t.false(await hasDied(copy, 2, KEY))
  t.false(await hasDied(leftBehind(t, { host: 'another-machine' }), 2, KEY))
  rmSync(join(dir, '2.lock'))
  t.false(await hasDied(dir, 2, KEY))
})

test('among members with Unix sockets, a change of the host name does not hide a death', async (t) => {
  t.true(await hasDied(leftBehind(t, { host: 'former-name' }), 2, KEY, true))
  t.false(await hasDied(leftBehind(t, { host: 'former-name', pid: process.pid }), 2, KEY, true))
})

onLinux('a process of another pid namespace may outlive the thread of its replica', async (t) => {
  const dir = leftBehind(t)
  rmSync(join(dir, '2.life'))
  t.false(await hasDied(dir, 2, KEY))
  const server = createServer((socket) => socket.destroy()).listen(join(dir, '2.life'))
  t.teardown(() => void server.close())
  t.false(await hasDied(dir, 2, KEY))
})

test('a new holder deletes the liveness socket of the previous one', (t) => {
  const dir = leftBehind(t)
  recordHolder({ lockPath: join(dir, '2.lock') }, KEY + 1)
  t.false(existsSync(join(dir, '2.life')))
})

onLinux(
  'a process that /proc shows in another pid namespace is not judged by its pid',
  async (t) => {
    const identity = { ...ownProcess(), pid: ENDED_PID, pidNamespace: 'other' }
    t.false(await hasDied(leftBehind(t, { identity }), 2, KEY))
  },
)

testWithMounts('without /proc, sessions end with their process, and not before', async (t) => {
  const dir = temporaryDirectory(t)
  const wrapper = afterMounts(HIDE_PROC)
  const [leader, killed, stopped] = [1, 2, 3].map(() => Remote.start(t, { wrapper })) as [
    Remote,
    Remote,
    Remote,
  ]
  // No session of this test can end by its timeout.
  for (const remote of [leader, killed, stopped])
    await remote.join({ dir, sessionTimeout: 3_600_000 })
  await killed.call('create', '/killed', '', { ephemeral: true })
  await stopped.call('create', '/stopped', '', { ephemeral: true })
  stopped.stop()
  await killed.kill()
  await eventually('the ephemeral is gone', async () => !(await leader.call('exists', '/killed')))
  await pause(100)
  t.true(await leader.call('exists', '/stopped'))
})
