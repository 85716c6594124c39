/** When `FileWatch` puts deleted files back, warns, or stops its replica. */
import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { ExecutionContext } from 'ava'
import { VirtualTime, noting } from './virtual-time.js'
import { SlotLock } from '../../../lib/shell/storage/slot-lock.js'
import { FileWatch } from '../../../lib/shell/thread/file-watch.js'
import { DELETION_ADVICE } from '../../../lib/shell/thread/slot-files.js'
import { temporaryDirectory } from '../../support.js'
import { onUnix } from '../../systems.js'

const test = onUnix.serial

/** The watch of slot 1, just after its first check. It checks again at 200 ms. */
function scene(t: ExecutionContext, socketName = '1.sock') {
  const dir = temporaryDirectory(t)
  const time = new VirtualTime(t)
  const calls: string[] = []
  const socket = join(dir, socketName)
  const create = (...names: string[]) => names.map((name) => writeFileSync(join(dir, name), ''))
  const remove = (...names: string[]) => names.map((name) => rmSync(join(dir, name)))
  mkdirSync(dirname(socket), { recursive: true })
  create(socketName, '1.ask', '1.life', '1.zxid')
  const state = { owner: 'own', isOther: false, lost: [] as string[], errors: [] as string[] }
  const files = {
    dir,
    isDraining: false,
    isMovedAway: false,
    status: { established: true },
    missingEssentialFiles: () => state.lost,
    missingDatabaseFiles: () => state.lost.filter((name) => name === '1.db'),
    missingOptionalFiles: () => [],
    ownership: () => state.owner,
    describe: (owner: string) => owner,
    hasOtherDataAt: () => state.isOther,
    remember() {},
    putOptionalFilesBack() {},
    reclaim() {
      if (state.errors.length > 0) throw new Error(state.errors.shift())
      state.lost = []
    },
  }
  const host = {
    abort: noting(calls, 'abort'),
    reopenDisk: () => void [calls.push('reopen disk'), (state.lost = [])],
    listenAgain: (...args: unknown[]) =>
      void [noting(calls, 'listen')(...args), create(socketName)],
  }
  const slot = (id: number) => ({ path: join(dir, `${id}.db`), listen: `unix:${socket}`, peers: 7 })
  const slots = { dir, directory: { stableName: dir }, localVoterIds: [2, 3], slot }
  const writer = { reopen: noting(calls, 'publish') }
  const lock = new SlotLock(join(dir, '2.lent'))
  t.teardown(() => lock.release())
  // No check is skipped, because the configured path does not exist.
  const path = join(dir, 'configured')
  const watch = new FileWatch(
    { id: 1, files, host, slots, slot: slot(1), writer } as never,
    { listen: noting(calls, 'queries') } as never,
    { dir: path } as never,
    { locks: () => [lock], warn: (text) => calls.push(text), restored: noting(calls, 'restored') },
  )
  t.teardown(() => watch.close())
  /** The time until the next calls, and those calls. */
  const next = async (limitMs = 1000) => [
    await time.msUntil(() => calls.length > 0, limitMs),
    ...calls.splice(0),
  ]
  const deletion = `files of ${dir} were deleted while they were in use, and`
  const back = (names: string) => `${deletion} were created again (${names}). ${DELETION_ADVICE}`
  return { dir, path, time, watch, state, files, host, lock, create, remove, next, deletion, back }
}

test('each deleted file is created again half a second after the check that misses it', async (t) => {
  const { dir, lock, remove, next, back, time } = scene(t)
  lock.acquire()
  for (const [name, ...calls] of [
    ['2.lent'],
    ['1.sock', `listen unix:${dir}/1.sock 7`, 'publish'],
    ['1.ask', `queries ${dir} 1`],
    ['1.life', `restored ${dir}`],
    ['1.zxid', 'publish'],
  ] as const) {
    remove(name)
    t.deepEqual(await next(), [700, ...calls, back(name)])
    if (name !== '2.lent') writeFileSync(join(dir, name), '')
    await time.msUntil(() => false, 250)
  }
  t.false(lock.isMissingIn(dir))
})

