/**
 * One process of the night. It processes the queue, makes the other calls of a service, and tells
 * run.ts what happens.
 */
import assert from 'node:assert'
import { randomUUID } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import { open } from 'vivarium'
import type { OpenOptions, Session } from 'vivarium'
import { readGauge } from './gauge.js'

export type Order =
  | { readonly kind: 'put'; readonly jobs: number }
  | { readonly kind: 'measure' | 'leads' | 'morning' | 'rest' | 'counts' | 'drain' }

interface Hook {
  readonly key: string
  /** The job's place among those of its key. */
  readonly step: number
}

export type Message =
  | { readonly kind: 'answer'; readonly value?: unknown }
  | ({ readonly kind: 'put' | 'failed' | 'arrived'; readonly atMs: number } & Hook)
  | { readonly kind: 'healthyPut' | 'healthyRun'; readonly id: string }
  | { readonly kind: 'call'; readonly name: string; readonly tookMs: number }
  | { readonly kind: 'error' | 'refusal'; readonly text: string }

const PUTTERS = 30
const CONCURRENCY = 30
/** The numbers of jobs for each key, round-robin. So there are half as many keys as jobs. */
const KEY_JOBS = [5, 1, 1, 1]
const CANCEL_MS = 20_000
/** These codes tell of an outage, so they are no clear refusal. */
const OUTAGE = /OUTCOME_UNKNOWN|CONNECTION|SESSION|TIME/
const DOWN = new Error('connect ECONNREFUSED: the receiver is down')

const [place, retryDelay] = JSON.parse(process.argv[2]!) as [OpenOptions, number]
/**
 * The manual advises a longer timeout while a process loads a large queue. A replica gets it only
 * for its first calls.
 */
const lookupOptions = (isFirst = false): { timeout?: number } =>
  isFirst || place.dir === undefined ? { timeout: 30_000 } : {}
/** All processes share this clock. */
const nowMs = (): number => Number(process.hrtime.bigint()) / 1e6
/** Resolves when a kill cannot lose the message any more. */
const tell = (message: Message): Promise<unknown> =>
  new Promise((resolve) => process.send!(message, resolve))

function report(name: string, error: unknown): void {
  const { code, message } = error as NodeJS.ErrnoException
  const isRefusal = name === 'put' && typeof code === 'string' && !OUTAGE.test(code)
  if (error !== DOWN)
    void tell({ kind: isRefusal ? 'refusal' : 'error', text: `${name}: ${code}: ${message}` })
}

const shared = await open({ ...place, onError: (error) => report('work', error) })
// A service does not serve before `open` has loaded the state, so those blocks do not count.
await readGauge()
const queue = shared.queue<Hook | { id: string; putMs: number }>('hooks')
const limit = shared.limit('visits', { limit: 5, interval: 1000 })
const state = { isMorning: false, isResting: false }

queue.work(
  async (job) => {
    if ('id' in job) {
      await tell({ kind: 'healthyRun', id: job.id })
      return void tell({ kind: 'call', name: 'healthy', tookMs: nowMs() - job.putMs })
    }
    const kind = state.isMorning ? 'arrived' : 'failed'
    await tell({ kind, key: job.key, step: job.step, atMs: nowMs() })
    if (kind === 'failed') throw DOWN
  },
  { concurrency: CONCURRENCY, attempts: 100, deaths: Infinity, retryDelay },
)

/** Resolves with false after an error. */
function put(...args: Parameters<typeof queue.put>): Promise<boolean> {
  return queue.put(...args).catch((error: unknown) => {
    report('put', error)
    return false
  })
}

async function putHooks(jobs: number): Promise<void> {
  let [left, keys] = [jobs, 0]
  const putter = async (): Promise<void> => {
    while (left > 0) {
      const [key, steps] = [randomUUID(), Math.min(KEY_JOBS[keys++ % KEY_JOBS.length]!, left)]
      left -= steps
      for (let step = 0; step < steps; step += 1) {
        const job = { key, step, body: 'x'.repeat(35) }
        if (!(await put(job, { id: randomUUID(), key }))) return
        await tell({ kind: 'put', key, step, atMs: nowMs() })
      }
    }
  }
  await Promise.all(Array.from({ length: PUTTERS }, putter))
}

async function repeat(
  name: string,
  pauseMs: number,
  call: (id: string, isFirst: boolean) => Promise<unknown>,
): Promise<void> {
  for (let isFirst = true; !state.isResting; isFirst = false) {
    const startMs = nowMs()
    await call(randomUUID(), isFirst).then(
      () => tell({ kind: 'call', name, tookMs: nowMs() - startMs }),
      (error: unknown) => report(name, error),
    )
    await delay(pauseMs)
  }
}

const calling = Promise.all([
  repeat('put', 100, async (id) => {
    if (await put({ id, putMs: nowMs() }, { id, key: id })) await tell({ kind: 'healthyPut', id })
  }),
  repeat('lock', 100, () => shared.lock('one', () => undefined)),
  repeat('limit', 100, async (id) =>
    assert((await limit.consume(id)).allowed, 'refused a new key'),
  ),
  repeat('counts', 2000, async (_id, isFirst) =>
    assert((await queue.counts(lookupOptions(isFirst))).dead === 0, 'found dead letters'),
  ),
  repeat('cancel', 2000, async (id, isFirst) => {
    // A kill can leave this job behind, so it must become due before the run ends.
    if (await put({ id, putMs: nowMs() + CANCEL_MS }, { id, delay: CANCEL_MS }))
      assert(await queue.cancel(id, lookupOptions(isFirst)), 'did not find its job')
  }),
])

async function obey(order: Order): Promise<unknown> {
  if (order.kind === 'put') return putHooks(order.jobs)
  if (order.kind === 'measure') return readGauge()
  if (order.kind === 'counts') return queue.counts(lookupOptions())
  if (order.kind === 'morning') return (state.isMorning = true)
  if (order.kind === 'leads')
    return place.dir !== undefined && (shared.zk as Session).replica.status().role === 'leading'
  state.isResting = true
  await calling
  return order.kind === 'drain' && shared.drain()
}

process.on(
  'message',
  (order: Order) => void obey(order).then((value) => tell({ kind: 'answer', value })),
)
await tell({ kind: 'answer' })
