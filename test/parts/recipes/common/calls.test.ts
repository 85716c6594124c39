/** What the calls of all recipes share: timeouts, waits, reference counts and memory budgets. */
import { getEventListeners } from 'node:events'
import test from 'ava'
import { HeapBudget, StateBudget, isStateAbove } from '../../../../lib/recipes/common/budgets.js'
import { isExpectedError } from '../../../../lib/recipes/common/call-lifecycle.js'
import { Latest } from '../../../../lib/recipes/common/latest.js'
import { Users, perPath } from '../../../../lib/recipes/common/per-path.js'
import { persistentWatch } from '../../../../lib/recipes/common/persistent-watch.js'
import { abortable, toJson } from '../../../../lib/recipes/common/requests.js'
import { ResumableObject, identityOf } from '../../../../lib/recipes/common/resumable-object.js'
import { inSlices } from '../../../../lib/recipes/common/slices.js'
import {
  BatchedCall,
  EXTENSION,
  SharedRequest,
  awaitAnswers,
  timeoutError,
  tolerateBlockedThreads,
  withTimeout,
} from '../../../../lib/recipes/common/timeouts.js'
import { sleep } from '../../../../lib/recipes/common/wait-for.js'
import { ScriptedSession, failure, outcomeOf, tick } from '../scripted-session.js'

const never = (signal: AbortSignal | undefined): Promise<never> =>
  abortable(new Promise<never>(() => undefined), signal)

test('the error of a timeout says what the call has waited for', (t) => {
  for (const [state, scope, what, text] of [
    ['connected', {}, undefined, 'the session is connected'],
    [
      'connected',
      { pending: 1 },
      undefined,
      'it waited for a response (pending requests of the session: 1)',
    ],
    ['connected', { pending: 1 }, 'a permit', 'it waited for a permit'],
    ['suspended', {}, undefined, 'it waited for the ensemble, and the session is suspended'],
    [
      'suspended',
      { wasBlocked: true },
      'a permit',
      'it waited for a permit, and the session is suspended because this thread was blocked',
    ],
  ] as const) {
    const fake = Object.assign(new ScriptedSession(), { state })
    Object.assign(fake.scope, scope)
    const { name, message } = timeoutError(
      { session: fake.session, path: '/a', awaited: () => what },
      5,
    )
    t.is(`${name}: ${message}`, `TimeoutError: a call to /a got no answer within 5 ms: ${text}`)
  }
})

test('a timeout gives a blocked thread its last fifth only if the session or the call asks for that', (t) => {
  for (const [isTolerant, extensions, blockedMs, endMs] of [
    [false, undefined, 2000, 2000],
    [true, undefined, 0, 1000],
    [true, undefined, 2000, 2200],
    [false, [], 2000, 2200],
    [false, [30, 5], 0, 1035],
  ] as const) {
    const { session, clock } = new ScriptedSession()
    if (isTolerant) tolerateBlockedThreads(session)
    const [start, rest] = [clock.mono(), [...(extensions ?? [])]]
    const ends: number[] = []
    const limits = { timeout: 1000, [EXTENSION]: extensions && ((): number => rest.shift() ?? 0) }
    const call = new BatchedCall({ session, path: '/a' }, limits, () =>
      ends.push(clock.mono() - start),
    )
    clock.block(blockedMs)
    clock.advance(5000)
    t.deepEqual([call.isOpen, ends], [false, [endMs]])
  }
})

test('a timer that is 100 ms late is set again, at most four times', (t) => {
  for (const [lateMs, expected] of [
    [99, 0],
    [100, 4],
  ] as const) {
    const { session, clock } = new ScriptedSession()
    let repeats = 0
    awaitAnswers(session, 500, () => t.is(repeats, expected))
    for (; clock.timers > 0; repeats += 1) {
      t.true(repeats <= expected)
      clock.block((repeats === 0 ? 500 : 200) + lateMs)
      clock.advance(0)
    }
  }
})

