/**
 * A worker with a large queue or store, and default options. It holds a lock, makes calls for other
 * data, and prints a line of JSON for each event. The file `order` tells it what to do.
 */
import assert from 'node:assert'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { setTimeout as pause } from 'node:timers/promises'
import { admin } from 'vivarium/admin'
import { ready } from 'vivarium/cluster'
import { gracefulShutdown, open } from 'vivarium'
import type { Session } from 'vivarium'
import { ID_EVERY, LARGE, WORKERS, keyOf, valueOf } from './workload.js'
import type { Message, Order } from './workload.js'

const WRITERS = 100
const CONCURRENCY = 100
/** All workers write to one pipe, which keeps only short lines whole. */
const NUMBERS_PER_LINE = 400
/** A call for the large data may time out while that is loaded, if its error says so. */
const NAMES_ITS_WAIT = new RegExp(`/${LARGE} .* waited for this process to load`)

const [kind, count, port] = [process.argv[2], Number(process.argv[3]), Number(process.argv[4])]
const worker = Number(process.env['NODE_APP_INSTANCE'])
const tell = (message: Message): void => console.log(JSON.stringify([process.pid, message]))
const fail = (name: string, error: unknown): void =>
  tell({ kind: 'fault', text: `${name}: ${String(error).slice(0, 1000)}` })

const shared = await open({ onError: (error) => fail('onError', error) })
const zk = shared.zk as Session
const [queue, store] = [shared.queue<{ n: number }>(LARGE), shared.store(LARGE)]
const [mails, logins] = [shared.queue<number>('mails'), shared.store<number>('logins')]
const server = createServer(admin(shared, { token: 'key' })).listen(port, '127.0.0.1')

/** The jobs that have run, or the keys that were read, since the last line. */
const seen: number[] = []
const tellSeen = (): void => tell({ kind: 'seen', numbers: seen.splice(0) })

function check(n: number, value: unknown): void {
  assert.deepStrictEqual(value, valueOf(n))
  if (seen.push(n) === NUMBERS_PER_LINE) tellSeen()
}

/** Calls `call` for each number that belongs to this worker. */
async function forOwnNumbers(call: (n: number) => Promise<unknown>): Promise<void> {
  let next = worker - WORKERS
  const caller = async (): Promise<void> => {
    while ((next += WORKERS) < count) await call(next)
  }
  await Promise.all(Array.from({ length: WRITERS }, caller))
}

function write(n: number): Promise<unknown> {
  if (kind === 'keys') return store.set(keyOf(n), valueOf(n))
  return queue.put(valueOf(n), n % ID_EVERY === 0 ? { id: keyOf(n) } : {})
}

async function lookUp(): Promise<unknown> {
  if (kind === 'keys') return { value: await store.get(keyOf(0)) }
  const [{ waiting }, job] = await Promise.all([queue.counts(), queue.get(keyOf(0))])
  return { value: job?.value, waiting }
}

async function obey(order: Order): Promise<unknown> {
  if (order === 'fill') return forOwnNumbers(write)
  if (order === 'read') return forOwnNumbers(async (n) => check(n, await store.get(keyOf(n))))
  for (;;) {
    try {
      return await lookUp()
    } catch (error) {
      if (!NAMES_ITS_WAIT.test(String(error))) throw error
      tell({ kind: 'wait', text: String(error) })
    }
  }
}

async function repeat(name: string, call: (round: number) => Promise<unknown>): Promise<void> {
  for (let round = 0; !zk.draining; round += 1) {
    const startMs = performance.now()
    await call(round).then(
      () => tell({ kind: 'call', name, tookMs: performance.now() - startMs }),
      (error: unknown) => fail(name, error),
    )
    await pause(250)
  }
}

async function followOrders(): Promise<void> {
  for (let last = ''; !zk.draining; await pause(100)) {
    const line = readFileSync('order', 'utf8')
    const [order, pids] = JSON.parse(line) as [Order, number[]]
    if (seen.length > 0) tellSeen()
    const { id, adopted, leader } = zk.replica.status()
    if ([id, ...adopted].includes(leader ?? 0)) tell({ kind: 'leads' })
    if (line === last || !pids.includes(process.pid)) continue
    last = line
    obey(order).then(
      (value) => tell({ kind: 'answer', value }),
      (error: unknown) => tell({ kind: 'answer', error: String(error) }),
    )
  }
}

if (kind === 'jobs') queue.work((job) => check(job.n, job), { concurrency: CONCURRENCY })
mails.work(() => undefined)
const running = Promise.all([
  followOrders(),
  // A service uses its data from the start.
  obey('lookUp').catch((error: unknown) => zk.draining || fail('the first call', error)),
  shared.lock(`held by ${process.pid}`, async ({ lost }) => {
    while (!zk.draining && !lost.aborted) await pause(100)
    if (lost.aborted) fail('the held lock is lost', lost.reason)
  }),
  repeat('lock', () => shared.lock('one', () => undefined)),
  repeat('put', (round) => mails.put(round)),
  repeat('set', (round) => logins.set(`${process.pid}`, round)),
  repeat('get', () => logins.get(`${process.pid}`)),
])
gracefulShutdown(shared, { server })
ready()
await running
