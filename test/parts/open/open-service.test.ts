// The exact times of outages, bursts and restarts.
import test from 'ava'
import { Deferred } from '../../../lib/app/api/deferred.js'
import { Jobs } from '../../../lib/app/session/lifecycle/jobs.js'
import { inBackground, reportingAfterAbort } from '../../../lib/open/background.js'
import { Bursts } from '../../../lib/open/bursts.js'
import { OpenService } from '../../../lib/open/open-service.js'
import { errorWith, fakeSession, warningsOf } from '../recipes/fake-session.js'

const context = { kind: 'queue', name: 'q' } as const
const TIMEOUT = new DOMException('late', 'TimeoutError')
const outage = (ms: number): string =>
  `the ensemble has not answered for ${ms} ms, so calls fail until it is back`

class Scene {
  readonly core = { progress: 0, pending: 0, progressAt: -Infinity, recoveredAt: -Infinity }
  readonly jobs = new Jobs()
  readonly probes: Deferred<void>[] = []
  readonly errors: string[] = []
  readonly session = fakeSession(
    { jobs: this.jobs, patient: { sync: () => this.#sync() } },
    { core: this.core },
  )
  readonly clock = this.session.clock
  readonly service: OpenService

  constructor(timeout?: number) {
    const onError = (error: unknown): unknown => this.errors.push((error as Error).message)
    this.clock.now = 100_000
    this.service = new OpenService(this.session, {
      name: 'dir',
      token: undefined,
      timeout,
      onError,
    })
  }

  readonly enter = (state: string): void =>
    void Object.assign(this.session, { state }).emit('state', state)

  /** Starts a call that fails after `ms`. */
  readonly call = (ms: number, error: unknown = TIMEOUT): void => {
    const running = new Promise((_, reject) => this.clock.setTimer(ms, () => reject(error)))
    void Promise.allSettled([this.service.watch(this.service.timeoutMs, running)])
  }

  #sync(): Promise<void> {
    const probe = new Deferred<void>()
    this.probes.push(probe)
    return probe.promise
  }
}

test('a suspension becomes an outage after exactly the timeout, each time', async (t) => {
  const { service, clock, errors, enter } = new Scene(1000)
  service.onOutage(() => t.fail())()
  service.onOutage(() => errors.push('listener'))
  for (let round = 0; round < 2; round++) {
    enter('suspended')
    await clock.advance(999)
    enter('suspended')
    service.checkEnsemble('/p', 1000)
    t.throws(() => service.checkEnsemble('/p', 999), {
      any: true,
      name: 'TimeoutError',
      message: 'the ensemble has not answered for 999 ms, so a call to /p was not sent',
    })
    t.deepEqual(errors, [])
    await clock.advance(1)
    t.deepEqual(errors.splice(0), ['listener', outage(1000)])
    for (const state of ['connected', 'suspended', 'connected']) enter(state)
    t.is(clock.timers.size, 0)
  }
  const patient = new Scene(Infinity)
  patient.enter('suspended')
  void patient.service.watch(Infinity, new Deferred().promise)
  t.is(patient.clock.timers.size, 0)
})

test('only a call that times out behind an unanswered probe starts an outage', async (t) => {
  const rows: [ms: number, error: unknown, probes: number, isOutage: boolean][] = [
    [499, TIMEOUT, 0, false],
    [749, TIMEOUT, 1, false],
    [750, TIMEOUT, 1, true],
    [750, errorWith('OUTCOME_UNKNOWN', TIMEOUT), 1, true],
    [750, errorWith('OUTCOME_UNKNOWN'), 1, false],
    [750, errorWith('BAD_DATA', TIMEOUT), 1, false],
  ]
  for (const [ms, error, count, isOutage] of rows) {
    const { service, clock, errors, probes, call } = new Scene(1000)
    call(ms, error)
    call(ms, error)
    await clock.advance(751)
    t.deepEqual([probes.length, errors], [count, isOutage ? [outage(1000)] : []])
    probes[0]?.reject(errorWith('CONNECTION_LOSS'))
    await clock.advance(0)
    service.checkEnsemble('/p', 1)
    t.is(clock.timers.size, 0)
  }
})

test('neither a young call nor a young probe proves an outage', async (t) => {
  const early = new Scene(1000)
  early.call(9000)
  await early.clock.advance(500)
  early.call(749)
  await early.clock.advance(800)
  const blocked = new Scene(1000)
  blocked.call(1000)
  blocked.clock.now += 751
  await blocked.clock.advance(300)
  t.deepEqual([early.errors, blocked.errors], [[], []])
})

test('an outage counts from the last answer, not from the start of a call that has timed out', async (t) => {
  const { service, clock, core, errors, call } = new Scene(1000)
  call(1000)
  core.progressAt = clock.now + 400
  await clock.advance(1399)
  service.checkEnsemble('/p', 1000)
  t.deepEqual(errors, [])
  await clock.advance(1)
  t.deepEqual(errors, [outage(1000)])
})

test('a failover uses up only a timeout that the program has set', async (t) => {
  for (const timeout of [undefined, 5000]) {
    const { service, clock, core, call } = new Scene(timeout)
    const isDefault = timeout === undefined
    call(9000)
    core.progressAt = clock.now + 2000
    await clock.advance(5000)
    t.is(service.extension(), isDefault ? 2000 : 0)
    core.progressAt = clock.now
    t.is(service.extension(), isDefault ? 2000 : 0, 'answers to other calls give no further time')
    core.recoveredAt = clock.now - 100
    t.is(service.extension(), isDefault ? 4900 : 0)
  }
})

test('answers end an outage and extend the default timeout only during a burst', async (t) => {
  for (const timeout of [undefined, 5000]) {
    const { service, clock, core, errors, probes, call } = new Scene(timeout)
    call(5000)
    await clock.advance(4000)
    Object.assign(core, { pending: 99, progress: 1 })
    await clock.advance(1001)
    t.deepEqual(errors, [
      'requests have waited for 5000 ms behind earlier ones (pending: 99), so calls fail until they are answered',
    ])
    Object.assign(core, { pending: 100, progress: 2 })
    await clock.advance(1099)
    service.checkEnsemble('/p', 1)
    t.is(service.extension(), timeout === undefined ? 4400 : 0)
    // One further probe watches the rest of the burst.
    for (const at of [0, 1]) {
      probes[at]!.resolve()
      await clock.advance(0)
    }
    t.deepEqual([probes.length, clock.timers.size], [2, 0])
  }
})

test('a blocked thread counts as progress of a burst twice between two answers', (t) => {
  const { session, clock, core } = new Scene()
  const bursts = new Bursts(session)
  const times = [
    [99, 0],
    [100, 0],
    [100, 0],
    [100, 0],
    [100, 1],
  ].map(([calls, progress], now) => {
    ;[bursts.calls, core.progress, clock.now] = [calls!, progress!, now]
    t.is(bursts.pollProgress(), progress === 1)
    bursts.onBlocked()
    return bursts.advancedAt
  })
  t.deepEqual(times, [-Infinity, 1, 2, 2, 4])
})

test('the default onError names the source, the item and the first frame', (t) => {
  const session = fakeSession()
  const service = new OpenService(session, { name: 'dir', token: undefined })
  const error = Object.assign(new Error('bad'), {
    stack: 'Error: look at this\n    at one (a:1)\n    at two',
  })
  const warnings = warningsOf(() => {
    service.report(error, { ...context, attempt: 2, id: 'j' })
    service.report(Object.assign(error, { stack: undefined }), context)
    session.emit('state', 'connected')
    session.emit('state', 'failed', TIMEOUT)
  })
  t.deepEqual(warnings, [
    'an error in the queue "q" (attempt 2, id "j"): bad (at one (a:1))',
    'an error in the queue "q": bad',
    'late',
  ])
})

test('the backoff of failed work doubles up to 30 s, and restarts after a run that long', async (t) => {
  const { service, clock, errors } = new Scene()
  const delays: number[] = []
  let endedAt = clock.now
  const running = inBackground(service, context, async () => {
    delays.push((clock.now - endedAt) / 1000)
    if (delays.length === 3) clock.now += 29_999
    if (delays.length === 7) clock.now += 30_000
    endedAt = clock.now
    throw errorWith('SESSION_CLOSED')
  })
  await clock.advance(125_000)
  t.deepEqual([delays, errors.length], [[0, 1, 2, 4, 8, 16, 30, 1, 2], 9])
  await running[Symbol.asyncDispose]()
  t.is(clock.timers.size, 0)
})

test('the error of a job that must stop is reported, unless it is the abort', async (t) => {
  const [aborted, { signal: open }] = [AbortSignal.abort(TIMEOUT), new AbortController()]
  const abort = new DOMException('stop', 'AbortError')
  const rows: [AbortSignal, held: boolean, Error, reports: number, status: string][] = [
    [open, true, abort, 0, 'rejected'],
    [open, false, abort, 1, 'fulfilled'],
    [aborted, true, new Error('own'), 1, 'rejected'],
    [aborted, true, abort, 0, 'rejected'],
    [aborted, false, TIMEOUT, 0, 'rejected'],
  ]
  for (const [signal, held, error, ...expected] of rows) {
    const { service, errors } = new Scene()
    const [{ status }] = await Promise.allSettled([
      reportingAfterAbort(service, context, () => Promise.reject(error))(signal, { held }),
    ])
    t.deepEqual([errors.length, status], expected)
  }
})
