import test from 'ava'
import {
  CONTAINER,
  IMPLICIT_PARENT,
  KEPT,
  TTL_MS_MAX,
} from '../../../lib/core/protocol/retention.js'
import { ExpiredZnodes } from '../../../lib/core/tree/leader/expired.js'
import { Leader, create, multi, remove, setData } from './leader.js'

function started(): { leader: Leader; session: number } {
  const leader = new Leader()
  return { leader, session: leader.openSession() }
}

function at({ wall }: Leader, mono = 0): { mono: number; wall: number } {
  return { mono, wall }
}

/** Makes a check, and takes all paths that are due. */
function checked(expired: ExpiredZnodes, leader: Leader, mono = 0, looksMax = Infinity): string[] {
  expired.check(at(leader, mono), looksMax)
  const paths: string[] = []
  for (let path = expired.take(); path !== undefined; path = expired.take()) paths.push(path)
  return paths
}

/** All znodes that have expired by the leader's clock. */
function due(leader: Leader): string[] {
  return checked(new ExpiredZnodes(leader.tree, 0, 0), leader)
}

test('a time to live is from 1 ms to below 2^40 ms, and an ephemeral cannot have a retention', (t) => {
  const { leader, session } = started()
  for (const retention of [1, 1000, TTL_MS_MAX, CONTAINER, 0]) {
    const path = `/${retention}`
    t.like(leader.submit(session, create(path, { retention })), { kind: 'create', path })
  }
  for (const retention of [-2, 0.5, TTL_MS_MAX + 1, Number.NaN, Infinity]) {
    t.like(leader.submit(session, create('/x', { retention })), { code: 'BAD_ARGUMENTS' })
  }
  for (const retention of [1, CONTAINER]) {
    const body = create('/x', { retention, ephemeral: true })
    t.like(leader.submit(session, body), { code: 'BAD_ARGUMENTS' })
    t.like(leader.submit(session, multi(body)), { code: 'BAD_ARGUMENTS', index: 0 })
  }
  leader.commit()
  leader.tree.check()
})

test('containers and znodes with a time to live have no owner, and can have children', (t) => {
  const { leader, session } = started()
  leader.submit(session, create('/box', { retention: CONTAINER }))
  leader.submit(session, create('/box/e', { ephemeral: true }))
  leader.submit(session, create('/t', { retention: 5 }))
  leader.submit(session, create('/t/c'))
  leader.commit()
  t.is(leader.tree.get('/box')!.stat.ephemeralOwner, 0)
  t.is(leader.tree.get('/t')!.stat.numChildren, 1)
})

test('a container expires when its last child is deleted, not before it had any', (t) => {
  const { leader, session } = started()
  leader.submit(session, create('/box', { retention: CONTAINER }))
  leader.commit()
  t.deepEqual(due(leader), [])
  leader.submit(session, create('/box/c'))
  leader.commit()
  t.deepEqual(due(leader), [])
  leader.submit(session, remove('/box/c'))
  leader.commit()
  t.deepEqual(due(leader), ['/box'])
  t.like(leader.clean('/box'), { kind: 'delete', path: '/box' })
  leader.commit()
  leader.tree.check()
  t.is(leader.tree.get('/box'), undefined)
  t.is(leader.tree.retained.size, 0)
})

test('a container that never had a child does not expire', (t) => {
  const { leader, session } = started()
  leader.submit(session, create('/box', { retention: CONTAINER }))
  leader.commit()
  leader.wall += 365 * 24 * 60 * 60 * 1000
  t.deepEqual(due(leader), [])
  t.is(leader.clean('/box'), undefined)
})

test('containers are due once in each interval, and times to live at every check', (t) => {
  const { leader, session } = started()
  leader.submit(session, create('/box', { retention: CONTAINER }))
  leader.submit(session, create('/box/c'))
  leader.submit(session, remove('/box/c'))
  leader.submit(session, create('/t', { retention: 1 }))
  leader.commit()
  leader.wall += 10
  const expired = new ExpiredZnodes(leader.tree, 5000, 60_000)
  t.deepEqual(checked(expired, leader, 5000), ['/t'])
  t.deepEqual(checked(expired, leader, 64_999), [])
  t.deepEqual(checked(expired, leader, 65_000), ['/box'])
  expired.recheck('/box')
  t.deepEqual(checked(expired, leader, 66_000), [])
  t.deepEqual(checked(expired, leader, 125_000), ['/box'])
})

