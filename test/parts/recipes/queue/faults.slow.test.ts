// The queue's log under random faults, on replicas and a client. `VIVARIUM_TEST_SEEDS=1000` runs
// more seeds.
import test from 'ava'
import { Random } from '../../../../lib/core/base/random.js'
import type { Coordinator, Session } from '../../../../lib/index.js'
import { Queue } from '../../../../lib/recipes/queue/queue.js'
import { OpenQueue } from '../../../../lib/recipes/queue/stored/open-queue.js'
import type { QueueItem } from '../../../../lib/recipes/queue/working/queue-item.js'
import { ClientMachine } from '../../../simulation/clients/client-machine.js'
import { Gateways } from '../../../simulation/clients/gateways.js'
import { ensemble } from '../../../virtual-time.js'
import type { Ensemble } from '../../../../lib/testing/index.js'
import { connectFrom } from '../../client/simulated.js'
import { namesIn } from '../support.js'
import { contentsOf } from './contents.js'

const PATH = '/queues/jobs'
const JOBS = 120
const ignore = (): undefined => undefined

/** What the jobs and their producers have seen. */
class Record {
  readonly faults: string[] = []
  /** In the order of their puts. A put with an unknown outcome may be missing. */
  readonly jobs = new Map<string, { readonly key: string | undefined; isStored: boolean }>()
  readonly succeeded = new Set<string>()
  /** By key or, without one, by id: the last attempt that has started. */
  readonly #last = new Map<
    string,
    { readonly item: QueueItem<Coordinator>; readonly token: number; isOver: () => boolean }
  >()

  onStart(data: Buffer, item: QueueItem<Coordinator>, isOver: () => boolean): void {
    const [id, name, { token }] = [item.id!, item.key ?? item.id!, item]
    const last = this.#last.get(name)
    if (String(data) !== valueOf(id)) this.faults.push(`${id} has another value`)
    if (last && !last.isOver() && last.item.held)
      this.faults.push(`${id} runs beside ${last.item.id}`)
    if (last && token <= last.token) this.faults.push(`the token of ${id} has not grown`)
    if (last && Number(last.item.id) > Number(id))
      this.faults.push(`${id} runs after ${last.item.id}`)
    this.#last.set(name, { item, token, isOver })
  }
}

function valueOf(id: string): string {
  return `${id} é `.repeat(Number(id) % 40 === 0 ? 20_000 : 3)
}

function work(world: Ensemble, session: Coordinator, record: Record, random: Random) {
  const [stopping, state] = [new AbortController(), { isDead: false }]
  const job = async (data: Buffer, item: QueueItem<Coordinator>): Promise<unknown> => {
    record.onStart(data, item, () => state.isDead)
    item.progress(0.5)
    await world.advance(random.integer(300))
    if (random.chance(0.15)) throw new Error('no luck')
    if (random.chance(0.1)) return item.requeue({ delay: random.integer(2) * 200 })
    record.succeeded.add(item.id!)
    return item.id
  }
  const keepCompleted = { count: 1000 }
  const options = { concurrency: 4, attempts: 3, retryDelay: 50, deaths: Infinity, keepCompleted }
  new Queue(session, PATH)
    .withResults()
    .consume(job, { ...options, signal: stopping.signal, onError: ignore })
    .catch(
      (error: unknown) =>
        state.isDead || stopping.signal.aborted || record.faults.push(String(error)),
    )
  return { state, stop: () => stopping.abort() }
}

async function produce(world: Ensemble, session: Coordinator, record: Record, random: Random) {
  for (let number = 1; number <= JOBS; number++) {
    const [id, key] = [String(number), random.chance(0.5) ? `key ${random.integer(4)}` : undefined]
    const job = { key, isStored: false }
    record.jobs.set(id, job)
    const options = { id, key, priority: random.integer(3), delay: random.chance(0.2) ? 700 : 0 }
    await new Queue(session, PATH)
      .put(valueOf(id), options)
      .then(() => (job.isStored = true), ignore)
    if (random.chance(0.3)) await world.advance(random.integer(900))
  }
}

async function runSeed(seed: number): Promise<string[]> {
  await using world = await ensemble({ seed, sessionTimeout: 4000 })
  const [random, record] = [new Random(seed), new Record()]
  const gateways = new Gateways(world)
  const client = await connectFrom(new ClientMachine(gateways, 'one'), gateways.connectString, {
    resume: true,
  })
  const join = (id: number): Promise<Session> => world.join(id, { resume: true })
  const sessions = [await join(1), await join(2), await join(3)]
  const workers = [...sessions, client].map((session) => work(world, session, record, random))
  const producing = produce(world, seed % 2 === 0 ? client : sessions[2]!, record, random)
  for (let round = 0; round < 4; round++) {
    await world.advance(random.integer(3000))
    const [at, fault] = [random.integer(2), random.integer(5)]
    if (fault === 0) await world.expire(sessions[at]!)
    if (fault === 1) await world.blockMainThread(at + 1, 6000)
    if (fault === 2)
      await world
        .partition([at + 1], [2 - at, 3])
        .then(() => world.advance(6000))
        .then(() => world.heal())
    if (fault < 3) continue
    workers[at]!.state.isDead = true
    if (fault === 3) await world.kill(at + 1)
    else await sessions[at]!.close()
    if (!world.running.includes(at + 1)) await world.restart(at + 1)
    sessions[at] = await join(at + 1)
    workers[at] = work(world, sessions[at], record, random)
  }
  await producing
  const queue = new Queue(sessions[2]!, PATH)
  const outcomes = [...record.jobs].map(async ([id, { isStored }]) => {
    const outcome = await queue
      .result(id, { timeout: 300_000 })
      .catch((error: Error & { code?: string }) => error.code ?? error.name)
    const isRight =
      outcome === id
        ? record.succeeded.has(id)
        : ['JOB_FAILED', isStored || 'NO_RESULT'].includes(outcome as string)
    if (!isRight) record.faults.push(`${id} has ended with ${String(outcome)}`)
  })
  await Promise.all(outcomes)
  for (const { stop } of workers) stop()
  await world.advance(20_000)
  const fresh = await sessions[0]!.replica.openSession({ timeout: 4000 })
  const tables = [...sessions, client, fresh].map((session) =>
    OpenQueue.of(session, PATH).read(contentsOf),
  )
  if (new Set(await Promise.all(tables)).size > 1) record.faults.push('the copies differ')
  for (const state of ['dead', 'completed'] as const) await queue.withResults().clear(state)
  await world
    .until(() => namesIn(fresh, PATH).length === 0, { timeout: 120_000 })
    .catch(() =>
      record.faults.push(
        `znodes are left: ${[PATH, `${PATH}/log`].map((path) => namesIn(fresh, path)).join()}`,
      ),
    )
  return record.faults
}

test('no job is lost, runs beside its key or out of order, and nothing is left behind', async (t) => {
  const count = Number(process.env['VIVARIUM_TEST_SEEDS'] ?? 2)
  t.timeout(60_000 * count)
  for (let seed = 1; seed <= count; seed++) t.deepEqual(await runSeed(seed), [], `seed ${seed}`)
})

test('a client whose copy lags waits for it, and does not spin', async (t) => {
  t.deepEqual(await runSeed(17), [])
})
