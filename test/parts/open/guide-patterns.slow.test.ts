// Runs the code that the guide offers in place of missing features, as the pages show it.
import { compileFunction } from 'node:vm'
import test from 'ava'
import type { Shared } from '../../../lib/index.js'
import { readPage } from '../../repository/pages.js'
import { services } from './support.js'

/** Runs the first code block of a section with these variables, and returns the expression. */
function run<T>(page: string, heading: string, variables: object, expression = ''): Promise<T> {
  const section = readPage(`docs/guide/${page}.md`).split(`## ${heading}\n`)[1]!
  const code = /```js\n([^]*?)```/.exec(section)![1]!
  const body = `return (async () => { ${code}; return ${expression} })()`
  return compileFunction(body, Object.keys(variables))(...Object.values(variables)) as Promise<T>
}

/** The guide's code gets this in place of `shared`, so that a test can count calls. */
function withMethods(shared: Shared, methods: object): object {
  return { queue: shared.queue.bind(shared), store: shared.store.bind(shared), ...methods }
}

test('a rate limit per customer does not requeue the backlog, or hold up others', async (t) => {
  const { world, one } = await services(t, 'replicas')
  const events = Array.from({ length: 51 }, (_, at) => ({ customer: at < 50 ? 'ada' : 'bob' }))
  const delivered: string[] = []
  const deliver = ({ customer }: { customer: string }) => delivered.push(customer)
  let runs = 0
  const limit = (...args: Parameters<Shared['limit']>) => ({
    consume(key: string) {
      runs += 1
      return one.limit(...args).consume(key)
    },
  })
  const shared = withMethods(one, { limit })
  await run('queues', 'Rate limit per customer or group', { shared, events, deliver })
  await world.until(() => delivered.length === events.length)
  t.true(runs < 2 * events.length, `${runs} runs`)
  t.true(delivered.indexOf('bob') <= 20)
})

test('a parent job gets all results although its first process is killed', async (t) => {
  const { world, one, two } = await services(t, 'replicas')
  const books: string[][] = []
  const bind = (pages: string[]) => books.push(pages)
  const saved = new Map<string, string>()
  const db = {
    savePage: (id: string, page: string) => void saved.set(id, page),
    loadPages: (ids: string[]) => ids.map((id) => saved.get(id)),
  }
  const start = (shared: Shared, texts: string[], render: (text: string) => unknown) =>
    run('queues', 'Flows and job dependencies', { shared, texts, render, bind, db })
  await start(one, ['a', 'b'], (text) => (text === 'a' ? 'A' : new Promise(() => undefined)))
  await world.advance(1000)
  await world.kill(2)
  await start(two, ['c'], (text) => text.toUpperCase())
  await world.until(() => books.length === 2)
  t.deepEqual(books.map((pages) => pages.join()).toSorted(), ['A,B', 'C'])
})

test('a cache stampede computes once', async (t) => {
  const { one, two } = await services(t, 'replicas')
  let computed = 0
  const compute = () => (computed += 1)
  const calls = "Promise.all(Array(50).fill('key').map(cached))"
  const stampede = (shared: Shared) =>
    run<number[]>('state', 'Preventing a cache stampede', { shared, compute }, calls)
  const values = await Promise.all([stampede(one), stampede(two)])
  t.deepEqual([new Set(values.flat()), computed], [new Set([1]), 1])
})
