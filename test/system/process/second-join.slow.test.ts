/**
 * Several calls of `join` for one directory in one process, as frameworks make them for routes and
 * hot reloads.
 */
import { once } from 'node:events'
import { existsSync, readdirSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import ava from 'ava'
import type { ExecutionContext } from 'ava'
import { backup } from '../../../lib/admin/index.js'
import { join } from '../../../lib/index.js'
import type { JoinOptions, Session } from '../../../lib/index.js'
import { Lock, singleton } from '../../../lib/recipes/index.js'
import { viewOf } from '../../../lib/app/view/gateway-sessions.js'
import { isLocked } from '../../../lib/shell/storage/slot-lock.js'
import { eventually, temporaryDirectory } from '../../support.js'

/** One test counts the threads of the process. */
const test = ava.serial

/** The published build is another copy of the package than the modules of `dist/lib`. */
const otherCopy = await import('vivarium')
const otherAdmin = await import('vivarium/admin')

async function joined(t: ExecutionContext, options: JoinOptions, by = join): Promise<Session> {
  const zk = await by(options)
  t.teardown(() => zk.close())
  return zk
}

function slotsOf(dir: string): string[] {
  return readdirSync(dir).filter((name) => name.endsWith('.db'))
}

/** Starts a job that runs until its signal is aborted. Resolves when it runs. */
function runJob(zk: Session, name: string, running: Set<Session>): Promise<void> {
  return new Promise((resolve) => {
    void singleton(zk, name, async (signal) => {
      running.add(zk)
      resolve()
      await once(signal, 'abort')
      running.delete(zk)
    })
  })
}

test('simultaneous joins share one replica, and each has a session of its own', async (t) => {
  const dir = temporaryDirectory(t)
  const all = await Promise.all([1, 2, 3].map(() => joined(t, { dir })))
  t.is(new Set(all.map(({ replica }) => replica)).size, 1)
  t.is(new Set(all.map(({ id }) => id)).size, 3)
  t.deepEqual(slotsOf(dir), ['1.db'])
  await new Lock(all[0]!, '/lock').acquire()
  t.is(await new Lock(all[1]!, '/lock').tryAcquire(), undefined)
})

test('the replica outlives its first session, and ends with its last', async (t) => {
  const dir = temporaryDirectory(t)
  const [first, second] = [await joined(t, { dir }), await joined(t, { dir })]
  await first.create('/first', '', { ephemeral: true })
  await first.close()
  await second.create('/second')
  t.is(second.existsSync('/first'), null)
  await second.close()
  t.false(isLocked(`${dir}/1.lock`))
})

test('a join waits for a replica that closes or drains, and starts a new one', async (t) => {
  const dir = temporaryDirectory(t)
  let zk = await joined(t, { dir })
  for (const end of [() => zk.close(), () => zk.drain(), () => zk.replica.close()]) {
    const { replica } = zk
    void end()
    zk = await joined(t, { dir })
    t.not(zk.replica, replica)
    t.false(zk.draining)
    await zk.sync()
  }
  t.deepEqual(slotsOf(dir), ['1.db'])
})

test('an aborted join disturbs no other', async (t) => {
  const dir = temporaryDirectory(t)
  const stop = new AbortController()
  const first = join({ dir, signal: stop.signal })
  const [second, third] = [joined(t, { dir }), join({ dir, signal: stop.signal })]
  stop.abort(new Error('stopped'))
  await Promise.all([first, third].map((each) => t.throwsAsync(each, { message: 'stopped' })))
  const zk = await second
  await zk.sync()
  await zk.close()
  t.false(isLocked(`${dir}/1.lock`))
})

test('a join with other options for the replica is refused, and names the option', async (t) => {
  const dir = temporaryDirectory(t)
  const zk = await joined(t, { dir })
  for (const other of [{ size: 3 }, { secret: 'hidden secret of the test' }, { observer: true }]) {
    const message = new RegExp(`another value of the option '${Object.keys(other).join()}':[^']*$`)
    await t.throwsAsync(join({ dir, ...other }), { code: 'SLOT_TAKEN', message })
  }
  await zk.close()
  t.false(isLocked(`${dir}/1.lock`))
})

test('a join with other options is refused while the first waits, but not after its abort', async (t) => {
  const dir = temporaryDirectory(t)
  const stop = new AbortController()
  const first = t.throwsAsync(
    join({ dir, size: 3, secret: 'old secret of the test', signal: stop.signal }),
  )
  await t.throwsAsync(join({ dir, size: 3, readWithoutLeader: true }), { code: 'SLOT_TAKEN' })
  stop.abort(new Error('stopped'))
  await joined(t, { dir, size: 3, readWithoutLeader: true })
  await first
})

test('a join starts a new replica after the View of the former one has failed', async (t) => {
  const dir = temporaryDirectory(t)
  const failed = await joined(t, { dir })
  viewOf(failed.replica)?.fail(new Error('a defect'))
  const zk = await joined(t, { dir })
  t.deepEqual([failed.state, zk.state], ['failed', 'connected'])
})

test('the superDigest of one join gives no rights to another', async (t) => {
  const dir = temporaryDirectory(t)
  const mighty = await joined(t, { dir, superDigest: 'super:D/InIHSb7yEEbrWz8b9l71RjZJU=' })
  const plain = await joined(t, { dir })
  await mighty.create('/secret', '', { acl: [{ scheme: 'digest', id: 'a:b', perms: 31 }] })
  for (const zk of [mighty, plain]) await zk.addAuth('digest', 'super:test')
  await t.notThrowsAsync(mighty.setData('/secret', 'x'))
  await t.throwsAsync(plain.setData('/secret', 'y'), { code: 'NO_AUTH' })
})

test('another copy of the package shares the replica, and can be the last to close it', async (t) => {
  const dir = temporaryDirectory(t)
  const first = await joined(t, { dir })
  const other = await joined(t, { dir }, otherCopy.join)
  t.not(otherAdmin.backup, backup)
  await first.create('/a', 'x')
  await first.close()
  await other.setData('/a', 'y')
  await otherAdmin.backup(other, `${temporaryDirectory(t)}/backup`)
  t.deepEqual(slotsOf(dir), ['1.db'])
  await other.close()
  t.false(isLocked(`${dir}/1.lock`))
})

test('a drain ends only the jobs of its own join, and the last drain ends all', async (t) => {
  const dir = temporaryDirectory(t)
  const [first, second] = [await joined(t, { dir }), await joined(t, { dir })]
  const opened = await first.replica.openSession()
  const running = new Set<Session>()
  await Promise.all([first, second, opened].map((zk, n) => runJob(zk, `job-${n}`, running)))
  t.true(await first.drain())
  t.deepEqual(
    [first, second, opened].map((zk) => running.has(zk)),
    [false, true, true],
  )
  t.false(second.draining)
  t.true(await second.drain())
  t.is(running.size, 0)
})

test('the last drain ends all jobs, also if another copy of the package calls it', async (t) => {
  for (const isOtherLast of [true, false]) {
    const dir = temporaryDirectory(t)
    const [own, other] = [await joined(t, { dir }), await joined(t, { dir }, otherCopy.join)]
    const opened = await own.replica.openSession()
    const held = await new Lock(opened, '/lock').acquire()
    const drained = (isOtherLast ? [own, other] : [other, own]).map((zk) => {
      return zk.drain({ timeout: 60_000 })
    })
    t.true(opened.draining)
    await drained[0]
    await opened.create('/finished')
    await held.release()
    t.true(await drained[1])
    t.false(isLocked(`${dir}/1.lock`))
  }
})

test('closing the last other session does not cut a drain short', async (t) => {
  const dir = temporaryDirectory(t)
  const [first, second] = [await joined(t, { dir }), await joined(t, { dir })]
  const held = await new Lock(first, '/lock').acquire()
  const drained = first.drain({ timeout: 60_000 })
  await second.close()
  await first.create('/finished')
  await held.release()
  t.true(await drained)
  t.false(isLocked(`${dir}/1.lock`))
})

test('a hundred hot reloads leave one session, one running job, one slot and no further thread', async (t) => {
  const dir = temporaryDirectory(t)
  const threads = (): number =>
    existsSync('/proc/self') ? readdirSync('/proc/self/task').length : 0
  const running = new Set<Session>()
  const reload = async (by: typeof join): Promise<Session> => {
    const zk = await joined(t, { dir, resume: true, replace: 'jobs' }, by)
    t.is(running.size, 0, 'the old job has ended')
    zk.existsSync('/', { watch: () => undefined })
    await runJob(zk, 'cron', running)
    return zk
  }
  let zk = await reload(join)
  const before = threads()
  for (let n = 1; n <= 100; n += 1) zk = await reload(n % 10 === 5 ? otherCopy.join : join)
  t.true(running.has(zk))
  await eventually('one session is left', () => zk.replica.status().sessions === 1)
  // On a busy disk, each of the two copies of the package starts one thread for fsync.
  await eventually('the threads have ended', () => threads() <= before + 2)
  t.deepEqual(slotsOf(dir), ['1.db'])
  await zk.close()
  t.false(isLocked(`${dir}/1.lock`))
})

test('a reload that is aborted before its turn leaves the session to the next one', async (t) => {
  const dir = temporaryDirectory(t)
  const options = { dir, replace: 'jobs' }
  const held = await new Lock(await joined(t, options), '/lock').acquire()
  const stop = new AbortController()
  const second = joined(t, options)
  const waiting = t.throwsAsync(join({ ...options, signal: stop.signal }))
  await delay(0)
  const early = t.throwsAsync(join({ ...options, signal: stop.signal }))
  stop.abort(new Error('stopped'))
  await Promise.all([waiting, early, held.release()])
  const zk = await second
  await zk.sync()
  t.false(zk.draining)
  await joined(t, options)
  t.is(zk.state, 'closed')
})

test('of reloads that overtake each other, the last one stays, and other names are left alone', async (t) => {
  const dir = temporaryDirectory(t)
  const others = [await joined(t, { dir, replace: 'other' }), await joined(t, { dir })]
  const reloads = await Promise.all([1, 2, 3].map(() => joined(t, { dir, replace: 'jobs' })))
  await delay(0)
  t.deepEqual(
    [...others, ...reloads].map(({ state }) => state),
    ['connected', 'connected', 'closed', 'closed', 'connected'],
  )
  await t.throwsAsync(join({ dir, replace: '' }), { code: 'BAD_ARGUMENTS' })
})
