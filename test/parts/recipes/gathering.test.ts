// The requests that one answer causes in a recipe reach the replica in one message, and so share an fsync.
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { Outbox } from '../../../lib/app/view/outbox.js'
import type { ViewOutput } from '../../../lib/core/replica/view-message.js'
import { Counter, Lock, Queue } from '../../../lib/recipes/index.js'
import { codeOf, scene } from './support.js'

const CALLS = 20

/** Returns the number of requests in each message that a session sends from now on. */
function sizesOfMessages(t: ExecutionContext): number[] {
  const sizes: number[] = []
  const original = Object.getOwnPropertyDescriptor(Outbox.prototype, 'request')!
  const request = original.value as Outbox['request']
  Outbox.prototype.request = function (this: Outbox, requests): void {
    if (requests.length > 0) sizes.push(requests.length)
    request.call(this, requests)
  }
  t.teardown(() => void Object.defineProperty(Outbox.prototype, 'request', original))
  return sizes
}

async function repeat(call: () => Promise<unknown>): Promise<void> {
  for (let calls = 0; calls < CALLS; calls++) await call()
}

test.serial('a consumer’s put goes with the removal and the next lock', async (t) => {
  const queue = new Queue((await scene(t)).sessions[0], '/queue')
  await repeat(() => queue.put('item'))
  const sizes = sizesOfMessages(t)
  let items = 0
  const consuming = queue.consume(() => {
    if (++items > CALLS) queue.close()
    else void queue.put('more')
  })
  t.is(await codeOf(consuming), 'SESSION_CLOSED')
  t.true(sizes.filter((size) => size === 3).length >= CALLS, String(sizes))
})

test.serial('a quick release goes with the next call of the last holder', async (t) => {
  const lock = new Lock((await scene(t)).sessions[0], '/lock')
  const sizes = sizesOfMessages(t)
  await Promise.all([1, 2, 3].map(() => repeat(() => lock.with(() => undefined))))
  t.true(sizes.filter((size) => size === 2).length >= 2 * CALLS, String(sizes))
})

test.serial('a queued addition goes with the removal of the one before it', async (t) => {
  const counters = (await scene(t)).sessions.map((zk) => new Counter(zk, '/count'))
  const sizes = sizesOfMessages(t)
  await Promise.all(counters.map((counter) => repeat(() => counter.add(1))))
  t.true(sizes.filter((size) => size === 2).length >= CALLS, String(sizes))
})

test.serial('a heartbeat does not wait for further requests', async (t) => {
  const sent: ViewOutput[] = []
  const nothing = (): void => undefined
  const send = (outputs: readonly ViewOutput[]): void => void sent.push(...outputs)
  const outbox = new Outbox({ send, receive: nothing, close: nothing }, nothing, nothing)
  outbox.gather()
  outbox.push({ kind: 'heartbeat', heartbeat: 1, sessions: [] })
  await Promise.resolve()
  t.is(sent.length, 1)
})
