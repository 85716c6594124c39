/** Cases that random requests do not reach: a change of voters, and the ends of two limits. */
import test from 'ava'
import { prepareReconfigure } from '../../../lib/core/tree/leader/prepare.js'
import { isSetBySession, parseLimits, setsQuota } from '../../../lib/core/tree/quotas.js'
import { Tree } from '../../../lib/core/tree/tree.js'
import { Leader, bytes, check, create, multi, remove } from './leader.js'

test('a change of the voters during a snapshot is replayed over its rows', (t) => {
  const leader = new Leader()
  const request = leader.request(leader.openSession(), multi())
  leader.commit()
  const start = leader.tree.lastZxid
  const tree = new Tree()
  tree.load(leader.tree.walk(start).next(Infinity))
  const body = { kind: 'reconfigure', voterIds: [1], removed: 2, data: bytes('list') } as const
  const zxid = leader.nextZxid
  const entry = { zxid, txn: prepareReconfigure(leader.overlay, request, body, zxid, 5) }
  leader.tree.apply(entry, 'strict')
  tree.loadTail(leader.tree.tail(start))
  tree.apply(entry, 'fuzzy')
  t.is(Buffer.from(tree.get('/zookeeper/config')!.data!).toString(), 'list')
  t.is(tree.digest, leader.tree.digest)
})

test("the paths of a session's ephemerals may have 4 MiB together", (t) => {
  const leader = new Leader()
  const session = leader.openSession()
  const ephemeral = (name: number) => create(`/${name}`.padEnd(4096, 'x'), { ephemeral: true })
  const isTaken = (...operations: Parameters<typeof multi>): boolean => {
    leader.submit(session, multi(...operations))
    return leader.commit()[0]!.changes.length > 0
  }
  for (let name = 1; name < 1024; name++) leader.submit(session, ephemeral(name))
  leader.commit()
  t.false(isTaken(ephemeral(0), check('/missing')))
  t.true(isTaken(ephemeral(0)))
  t.false(isTaken(create('/a', { ephemeral: true })))
  t.true(isTaken(remove(ephemeral(1).path), ephemeral(1024)))
})

test('only the limits below a path of the quota tree set a quota', (t) => {
  const paths = ['/a/zookeeper_limits', '/zookeeper_limits', '/a/zookeeper_stats']
  t.deepEqual(
    paths.map((path) => setsQuota(`/zookeeper/quota${path}`)),
    [true, false, false],
  )
})

test('a quota is set by a session if its stats exist without data', (t) => {
  const path = '/zookeeper/quota/a/zookeeper_stats'
  const isSet = (znode?: object): boolean =>
    isSetBySession({ get: (each: string) => (each === path ? znode : undefined) } as never, '/a')
  t.deepEqual([isSet({}), isSet({ data: bytes('') }), isSet()], [true, false, false])
})

test('the text of a quota has at most 1024 bytes, and any negative limit means none', (t) => {
  const texts = [
    'count=7'.padEnd(1024, '='),
    'count=7'.padEnd(1025, '='),
    'count=-7',
    'a=1,;count=7',
  ]
  t.deepEqual(
    texts.map((text) => parseLimits(bytes(text))?.count),
    [7, undefined, -1, 7],
  )
})
