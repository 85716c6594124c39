// A call that times out leaves no watch behind, at whatever step it was.
import test from 'ava'
import type { Session, Shared } from '../../../lib/index.js'
import { watchesOf } from '../recipes/support.js'
import { services } from './support.js'

const ROUNDS = 12
/** Longer than any recipe keeps an unused watch. */
const REST_MS = 120_000

/** Calls with new names, and calls that compete for one name. Each stops what it has started. */
function callsOf(shared: Shared, id: string): Promise<unknown>[] {
  const during = (run: { stop(): Promise<unknown> }, call: Promise<unknown>): Promise<unknown> =>
    call.finally(() => void run.stop())
  const [mails, logins] = [shared.queue('mails'), shared.store('logins', { ttl: 5000 })]
  const [topic, queue] = [shared.topic(`user ${id}`), shared.queue(`import ${id}`)]
  return [
    shared.limit('api', { limit: 100, interval: 20_000 }).consume(id),
    logins.set(id, 1).then(() => logins.get(id)),
    shared.lock(`order ${id}`, () => mails.put(1, { id, key: id })),
    shared.lock('stock', () => shared.store('totals').add('sold')),
    during(
      topic.subscribe(() => {}),
      topic.publish('hello'),
    ),
    during(
      logins.onChange(() => {}),
      shared.topic('news').publish(1),
    ),
    mails.put(1, { id: `later ${id}`, delay: 3000 }).then(() => mails.cancel(`later ${id}`)),
    during(
      queue.work(() => {}),
      queue.put(1),
    ),
    shared.store(`progress ${id}`, { ttl: 1000 }).set('rows', 1),
    shared.settings('flags', { initial: 0 }).then((flags) => flags.update((n) => n + 1)),
  ]
}

test('calls that time out leave no watches', async (t) => {
  const { world, one } = await services(t, 'replicas', { timeout: 1000 })
  const errors = new Set<string>()
  const start = (id: string): void => {
    for (const call of callsOf(one, id)) call.catch(({ name }: Error) => errors.add(name))
  }
  const watchesAtRest = async (): Promise<number> => {
    await world.advance(REST_MS)
    return watchesOf(one.zk as Session)
  }
  one.queue('mails').work(() => {})
  start('first')
  const before = await watchesAtRest()
  for (let round = 0; round < ROUNDS; round += 1) {
    // Each outage begins at a later step of the calls.
    start(`${round} a`)
    start(`${round} b`)
    await world.advance(round)
    await world.partition([1], [2], [3])
    await world.advance(1500)
    await world.heal()
    await world.advance(2000)
  }
  t.true(errors.has('TimeoutError'))
  t.is(await watchesAtRest(), before)
})