test('a call that has ended leaves no timer and no listener', async (t) => {
  const fake = new ScriptedSession()
  const { session, clock } = fake
  const [target, ending] = [{ session, path: '/a' }, new AbortController()]
  const limits = { timeout: 1000, signal: ending.signal }
  tolerateBlockedThreads(session)
  await withTimeout(target, limits, async () => undefined)
  await withTimeout(target, limits, () => fake.advance(900))
  await outcomeOf(abortable(Promise.reject(failure('NO_NODE')), ending.signal))
  await Promise.all([sleep(session, 1, ending.signal), fake.advance(1)])
  new BatchedCall<void>(target, limits, () => t.fail()).resolve()
  new BatchedCall<void>(target, limits, () => t.fail(), Promise.resolve()).resolve()
  new BatchedCall<void>(target, limits, () => t.fail()).rejectQuietly('refused')
  await tick()
  t.deepEqual([clock.timers, getEventListeners(ending.signal, 'abort')], [0, []])
  const calls = [withTimeout(target, limits, never), sleep(session, 5, ending.signal)]
  ending.abort('stop')
  calls.push(withTimeout(target, limits, never), sleep(session, 5, ending.signal))
  for (const outcome of await Promise.all(calls.map(outcomeOf))) t.is(outcome, 'stop')
  t.deepEqual([clock.timers, fake.eventNames()], [0, []])
})

test('a shared request is withdrawn only when all its calls have timeouts and have given up', async (t) => {
  for (const [timed, isWrite, isSent, expected, isAbandoned] of [
    [[true], true, false, 'late', true],
    [[true], true, true, 'OUTCOME_UNKNOWN', true],
    [[true, true], true, false, 'OUTCOME_UNKNOWN', false],
    [[true, true], false, false, 'late', false],
    [[true, false], true, false, 'OUTCOME_UNKNOWN', false],
    [[false], true, false, 'OUTCOME_UNKNOWN', false],
  ] as const) {
    const request = new SharedRequest(
      timed.map((isTimed) => ({ isTimed, request: undefined })),
      isWrite,
    )
    void request.send((signal) => {
      t.is(signal !== undefined, timed.at(-1)!)
      return isSent ? Promise.reject(failure('CONNECTION_LOSS')) : never(signal)
    })
    t.is(await outcomeOf(new Promise((_, reject) => request.leave('late', reject))), expected)
    t.is(request.isAbandoned, isAbandoned)
  }
})

test('only an abort and the end of a session are expected errors', (t) => {
  const cause = failure('REPLICA_FAILED')
  for (const error of [
    failure('SESSION_CLOSED'),
    failure('SESSION_EXPIRED'),
    cause,
    failure('OUTCOME_UNKNOWN', { cause }),
  ])
    t.true(isExpectedError(undefined, undefined, error))
  for (const error of [failure('OUTCOME_UNKNOWN'), failure('NO_NODE', { cause })]) {
    t.false(isExpectedError(undefined, new AbortController().signal, error))
    t.true(isExpectedError(undefined, AbortSignal.abort(), error))
  }
})

test('the watch of a recipe reports each state, and removes itself at the end of its session', (t) => {
  const [fake, events, end] = [new ScriptedSession(), [] as unknown[], failure('SESSION_EXPIRED')]
  const callbacks = {
    onState: () => events.push('state'),
    onEnd: (error: Error) => events.push(error),
  }
  fake.once('state', () => stop())
  const stop = persistentWatch(fake.session, '/a', 'znode', callbacks)
  persistentWatch(fake.session, '/a', 'znode', callbacks)
  persistentWatch(fake.session, '/a', 'znode', {})
  for (const state of ['suspended', 'connected', 'expired']) fake.emit('state', state, end)
  fake.endReason = end
  persistentWatch(fake.session, '/a', 'znode', callbacks)
  t.deepEqual([events, fake.watches, fake.eventNames()], [['state', 'state', end], 0, []])
})