test('files wait for the end of a deletion, but not in a drain, and not after a close', async (t) => {
  const { time, watch, state, remove, create, next, back } = scene(t)
  create('other')
  state.lost = ['ensemble.json']
  await time.advance(600)
  remove('other')
  t.deepEqual(await next(), [520, back('ensemble.json')])
  state.lost = ['1.lock', 'ensemble.json']
  watch.beginShutdown(true)
  t.deepEqual(await next(), [0, back('1.lock, ensemble.json')])
  state.lost = ['1.db']
  watch.beginShutdown(false)
  t.deepEqual(await next(), [0, 'reopen disk'], 'the database has a warning of its own')
  await time.advance(200)
  state.lost = ['1.lock']
  t.deepEqual(await next(), [200, back('1.lock')])
  watch.close()
  state.lost = ['1.db']
  watch.beginShutdown(true)
  t.deepEqual(await next(), [Infinity])
})

test('a close without a drain ends the watch', (t) => {
  const { time, watch } = scene(t)
  watch.beginShutdown(false)
  t.is(time.timers.size, 0)
})

test('files that cannot be created cause one warning for each deletion', async (t) => {
  const { time, state, next, deletion, back } = scene(t)
  for (let round = 0; round < 2; round++) {
    Object.assign(state, { lost: ['1.lock', 'a'], errors: ['full', 'still full'] })
    t.deepEqual(await next(), [700, `${deletion} cannot be created again yet (1.lock, a): full`])
    t.deepEqual(await next(), [40, back('1.lock, a')])
    await time.advance(200)
  }
})

test('a replica stops in a foreign directory, and after 3 s without any voter', async (t) => {
  const { dir, state, next } = scene(t)
  state.owner = 'waiting'
  t.deepEqual(await next(4000), [3200, 'abort STORAGE waiting'])
  const copying = new SlotLock(join(dir, '3.lock'))
  t.teardown(() => copying.release())
  copying.acquire()
  t.deepEqual(await next(), [Infinity], 'a voter that holds its lock may still copy its database')
  state.owner = 'foreign'
  t.deepEqual(await next(), [200, 'abort FOREIGN_CLUSTER foreign'])
})

test('after a deletion, a slot without a database is adopted late, and only with a leader', async (t) => {
  const { time, watch, state, files, create, next } = scene(t)
  const adoptable = () => [2, 3].filter((id) => watch.mayAdopt(id))
  create('3.db')
  state.lost = ['ensemble.json']
  t.deepEqual(adoptable(), [])
  await next()
  t.deepEqual(adoptable(), [2, 3])
  state.lost = ['ensemble.json', '1.lock']
  await next()
  time.block(2999)
  t.deepEqual(adoptable(), [3])
  time.block(1)
  t.deepEqual(adoptable(), [2, 3])
  files.status.established = false
  t.deepEqual(adoptable(), [3])
  state.owner = 'waiting'
  t.deepEqual(adoptable(), [])
  files.isMovedAway = true
  t.deepEqual(adoptable(), [2, 3])
})

test('other data at the configured path stops the replica', async (t) => {
  const { dir, path, state, files, next } = scene(t)
  state.isOther = true
  for (const own of [dir, 'the directory that was moved from there']) {
    const [ms, call] = await next()
    t.is(ms, 200)
    t.regex(String(call), /^abort.*FOREIGN_CLUSTER/)
    const text = `${path} now leads to another data directory, while the data of this process is in ${own}.`
    t.true(String(call).includes(text))
    files.isMovedAway = true
  }
})

test('the folder of a socket is created again, unless it has moved with the directory', async (t) => {
  const { dir, files, next, back } = scene(t, 'r/s')
  rmSync(join(dir, 'r'), { recursive: true })
  t.deepEqual(await next(), [700, `listen unix:${dir}/r/s`, 'publish', back('s')])
  rmSync(join(dir, 'r'), { recursive: true })
  files.dir = join(dir, 'moved')
  t.deepEqual([await next(), existsSync(join(dir, 'r'))], [[Infinity], false])
})
