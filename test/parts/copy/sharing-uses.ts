/**
 * Uses of `Store`, `consume`, `Topic` and the adapters by two clients. They run in the simulator
 * and at real servers.
 */
import { RateLimitStore } from '../../../lib/adapters/express-rate-limit.js'
import { SessionStore } from '../../../lib/adapters/express-session.js'
import { createStore } from '../../../lib/adapters/fastify-rate-limit.js'
import { KeyvStore } from '../../../lib/adapters/keyv.js'
import { acl, PERMS } from '../../../lib/client/index.js'
import { RateLimiter, Store, Topic } from '../../../lib/recipes/index.js'
import type { Use } from './recipe-uses.js'

const NOT_READY = { code: 'CONNECTION_LOSS', message: /await ready\(\) first/ }

function byValue(left: number, right: number): number {
  return left - right
}

const store: Use = async (t, { one, two, until, cut }) => {
  const [mine, other] = [new Store(one, '/deep/store'), new Store(two, '/deep/store')]
  t.throws(() => mine.get('n'), NOT_READY)
  t.is(await mine.update('u', (value) => Number(value ?? 0) + 1), 1)
  const seen: unknown[] = []
  mine.on('change', ({ value }) => seen.push(value))
  const adding = Promise.all([mine, other, mine, other].map((each) => each.add('n')))
  cut()
  t.deepEqual((await adding).sort(byValue), [1, 2, 3, 4])
  await until(() => seen.length === 4)
  t.deepEqual(seen, [1, 2, 3, 4])
}

const largeValues: Use = async (t, { one, two }) => {
  const [mine, other] = [new Store(one, '/large'), new Store(two, '/large')]
  // Each quote takes four bytes in a znode.
  const value = '"'.repeat(249_000)
  await Promise.all(['a', 'b', 'a'].map((key) => mine.set(key, value)))
  await mine.set('c', 1)
  const { children } = await one.getChildren('/large')
  t.true(children.some((name) => name.startsWith('store-keys-')))
  t.deepEqual([...(await other.ready()).keys()], ['a', 'b', 'c'])
  t.true(other.get('b') === value)
}

const secrets: Use = async (t, { one, two }) => {
  await one.addAuth('digest', 'ada:secret')
  for (const path of ['/store', '/topic']) await one.create(path, '', { acl: acl.creatorAll })
  await new Store(one, '/store').set('key', 1)
  const messages = new Topic(one, '/topic').subscribe()
  await new Topic(one, '/topic').publish(1)
  for (const folder of ['/store', '/topic/topic-messages']) {
    const { children } = await one.getChildren(folder)
    await t.throwsAsync(two.getData(`${folder}/${children.sort()[0]}`), { code: 'NO_AUTH' })
  }
  await t.throwsAsync(new Store(two, '/store').set('key', 2), { code: 'NO_AUTH' })
  await t.throwsAsync(new Topic(two, '/topic').subscribe().next(), { code: 'NO_AUTH' })
  await messages.return()
  const { acl: own } = await one.getACL('/store')
  await one.create('/shown', '', { acl: [...own, ...acl.world(PERMS.READ | PERMS.CREATE)] })
  await t.throwsAsync(new Store(two, '/shown').set('key', 1), { code: 'NO_AUTH', message: /ADMIN/ })
}

const imported: Use = async (t, { one, two }) => {
  const head = `"format":1,"time":${one.clock.wall()},"shiftMs":0,"parts":0,"keys":1`
  await one.createPath('/s/store-keys-20000000', `{${head},"items":[["n",10,"0-a",null]]}`)
  await two.sync()
  const sums = await Promise.all([one, two].map((each) => new Store(each, '/s').add('n')))
  t.deepEqual(sums.sort(byValue), [11, 12])
}

const consume: Use = async (t, { one, two, cut }) => {
  const options = { limit: 3, interval: 600_000 }
  const [mine, other] = [new RateLimiter(one, '/r', options), new RateLimiter(two, '/r', options)]
  t.throws(() => mine.peek('key'), NOT_READY)
  t.like(await mine.consume('key', 0), { allowed: true, remaining: 3 })
  const consuming = Promise.all([mine, other, mine, other].map((each) => each.consume('key')))
  cut()
  t.is((await consuming).filter(({ allowed }) => allowed).length, 3)
  t.like((await other.ready()).peek('key'), { allowed: false, remaining: 0 })
}

const topic: Use = async (t, { one, two, cut }) => {
  const [mine, other] = [new Topic(one, '/deep/topic'), new Topic(two, '/deep/topic')]
  await other.publish('unheard')
  const messages = mine.subscribe()
  void mine.publish('own')
  t.is((await messages.next()).value, 'own')
  await two.patient.sync()
  const numbers = Array.from({ length: 40 }, (_, index) => index)
  // Each signal makes a write of its own.
  const sending = numbers.map((n) => other.publish(n, { signal: new AbortController().signal }))
  cut()
  await Promise.all(sending)
  const got: unknown[] = []
  for await (const message of messages) if (got.push(message) === numbers.length) break
  t.deepEqual(got, numbers)
}

const adapters: Use = async (t, { one, two }) => {
  const [mine, other] = [
    new KeyvStore(one, '/keyv'),
    new KeyvStore(two, '/keyv', { consistency: 'local' }),
  ]
  await mine.set('key', 'value')
  t.is(await other.get('key'), 'value')
  await other.delete('key')
  t.false(await mine.has('key'))
  const [saver, loader] = [new SessionStore(one, '/logins'), new SessionStore(two, '/logins')]
  await saver.set('id', { name: 'ada' } as object)
  t.like(await loader.get('id'), { name: 'ada' })
  const limits = [one, two].map((each) => new RateLimitStore(each, '/hits'))
  for (const each of limits) each.init({ windowMs: 600_000 })
  const hits = await Promise.all(limits.map((each) => each.increment('key')))
  t.deepEqual(hits.map(({ totalHits }) => totalHits).sort(byValue), [1, 2])
  for (const [index, each] of [one, two].entries()) {
    const route = new (createStore(each, '/routes'))({})
    const count = await new Promise((done) => route.incr('key', (_, got) => done(got), 600_000, 9))
    t.like(count, { current: index + 1 })
  }
}

export const SHARING_USES: Readonly<Record<string, Use>> = {
  'a Store applies each write once, and throws before ready()': store,
  'a Store writes and compacts its largest values': largeValues,
  'a Store and a Topic give their znodes the ACL of their path': secrets,
  'a Store takes writes after an import': imported,
  'consume keeps the limit of a key': consume,
  'a subscriber misses nothing in a burst and during a move': topic,
  'adapters need no ready()': adapters,
}
