/** While another process of its directory starts, a process slows its bulk writes, and only those. */
import { execFile } from 'node:child_process'
import { mkdirSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { join as joinPath } from 'node:path'
import { promisify } from 'node:util'
import test from 'ava'
import { StartingLock } from '../../lib/host/starting-lock.js'
import type { Starting } from '../../lib/host/starting-lock.js'
import {
  BURST_OPERATIONS,
  DELAY_MS_MAX,
  OPERATIONS_PER_SECOND,
  START_MS_MAX,
  Throttle,
} from '../../lib/host/throttle.js'
import { HELD_BYTES_MAX, HELD_REQUESTS_MAX, ViewOutputs } from '../../lib/host/view-outputs.js'
import { join } from '../../lib/index.js'
import type { Request, RequestBody } from '../../lib/protocol/request.js'
import type { ViewOutput } from '../../lib/replica/view-message.js'
import { eventually, rootPath, temporaryDirectory } from '../system/support.js'
import { Scene, VIEW } from './scene.js'

const ANOTHER_STARTS: Starting = { isHeldByAnother: () => true, release: () => undefined }

function requests(count: number, body: RequestBody = { kind: 'sync' }): Request[] {
  return Array.from({ length: count }, (_, at) => {
    return { kind: 'request', session: 1, cxid: at + 1, settled: 0, body }
  })
}

/** In virtual time, sends the next batch as soon as the last one is answered, which takes `answerMs`. */
function write(throttle: Throttle, batch: Request[], answerMs: number, untilMs: number, from = 0) {
  let sent = 0
  let longestWaitMs = 0
  for (let now = from; now < untilMs; now += answerMs) {
    const ready = now
    while (throttle.isClosed(now)) now += throttle.pauseMs(now)
    longestWaitMs = Math.max(longestWaitMs, now - ready)
    throttle.sent(now, batch)
    sent += batch.length
  }
  return { perSecond: (1000 * sent) / (untilMs - from), longestWaitMs }
}

function isAtShare(perSecond: number): boolean {
  return Math.abs(perSecond / OPERATIONS_PER_SECOND - 1) < 0.1
}

test('while another process starts, a bulk writer gets its share, with few or many outstanding requests', (t) => {
  for (const outstanding of [1, 32, 1000]) {
    const { perSecond } = write(new Throttle(() => true), requests(outstanding), 0.125, 14_000)
    t.true(isAtShare(perSecond), `${outstanding} outstanding: ${perSecond}`)
  }
})

test('each operation of a multi counts', (t) => {
  const check = { kind: 'check', path: '/', version: -1 } as const
  const multi = requests(1, { kind: 'multi', operations: Array.from({ length: 100 }, () => check) })
  t.true(isAtShare(100 * write(new Throttle(() => true), multi, 1, 10_000).perSecond))
})

test('a writer below its share never waits, and never tests the lock', (t) => {
  const throttle = new Throttle(() => t.fail('the lock was tested'))
  t.is(write(throttle, requests(1), 1, 10_000).longestWaitMs, 0)
  t.is(write(throttle, requests(BURST_OPERATIONS), 200, 20_000, 11_000).longestWaitMs, 0)
})

test('a bulk writer does not wait unless a process starts, and tests the lock only now and then', (t) => {
  let looks = 0
  const throttle = new Throttle(() => (looks += 1) < 0)
  t.is(write(throttle, requests(100), 1, 1000).longestWaitMs, 0)
  t.true(looks > 0 && looks <= 20, `${looks} looks`)
})

test('no request waits longer than the limit, however many were sent before it', (t) => {
  t.is(write(new Throttle(() => true), requests(4000), 0, 5000).longestWaitMs, DELAY_MS_MAX)
})

test('a start that never ends slows the writers only for a limited time, and the next start slows them again', (t) => {
  let isStarting = true
  const throttle = new Throttle(() => isStarting)
  const waitMs = (from: number, until: number): number =>
    write(throttle, requests(100), 1, until, from).longestWaitMs
  t.true(waitMs(0, START_MS_MAX + 200) > 0)
  t.is(waitMs(START_MS_MAX + 300, 4 * START_MS_MAX), 0)
  t.is(waitMs(6 * START_MS_MAX, 7 * START_MS_MAX), 0, 'also after a pause of the writer')
  isStarting = false
  t.is(waitMs(7 * START_MS_MAX, 8 * START_MS_MAX), 0)
  isStarting = true
  t.true(waitMs(8 * START_MS_MAX, 8 * START_MS_MAX + 1000) > 0)
})

/** Returns outputs whose throttle is closed, and the list of the outputs that pass from now on. */
function closedOutputs() {
  const passed: ViewOutput[] = []
  const outputs = new ViewOutputs(ANOTHER_STARTS, (_, output) => void passed.push(output))
  outputs.add(0, { kind: 'requests', requests: requests(2000) })
  passed.length = 0
  return { outputs, passed }
}

test('held requests follow in their order, and heartbeats do not wait for them', async (t) => {
  const { outputs, passed } = closedOutputs()
  const first: ViewOutput = { kind: 'requests', requests: requests(1) }
  const second: ViewOutput = { kind: 'requests', requests: requests(2) }
  const heartbeat: ViewOutput = { kind: 'heartbeat', heartbeat: 1, sessions: [1] }
  for (const output of [first, second, heartbeat]) outputs.add(0, output)
  await eventually('all outputs have passed', () => passed.length === 3)
  t.deepEqual(passed, [heartbeat, first, second])
})

test('closing a session sends the held requests at once, because its process may be about to end', (t) => {
  const { outputs, passed } = closedOutputs()
  outputs.add(0, { kind: 'requests', requests: requests(1) })
  t.is(passed.length, 0)
  outputs.add(0, { kind: 'requests', requests: requests(1, { kind: 'closeSession' }) })
  t.is(passed.length, 2)
})

test('a request for a new session is not held, because its first lease has begun', (t) => {
  const { outputs, passed } = closedOutputs()
  const origin = { replica: 1, incarnationKey: 1, view: VIEW, number: 1 }
  outputs.add(0, {
    kind: 'requests',
    requests: [{ kind: 'createSession', origin, timeoutMs: 500 }],
  })
  t.is(passed.length, 1)
})

test('requests are not held until their session is overloaded', (t) => {
  const data = new Uint8Array(HELD_BYTES_MAX / 16)
  const large = requests(16, { kind: 'setData', path: '/', data, version: -1 })
  for (const many of [requests(HELD_REQUESTS_MAX + 1), large]) {
    const { outputs, passed } = closedOutputs()
    outputs.add(0, { kind: 'requests', requests: many })
    t.is(passed.length, 1)
  }
})

test('the held requests of a View take effect before its sessions are closed', async (t) => {
  const scene = await Scene.begin(t, [1], undefined, ANOTHER_STARTS)
  const { host } = scene
  const { incarnationKey } = scene.identity!()
  const origin = { replica: 1, incarnationKey, view: VIEW, number: 1 }
  const send = (sent: Request[]): void => host.onView(VIEW, [{ kind: 'requests', requests: sent }])
  send([{ kind: 'createSession', origin, timeoutMs: 600_000 }])
  await scene.until(() => host.state?.sessions.size === 1)
  const [session = 0] = host.state!.sessions.keys()
  const body = { path: '/last', data: undefined, ephemeral: false, sequential: false }
  send(requests(2000).map((request) => ({ ...request, session })))
  send([{ kind: 'request', session, cxid: 2001, settled: 0, body: { kind: 'create', ...body } }])
  host.detachView(VIEW)
  await scene.until(() => host.state?.sessions.size === 0)
  t.truthy(host.state!.get('/last'))
})

test('others see the lock of a starting process, unless the machine has many cores', (t) => {
  const dir = temporaryDirectory(t)
  const [own, other] = [new StartingLock({ dir }), new StartingLock({ dir })]
  own.take(8)
  t.false(other.isHeldByAnother())
  own.take(2)
  t.deepEqual([own.isHeldByAnother(), other.isHeldByAnother()], [false, true])
  own.release()
  t.false(other.isHeldByAnother())
})

test('a lock that does not heed others still announces its own start', (t) => {
  const dir = temporaryDirectory(t)
  const [ignoring, other] = [new StartingLock({ dir }, false), new StartingLock({ dir })]
  ignoring.take(2)
  t.true(other.isHeldByAnother())
  ignoring.release()
  other.take(2)
  t.false(ignoring.isHeldByAnother())
  other.release()
})

test('a bulk writer looks for starting processes, unless it has joined with throttle: false', async (t) => {
  const looks = async (throttle: boolean | undefined): Promise<boolean> => {
    const dir = temporaryDirectory(t)
    // Each look at this lock fails, and so appears in the log.
    mkdirSync(joinPath(dir, 'starting.lock'))
    const program = `
      const { join } = await import('vivarium')
      const zk = await join(${JSON.stringify({ dir, throttle })})
      const requests = []
      for (let burst = 0; burst < 5; burst++) {
        for (let request = 0; request < 1000; request++) requests.push(zk.sync())
        await new Promise(setImmediate)
      }
      await Promise.all(requests)
      await zk.close()`
    const options = { cwd: rootPath(), env: { ...process.env, DEBUG: 'vivarium:host' } }
    const args = ['--input-type=module', '-e', program]
    const { stderr } = await promisify(execFile)(process.execPath, args, options)
    return stderr.includes('the lock of starting processes cannot be tested')
  }
  t.deepEqual([await looks(undefined), await looks(false)], [true, false])
})

test('the option throttle must be a boolean', async (t) => {
  const joining = join({ dir: temporaryDirectory(t), throttle: 'false' as never })
  await t.throwsAsync(joining, { code: 'BAD_ARGUMENTS', message: /'throttle'/ })
})

test('a lock that cannot be used slows nobody, and does not prevent a start', async (t) => {
  const dir = temporaryDirectory(t)
  mkdirSync(joinPath(dir, 'starting.lock'))
  const zk = await join({ dir })
  t.teardown(() => zk.close())
  t.false(new StartingLock({ dir }).isHeldByAnother())
})

test('a process holds the lock while its join waits, but not after it has joined or given up', async (t) => {
  if (availableParallelism() > 4) return void t.pass('with so many cores no process takes the lock')
  const [waiting, joined] = [temporaryDirectory(t), temporaryDirectory(t)]
  const isHeld = (dir: string): boolean => new StartingLock({ dir }).isHeldByAnother()
  const abort = new AbortController()
  const joining = join({ dir: waiting, size: 3, signal: abort.signal }).catch(() => 'aborted')
  await eventually('the waiting process holds the lock', () => isHeld(waiting))
  abort.abort()
  t.is(await joining, 'aborted')
  t.false(isHeld(waiting))

  const zk = await join({ dir: joined })
  t.teardown(() => zk.close())
  await eventually('the lock is released', () => !isHeld(joined))
})
