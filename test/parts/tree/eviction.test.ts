/** Which kept results of jobs a leader evicts, and how much space it counts on. */
import test from 'ava'
import { PERMS } from '../../../lib/core/protocol/acl.js'
import { evictionFor, greatestGrowthBy } from '../../../lib/core/tree/leader/eviction.js'
import { Leader, bytes, check, create, remove, setData } from './leader.js'

const data = bytes('{"evict":true,"createdAt":5,'.padEnd(381))
const pathOf = (number: number): string => `/${'ab'[number % 2]}/completed/5.${1000 + number}`
/** The 600 bytes of a znode, its path and its data. */
const RESULT_BYTES = 1000

/** Two queues that have completed that many jobs in turn, all at the time 10,000. */
function scene(count: number) {
  const leader = new Leader()
  const session = leader.openSession()
  for (const path of ['/a', '/b', '/a/completed', '/b/completed'])
    leader.submit(session, create(path))
  const complete = (number: number, wall = 10_000): void => {
    leader.wall = wall
    leader.submit(session, create(pathOf(number), { data }))
    leader.commit()
  }
  for (let number = 0; number < count; number++) complete(number)
  const evicted = (missingBytes: number, wall = 11_000): number[] =>
    evictionFor(leader.overlay, missingBytes, wall).map(({ path }) => Number(path.slice(-3)))
  return { leader, session, complete, evicted }
}

test('results are evicted after a second, the oldest first, and only if that is enough', (t) => {
  const { evicted } = scene(4)
  t.deepEqual(
    [1000, 1001, 4000, 4001].map((missing) => evicted(missing)),
    [[0], [0, 1], [0, 1, 2, 3], []],
  )
  t.deepEqual(
    [10_999, 9001, 9000].map((wall) => evicted(1, wall)),
    [[], [], [0]],
  )
})

test('one eviction takes at least a 128th of the results, and at most 256', (t) => {
  const { evicted } = scene(257)
  t.deepEqual([evicted(1), evicted(257 * RESULT_BYTES).length], [[0, 1], 256])
})

test('an eviction passes over results that proposed txns have deleted, changed or extended', (t) => {
  const { leader, session, evicted } = scene(5)
  for (const body of [remove(pathOf(0)), setData(pathOf(1), ''), create(`${pathOf(2)}/child`)])
    leader.submit(session, body)
  t.deepEqual([evicted(2000), evicted(3001)], [[3, 4], []])
  leader.commit()
  t.is(leader.tree.results.evictableBytes(12_000), 3 * RESULT_BYTES)
})

test('results count as free space when their second and the next one are over', (t) => {
  const { leader, session, complete } = scene(1)
  const free = (...walls: number[]) =>
    walls.map((wall) => leader.tree.results.evictableBytes(wall) / RESULT_BYTES)
  complete(1, 11_000)
  complete(2, 11_999)
  t.deepEqual(free(11_999, 12_000, 13_000, 9000), [0, 1, 3, 3])
  complete(3, 13_000)
  t.deepEqual(free(13_000), [3])
  const acl = [{ perms: PERMS.ALL - PERMS.DELETE, scheme: 'world', id: 'anyone' }]
  leader.submit(session, remove(pathOf(0)))
  leader.submit(session, { kind: 'setAcl', path: '/b/completed', acl, version: -1 })
  leader.commit()
  t.deepEqual(free(13_000, 15_000), [0, 1])
  leader.submit(session, remove(pathOf(2)))
  leader.commit()
  t.deepEqual([...leader.tree.results.folders.keys()], ['/b/completed'])
})

test('the space for a multi with parts is what its operations add, without what they free', (t) => {
  const { overlay } = scene(1).leader
  const growing = [
    create('/c', { data }),
    create('/d'),
    setData(pathOf(0), 'x'.repeat(391)),
    setData('/e', 'xy'),
  ]
  const others = [remove('/a'), check('/a'), setData(pathOf(0), '')]
  t.deepEqual(greatestGrowthBy(overlay, [...growing, ...others]), {
    bytes: 2 * 602 + 393,
    dataBytes: 393,
  })
})

test('a znode is a result only with the folder, the name and the data that a queue gives it', (t) => {
  const { leader, session } = scene(0)
  const paths = ['x5.1', '5.1x', '6.1', 'id=a@b,5.1', 'id=ab,5.1'].map(
    (name) => `/a/completed/${name}`,
  )
  for (const path of ['/a/5.1', ...paths]) leader.submit(session, create(path, { data }))
  leader.submit(session, create('/a/completed/5.2', { data, ephemeral: true }))
  leader.submit(session, create('/a/completed/5.3'))
  leader.commit()
  t.deepEqual(
    [...leader.tree.results.folders.values()].flatMap((folder) => [...folder.paths]),
    paths.slice(-1),
  )
})
