/** The replica's thread as the application's thread sees it. The test plays the worker. */
import type { EventEmitter } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import workerThreads from 'node:worker_threads'
import ava from 'ava'
import type { ExecutionContext } from 'ava'
import { VirtualTime, noting, replaceExport } from './virtual-time.js'
import { hasLivenessListener } from '../../../lib/shell/directory/liveness-socket.js'
import { FLAG_GONE, FLAG_RELEASED } from '../../../lib/shell/thread/thread-options.js'
import { ReplicaThread, releaseThreads } from '../../../lib/shell/thread/thread.js'
import { UNREADABLE } from '../../../lib/shell/thread/view-channel.js'
import { emitterAs, errorWith, outcomeOf, replace } from '../../fake-process.js'
import { temporaryDirectory } from '../../support.js'

const test = ava.serial
const CLOSE_NOW = { kind: 'close', timeoutMs: 0 }
const HOSTED = { hosted: { id: 1, adopter: 2 } }

function slotDirectory(t: ExecutionContext): string {
  const dir = temporaryDirectory(t)
  writeFileSync(join(dir, '1.lock'), '')
  return dir
}

function starting(t: ExecutionContext, options: object = {}, events: object = {}) {
  const dir = slotDirectory(t)
  const posted: unknown[] = []
  const failures: { code: string; message: string; cause?: unknown }[] = []
  const worker = emitterAs<EventEmitter>({ postMessage: posted.push.bind(posted) })
  replaceExport(t, workerThreads, 'Worker', function () {
    return worker
  })
  const start = ReplicaThread.start(
    { dir, ensemble: { kind: 'shared' }, ...options } as never,
    { failed: failures.push.bind(failures), ...events } as never,
  )
  t.teardown(() => void worker.emit('exit'))
  const say = (message: object): void => void worker.emit('message', message)
  return { dir, start, worker, say, posted, failures }
}

async function ready(...given: Parameters<typeof starting>) {
  const scene = starting(...given)
  scene.say({ kind: 'ready', id: 1 })
  return { ...scene, thread: await scene.start }
}

test('each message of the thread reaches its listener, and needs none', async (t) => {
  const time = new VirtualTime(t)
  const calls: string[] = []
  const lookUps = [async () => ['a'], () => Promise.reject(new Error('down'))]
  const heard = await ready(t, HOSTED, {
    ...Object.fromEntries(['vacant', 'voters', 'warn'].map((name) => [name, noting(calls, name)])),
    lookUp: () => lookUps.shift()!(),
    askArchive: async (isFirst: boolean) => ({ isFirst }),
  })
  const unheard = await ready(t, HOSTED)
  for (const message of [
    { kind: 'vacant' },
    { kind: 'voters', voterIds: [1, 2] },
    { kind: 'warn', text: 'careful' },
    { kind: 'lookUp', number: 4 },
    { kind: 'lookUp', number: 5 },
    { kind: 'askArchive', isFirst: true },
    { kind: 'left' },
    { kind: 'a message of a tool' },
  ]) {
    for (const { say } of [heard, unheard]) say(message)
    await time.advance()
  }
  t.deepEqual(calls, ['vacant', 'voters 1,2', 'warn careful'])
  t.deepEqual(heard.posted, [
    { kind: 'listed', number: 4, addresses: ['a'] },
    { kind: 'listed', number: 5, addresses: [], failure: 'down' },
    { kind: 'archive', answer: { isFirst: true } },
  ])
  t.deepEqual([...heard.failures, ...unheard.failures, ...unheard.posted], [])
})

test('a refused start closes the thread, and rejects only when that has exited', async (t) => {
  const time = new VirtualTime(t)
  const { start, worker, say, posted, failures } = starting(t)
  say({ kind: 'refused', code: 'NO_SLOT', reason: 'full' })
  t.is(await time.msOf(start), Infinity)
  worker.emit('exit')
  await t.throwsAsync(start, { code: 'NO_SLOT', message: /full/ })
  t.deepEqual([posted, failures], [[CLOSE_NOW], []])
})

