// Recipes read the znodes that release 9143eb1 has written.
import test from 'ava'
import { Queue, schedule } from '../../../lib/recipes/index.js'
import { scene } from './support.js'

test('a queue of the last release keeps its order, its attempts and its dead letters', async (t) => {
  const { world, sessions } = await scene(t)
  const [zk] = sessions
  const failed = await zk.createPath('/jobs/items/item-0100-', 'failed', { sequential: true })
  await zk.setData(failed, 'failed')
  await zk.create('/jobs/items/item-0001-', 'urgent', { sequential: true })
  const dead = await zk.createPath('/jobs/dead/item-0100-0000000007-4294967300', 'dead')
  await zk.create(`${dead}/failure`, '{"error":"no such address","attempts":3}')
  const queue = new Queue(zk, '/jobs')
  const [letter] = await queue.deadLetters()
  t.like(letter, { error: 'no such address', attempts: 3 })
  await letter?.retry()
  const seen: string[] = []
  void queue.consume((data, { attempt }) => void seen.push(`${String(data)} ${attempt}`), {
    attempts: 3,
    retryDelay: 0,
  })
  await world.until(() => seen.length === 3)
  t.deepEqual(seen, ['urgent 1', 'failed 2', 'dead 1'])
})

test('a schedule of the last release makes up for the run that it has missed', async (t) => {
  const { world, sessions } = await scene(t)
  const [zk] = sessions
  const hourMs = 3_600_000
  const due = Math.floor(zk.clock.wall() / hourMs) * hourMs
  const before = new Date(due - hourMs).toISOString()
  const record = { expression: '0 * * * *', timeZone: 'UTC', settled: [[before, before]] }
  await zk.createPath('/schedules/report', JSON.stringify(record))
  const times: number[] = []
  void schedule(zk, 'report', '0 * * * *', (_, { time }) => times.push(time.getTime()))
  await world.advance(1000)
  t.deepEqual(times, [due])
})