test('a time to live begins with the last setData, and does not end while there are children', (t) => {
  const { leader, session } = started()
  leader.submit(session, create('/t', { retention: 1000 }))
  leader.wall += 900
  const set = leader.wall
  leader.submit(session, setData('/t', 'x'))
  leader.submit(session, create('/t/c'))
  leader.commit()
  leader.wall = set + 5000
  t.deepEqual(due(leader), [])
  t.is(leader.clean('/t'), undefined)
  leader.submit(session, remove('/t/c'))
  leader.commit()
  t.deepEqual(due(leader), ['/t'], 'nothing is added for the child that is gone')

  leader.wall = set + 1000
  t.deepEqual(due(leader), [])
  t.is(leader.clean('/t'), undefined)
  leader.wall = set + 1001
  t.deepEqual(due(leader), ['/t'])
  t.like(leader.clean('/t'), { kind: 'delete', path: '/t' })
})

test('a proposed child prevents the deletion of its expired parent', (t) => {
  const { leader, session } = started()
  leader.submit(session, create('/box', { retention: CONTAINER }))
  leader.submit(session, create('/box/c'))
  leader.submit(session, remove('/box/c'))
  leader.commit()
  leader.submit(session, create('/box/d'))
  t.deepEqual(due(leader), ['/box'], 'the tree does not know of it')
  t.is(leader.clean('/box'), undefined)
  leader.submit(session, remove('/box/d'))
  t.like(leader.clean('/box'), { kind: 'delete' })
  t.is(leader.clean('/box'), undefined, 'once')
  leader.submit(session, create('/box'))
  t.is(leader.clean('/box'), undefined, 'what came in its place stays')
})

test('the deletion of an expired znode has no outcome, and fires watches', (t) => {
  const { leader, session } = started()
  leader.submit(session, create('/t', { retention: 1 }))
  leader.wall += 10
  leader.commit()
  leader.clean('/t')
  t.is(leader.log.at(-1)!.txn.origin, undefined)
  const [applied] = leader.commit()
  t.deepEqual(applied!.changes, [{ kind: 'deleted', path: '/t', parent: '/' }])
})

test('a new leader reads at most the given number of znodes in one check, and reaches all', (t) => {
  const { leader, session } = started()
  for (let index = 0; index < 10; index++) {
    leader.submit(session, create(`/${index}`, { retention: index < 5 ? 1_000_000 : 1 }))
  }
  leader.commit()
  leader.wall += 100
  const expired = new ExpiredZnodes(leader.tree, 0, 0)
  t.deepEqual(checked(expired, leader, 0, 4), [])
  t.deepEqual(checked(expired, leader, 0, 4), ['/5', '/6', '/7'])
  leader.submit(session, remove('/9'))
  leader.commit()
  t.deepEqual(checked(expired, leader, 0, 4), ['/8'], 'what is gone is not found')
})

test('a check reads no znode that is in use, and nothing is kept of a deleted one', (t) => {
  const { leader, session } = started()
  const expired = new ExpiredZnodes(leader.tree, 0, 0)
  const write = (body: Parameters<Leader['submit']>[1]): void => {
    leader.submit(session, body)
    for (const { changes } of leader.commit()) expired.applied(changes, KEPT)
  }
  write(multi(create('/box', { retention: CONTAINER }), create('/box/t', { retention: 1000 })))
  leader.wall += 900
  write(setData('/box/t', 'x'))
  leader.wall += 900
  const get = leader.tree.get.bind(leader.tree)
  leader.tree.get = () => t.fail('a znode was read')
  t.deepEqual(checked(expired, leader), [])
  leader.tree.get = get
  write(multi(remove('/box/t'), remove('/box')))
  t.deepEqual(checked(expired, leader), [])
  t.is(expired.size, 0)
})

test('the tree’s list of containers and TTL znodes is right after every kind of change', (t) => {
  const { leader, session } = started()
  leader.submit(session, create('/a', { retention: 1 }))
  leader.submit(session, multi(create('/b', { retention: CONTAINER }), remove('/a')))
  leader.submit(session, multi(create('/c', { retention: 1 }), remove('/nothing')))
  leader.submit(session, create('/d'))
  leader.commit()
  t.deepEqual([...leader.tree.retained], ['/b'])
  leader.tree.check()
})

test('an implicit parent waits a minute for its first child, if there is space', (t) => {
  for (const [ageMs, isFull, isDue] of [
    [59_999, false, false],
    [60_000, false, true],
    [-60_000, false, true],
    [59_999, true, true],
  ] as const) {
    const { leader, session } = started()
    leader.submit(session, create('/a', { retention: IMPLICIT_PARENT }))
    leader.commit()
    const expired = new ExpiredZnodes(leader.tree, 0, 0)
    expired.check({ mono: 0, wall: leader.tree.get('/a')!.ctime + ageMs }, Infinity)
    t.is(expired.take(isFull), isDue ? '/a' : undefined)
  }
})