test('a failure closes the thread and is reported once, but not after a close', async (t) => {
  const cause = errorWith('ENOSPC', 'no space')
  const rows: [(scene: Awaited<ReturnType<typeof ready>>) => unknown, string, string, Error?][] = [
    [({ say }) => say({ kind: 'failed', code: 'DAMAGED', reason: 'torn' }), 'DAMAGED', 'torn'],
    [({ worker }) => worker.emit('error', cause), 'STORAGE', 'no space', cause],
    [({ thread }) => thread.reject(cause), 'REPLICA_FAILED', UNREADABLE, cause],
    [({ worker }) => worker.emit('exit'), 'REPLICA_FAILED', 'the replica has ended unexpectedly'],
  ]
  for (const [fail, code, reason, expectedCause] of rows) {
    const [running, closing] = [await ready(t, HOSTED), await ready(t, HOSTED)]
    for (const timeoutMs of [70, 80]) void closing.thread.close(timeoutMs)
    for (const scene of [running, running, closing]) fail(scene)
    t.deepEqual(
      running.failures.map((error) => [error.code, error.message.includes(reason), error.cause]),
      [[code, true, expectedCause]],
    )
    t.deepEqual([running.posted, running.thread.gone[FLAG_GONE]], [[CLOSE_NOW], 1])
    t.deepEqual([closing.posted, closing.failures], [[{ kind: 'close', timeoutMs: 70 }], []])
  }
})

test('only an instance hands over its vote, once, until it has left or exited', async (t) => {
  const time = new VirtualTime(t)
  t.is((await ready(t, HOSTED)).thread.leave(), undefined)
  for (const event of ['message', 'exit']) {
    const { thread, worker, posted } = await ready(t, { ...HOSTED, ensemble: { kind: 'instance' } })
    thread.beginShutdown(true)
    const outcomes = [outcomeOf(thread.leave()!), outcomeOf(thread.leave()!)]
    await time.advance()
    t.deepEqual(posted, [{ kind: 'shutdown', isGraceful: true }, { kind: 'leave' }])
    t.is(outcomes[0]!(), 'pending')
    worker.emit(event, { kind: 'left' })
    await time.advance()
    for (const outcome of outcomes) t.is(outcome(), 'resolved')
  }
})

test('the liveness socket follows restored files, and closes when the replica is gone', async (t) => {
  const restored: string[] = []
  const events = { filesRestored: restored.push.bind(restored) }
  const next = slotDirectory(t)
  const [own, hosted] = [await ready(t, {}, events), await ready(t, HOSTED, events)]
  const listening = () =>
    Promise.all([own.dir, hosted.dir, next].map((dir) => hasLivenessListener(dir, 1)))
  t.deepEqual(await listening(), [true, false, false])
  for (const { say } of [hosted, own]) say({ kind: 'filesRestored', id: 1, dir: next })
  t.deepEqual(await listening(), [false, false, true])
  void own.thread.close(0)
  own.say({ kind: 'filesRestored', id: 1, dir: own.dir })
  own.say({ kind: 'gone' })
  t.deepEqual([await listening(), restored], [[false, false, false], [next]])
})

test('an exiting process asks all its threads first, and waits 2 s for them together', async (t) => {
  const time = new VirtualTime(t)
  const scenes = [await ready(t, HOSTED), await ready(t, HOSTED), await ready(t, HOSTED)]
  const waits: unknown[] = []
  replace(t, Atomics, 'wait', (_: Int32Array, ...args: number[]) => {
    waits.push([scenes.flatMap(({ posted }) => posted.splice(0)).length, ...args])
    time.block(1500)
  })
  time.emit('exit')
  const expected = [2000, 500, 0].map((ms, at) => [at === 0 ? 3 : 0, FLAG_RELEASED, 0, ms])
  t.deepEqual(waits.splice(0), expected)
  for (const { worker } of scenes.slice(1)) worker.emit('exit')
  releaseThreads()
  t.deepEqual([waits.length, process.listenerCount('exit')], [1, 1])
  scenes[0]!.worker.emit('exit')
  t.is(process.listenerCount('exit'), 0)
})