test('a shared object lingers after its last user, and ends once', (t) => {
  const { session, clock } = new ScriptedSession()
  let ends = 0
  const make = (): Users => Object.assign(new Users(session, () => (ends += 1)), { lingerMs: 10 })
  const [users, released, idle, ended] = [make(), make(), make(), make()]
  users.add()()
  const [first, second] = [users.add(), users.add()]
  first()
  first()
  t.is(clock.timers, 0)
  second()
  clock.advance(9)
  t.false(users.isOver)
  clock.advance(1)
  t.true(users.isOver)
  users.end()
  const leaves = [released.add(), ended.add()]
  released.release()
  t.is(ends, 1)
  idle.add()()
  idle.release()
  ended.end()
  for (const leave of leaves) leave()
  t.deepEqual([ends, clock.timers], [4, 0])
})

test('namespaces share the objects of a znode, unless those contain paths', (t) => {
  const { session, scope } = new ScriptedSession()
  const [shared, own] = [perPath(session, Object), perPath(session, Object, 'namespace')]
  const forgetOld = shared.set('/app/a', 'old')
  const forget = shared.set('/app/a', 'new')
  own.set('/app/a', 'own')
  forgetOld()
  t.is(own.get('/app/a'), 'own')
  scope.prefix = '/app'
  t.deepEqual(
    [shared.get('/a'), shared.get('/a', 'kind'), own.get('/a')],
    ['new', undefined, undefined],
  )
  forget()
  t.is(shared.get('/a'), undefined)
})

test('an object is replaced only by one whose session was opened because of its loss', (t) => {
  const fake = new ScriptedSession()
  const positions = [10, 20]
  Object.assign(fake.origin, { position: () => positions.shift() })
  const identity = identityOf(fake.session, 'cache', '/a')
  const object = new ResumableObject(fake.session, { ...identity, text: 'x' }, () => undefined)
  const replacing = (change = {}, hasEndListener?: boolean): number[] =>
    [10, 11, 20].filter((openedAt) => {
      Object.assign(fake.scope, { openedAt })
      return ResumableObject.replacedBy(
        { ...identity, ...change },
        fake.session,
        hasEndListener,
      ).includes(object)
    })
  t.deepEqual(replacing(), [11, 20])
  for (const name of ['kind', 'path', 'root']) t.deepEqual(replacing({ [name]: '/b' }), [])
  object.markResumed()
  t.deepEqual([replacing({ text: 'y' }, true), replacing({ text: 'x' })], [[11], [11, 20]])
  object.isEndReported = true
  t.deepEqual([replacing(), replacing({}, true)], [[11], [11, 20]])
  fake.resumes = true
  t.deepEqual(replacing(), [])
  object.markLossKnown()
  t.deepEqual(replacing(), [10, 11, 20])
  new ResumableObject(fake.session, identity, () => undefined).forget()
  t.is(replacing().length, 3)
  object.forget()
  t.deepEqual(replacing(), [])
})

test('iterators of a value end with their session, and survive an expiry only if it resumes', async (t) => {
  const value = { done: false, value: 2 }
  for (const [resumes, code, early, late] of [
    [true, 'SESSION_EXPIRED', value, value],
    [false, 'SESSION_EXPIRED', 'SESSION_EXPIRED', value],
    [true, 'SESSION_CLOSED', 'SESSION_CLOSED', 'SESSION_CLOSED'],
  ] as const) {
    const latest = new Latest<number>(resumes)
    const first = latest.iterate(undefined)
    t.true(latest.hasIterators)
    latest.end(failure(code))
    const second = latest.iterate(undefined)
    latest.push(1)
    latest.push(2)
    t.deepEqual([await outcomeOf(first.next()), await outcomeOf(second.next())], [early, late])
    latest.close()
    latest.iterate(undefined)
    t.false(latest.hasIterators)
  }
})

test('a slice ends after 10 ms, or with 500 pending visits', async (t) => {
  for (const [tookMs, pending, expected] of [
    [0, 0, 3],
    [9, 0, 1],
    [10, 0, 3],
    [1, 166, 0],
    [1, 500, 3],
  ] as const) {
    const { session, clock } = new ScriptedSession()
    let pauses = 0
    const visit = (index: number): Promise<void> | undefined => {
      if (index % 1000 === 0) clock.block(tookMs)
      return index % 1000 < pending ? Promise.resolve() : undefined
    }
    await inSlices(session, Array.from({ length: 3000 }).keys(), visit, {
      pause: async () => (pauses += 1),
    })
    t.is(pauses, expected)
  }
})

