/**
 * Ten times the keys, members or sessions cost ten times the reads, and recipes that read less stay
 * exact.
 */
import test from 'ava'
import { op, PERMS } from '../../../lib/index.js'
import type { Session } from '../../../lib/index.js'
import { Cache, ConfigSet, DoubleBarrier, GroupMembership } from '../../../lib/recipes/index.js'
import { countReads, scene } from './support.js'

const COUNT = 100
const NAMES = Array.from({ length: COUNT }, (_, index) => `key${index}`)

async function fill(session: Session, path: string): Promise<void> {
  await session.multi([op.create(path), ...NAMES.map((name) => op.create(`${path}/${name}`, '0'))])
}

test('a cache reads only what has changed, also if each listener asks for its size', async (t) => {
  const [one] = (await scene(t)).sessions
  await fill(one, '/app')
  const cache = new Cache(one, '/app')
  const sizes: number[] = []
  cache.on('change', () => sizes.push(cache.size))
  const reads = countReads(one)
  await Promise.all(NAMES.map((name) => one.delete(`/app/${name}`)))
  t.true(reads.stop() <= 6 * COUNT)
  t.deepEqual(
    sizes,
    NAMES.map((_, index) => COUNT - index),
  )
})

test('a watch that runs before a cache and a config set sees the whole txn in both', async (t) => {
  const [one] = (await scene(t)).sessions
  await one.create('/space')
  const space = one.namespace('/space')
  await space.create('/first')
  await fill(space, '/app')
  const [cache, set] = [new Cache(space, '/app'), new ConfigSet(space, '/app')]
  let seen: unknown
  space.existsSync('/first', { watch: () => (seen = [cache.size, set.values?.['key1']]) })
  await space.multi([op.delete('/first'), op.delete('/app/key0'), op.setData('/app/key1', '1')])
  t.deepEqual(seen, [COUNT, 1])
})

test('the iteration of a cache shows changes that no watch reports', async (t) => {
  const [one, two] = (await scene(t)).sessions
  await fill(one, '/app')
  await two.addAuth('digest', 'user:password')
  const secret = [{ scheme: 'auth', id: '', perms: PERMS.ALL }]
  const cache = new Cache(one, '/app')
  await two.create('/app/hidden', '', { acl: secret })
  await one.sync()
  t.is(new Map(cache).get('/app')?.stat.numChildren, COUNT + 1)
  await two.setACL('/app/key0', secret)
  await one.sync()
  t.is(cache.size, COUNT)
  await one.addAuth('digest', 'user:password')
  t.is(cache.size, COUNT + 2)
})

test('a config set reads only the values that have changed', async (t) => {
  const [one, two] = (await scene(t)).sessions
  await fill(two, '/settings')
  const [reader, writer] = [new ConfigSet(two, '/settings'), new ConfigSet(one, '/settings')]
  const changed: string[] = []
  reader.on('change', (_, names) => changed.push(...names))
  const reads = countReads(two)
  for (const name of NAMES) await writer.change({ [name]: 1 })
  await two.sync()
  t.true(NAMES.every((name) => reader.values?.[name] === 1))
  t.true(reads.stop() <= 6 * COUNT)
  t.deepEqual(changed, NAMES)
})

test('the members of a group are listed without reading their znodes', async (t) => {
  const [one] = (await scene(t)).sessions
  const group = new GroupMembership(one, '/group')
  await Promise.all(NAMES.map((name) => group.join(name, { name })))
  const reads = countReads(one)
  t.deepEqual([...group.members.keys()], NAMES)
  t.is(reads.stop(), 0)
})

test('each member of a double barrier reads a limited number of znodes', async (t) => {
  const [one] = (await scene(t)).sessions
  const members = NAMES.map(() => new DoubleBarrier(one, '/round', COUNT))
  const reads = countReads(one)
  await Promise.all(members.map((member) => member.enter()))
  await Promise.all(members.map((member) => member.leave()))
  const count = reads.stop()
  t.true(count <= 30 * COUNT, `${count} reads`)
})