test('a value without a JSON text is refused with the cause, and other errors pass', (t) => {
  const throwing = (error: Error): unknown =>
    toJson({
      toJSON() {
        throw error
      },
    })
  const code = 'BAD_ARGUMENTS'
  t.throws(() => toJson(undefined), { code, message: /as JSON, not undefined$/ })
  t.throws(() => throwing(new TypeError('call stack')), { code, message: /as JSON: call stack$/ })
  t.throws(() => throwing(new RangeError('Maximum call stack size')), {
    code,
    message: /nested too deeply$/,
  })
  for (const error of [new RangeError('other'), new Error('own')])
    t.throws(() => throwing(error), { is: error })
})

test('the heap budget is 90 % minus the lower of the last two measurements, and at least 60 %', (t) => {
  const { session, scope } = new ScriptedSession()
  const asked: ((liveBytes: number) => void)[] = []
  const state = { heapBytes: 1000, heapRoomBytes: 800, measureHeap: asked.push.bind(asked) }
  Object.assign(scope, { state })
  const budget = Object.assign(new HeapBudget(), { usedBytes: 100 })
  t.is(budget.bytesFor(session), 700)
  for (const [otherBytes, bytes, mostBytes] of [
    [300, 600, 950],
    [900, 600, 950],
    [900, 480, 480],
    [-50, 900, 1250],
  ] as const) {
    t.is(asked.length, 1)
    asked.pop()!(100 + otherBytes)
    t.is(budget.bytesFor(session), bytes)
    t.deepEqual(
      [100, 99].map((used) => budget.isOverflowing(session, mostBytes - used)),
      [false, true],
    )
  }
  for (const _ of [1, 2]) {
    asked.pop()!(400)
    budget.bytesFor(session)
  }
  t.is(budget.bytesFor(session), 600)
  budget.usedBytes = 99
  t.is(budget.bytesFor(session), 700)
  state.heapBytes = Infinity
  t.is(budget.bytesFor(session), Infinity)
})

test('the state budget leaves space for a compaction, and for other znodes that stay', (t) => {
  const { session, origin, access, clock, scope } = new ScriptedSession()
  Object.assign(origin, { stateLimitBytes: () => 10e6 })
  Object.assign(scope, { state: { bytes: 5e6 } })
  t.deepEqual(
    [0.49, 0.5].map((share) => isStateAbove(session, share)),
    [true, false],
  )
  const budget = StateBudget.of(session)
  budget.count('/a', 0, 3e6)
  budget.count('/b', 0, 1e6)
  t.like(budget, { bytes: 5e6, isTight: true, isCrowded: false })
  budget.count('/c', 0, 1)
  t.true(budget.isCrowded)
  for (const stateBytes of [5e6, 5e6 + 1]) {
    Object.assign(access, { stateBytes })
    t.deepEqual(
      [budget.isCrowded, isStateAbove(session, 0.5)],
      [stateBytes > 5e6, stateBytes > 5e6],
    )
  }
  budget.count('/c', 1, 0)
  budget.count('/a', 3e6, 1.5e6)
  for (const [laterMs, otherBytes, bytes] of [
    [0, 0.5e6, 6e6],
    [5000, 1.5e6, 6e6],
    [5000, 1.5e6, 6e6],
    [5000, 1.5e6, 6e6],
    [1, 1.5e6, 5e6],
    [10_001, 7e6, 4e6],
  ] as const) {
    clock.advance(laterMs)
    Object.assign(access, { stateBytes: 2.5e6 + otherBytes })
    t.like(budget, { bytes, isTight: false, isCrowded: false })
  }
  Object.assign(origin, { stateLimitBytes: () => 1 })
  t.is(budget.stateLimitBytes, 2 ** 20)
})
