/** What a replica keeps for its Views and sends to them, in the states that a run seldom has. */
import test from 'ava'
import { Backlog } from '../../../lib/core/replica/backlog.js'
import { DEFAULT_BOUNDS } from '../../../lib/core/replica/options.js'
import { PendingRequests } from '../../../lib/core/replica/pending-requests.js'
import { Views } from '../../../lib/core/replica/views.js'
import type { Effect } from '../../../lib/core/replica/effect.js'
import type { Input } from '../../../lib/core/replica/input.js'
import type { ViewOutput } from '../../../lib/core/replica/view-message.js'
import type { Request } from '../../../lib/core/protocol/request.js'
import { create } from '../tree/leader.js'
import { Cluster, VIEW, WALL } from './cluster.js'

function opening(number: number, attach?: { session: number; from: number }) {
  const origin = { replica: 1, incarnationKey: 1, view: 1, number }
  return { kind: 'createSession', origin, timeoutMs: 1000, attach } as const
}

function write(session: number, cxid: number, attached?: number): Request {
  return { kind: 'request', session, cxid, settled: 0, attached, body: { kind: 'sync' } }
}

function treeOf(sessions: [id: number, attached: number, lastCxid: number][]): never {
  const entries = sessions.map(([id, attached, lastCxid]) => [id, { attached, lastCxid }] as const)
  return { sessions: new Map(entries), sessionByOrigin: () => undefined } as never
}

test('a new leader gets only the requests that can still take effect', (t) => {
  const pending = new PendingRequests(() => false)
  const kept = [opening(1), opening(2, { session: 10, from: 10 }), write(10, 2), write(20, 1, 25)]
  const dropped = [write(20, 2), write(30, 1), write(40, 1), opening(3, { session: 20, from: 20 })]
  for (const request of [write(10, 1), write(20, 1), ...kept, ...dropped]) pending.add(request)
  pending.add(opening(4, { session: 40, from: 40 }))
  t.is(pending.takeNew().length, 10, 'a late request of a former connection is not passed on')
  pending.reconcile(
    treeOf([
      [10, 10, 1],
      [20, 25, 0],
      [30, 35, 0],
    ]),
  )
  t.deepEqual([pending.size, pending.takeAll()], [4, kept])
  const apply = (zxid: number, body: object) => pending.applied(zxid, { body } as never, treeOf([]))
  apply(25, { kind: 'attachSession', session: 20, origin: opening(9).origin })
  apply(50, { kind: 'register', closed: [{ session: 10 }] })
  t.deepEqual(pending.takeAll(), [opening(1), write(20, 1, 25)])
  apply(51, { kind: 'attachSession', session: 20, origin: opening(9).origin })
  pending.detach(2)
  t.deepEqual(pending.takeAll(), [opening(1)])
  pending.detach(1)
  t.is(pending.size, 0)
})

test('a session that has come and gone within a snapshot of its View is requested again', (t) => {
  const attach = opening(1, { session: 5, from: 5 })
  for (const [request, confirmed, end, ids, isRepeated] of [
    [opening(1), 9, 10, [], true],
    [opening(1), 10, 10, [], false],
    [opening(1), 0, 9, [], false],
    [opening(1), 0, 10, [10], false],
    [attach, 0, 10, [], false],
  ] as const)
    for (const isSnapshotFirst of confirmed === 0 || isRepeated ? [false, true] : [false]) {
      const pending = new PendingRequests(() => false)
      const tail = { end, sessions: ids.map((id) => ({ id })) } as never
      pending.add(request)
      if (isSnapshotFirst) pending.reopen(1, tail)
      pending.applied(10, { body: request } as never, treeOf([]))
      pending.confirm(1, confirmed)
      if (!isSnapshotFirst) pending.reopen(1, tail)
      t.deepEqual(pending.takeAll(), isRepeated ? [request] : [])
    }
})

test('only a reconnecting client and the last requests of a link pass the backlog', (t) => {
  const backlog = new Backlog(64)
  const attach = opening(2, { session: 5, from: 5 })
  const syncs: string[] = []
  t.deepEqual(backlog.admit([write(1, 1), write(1, 2), opening(1)], 7), [write(1, 1)])
  for (const source of [7, 'self'] as const)
    backlog.afterRequests(source, () => syncs.push(`${source}`))
  t.deepEqual(backlog.admit([write(2, 1), attach], 'self'), [attach])
  t.deepEqual(backlog.takeAllOf(7), [write(1, 2), opening(1)])
  t.deepEqual([backlog.endStep(50), backlog.deadline, syncs], [[], 50, []])
  t.deepEqual([backlog.endStep(51), backlog.deadline, syncs], [[write(2, 1)], Infinity, ['self']])
})

test('only waiting Views with a full window are preloaded, and from a leader only once', (t) => {
  const got: number[] = []
  const views = new Views({ bounds: DEFAULT_BOUNDS, areViewsWaiting: true }, (id) => got.push(id))
  for (const id of [1, 2, 3]) views.attach(id, DEFAULT_BOUNDS.viewCreditBytes - Number(id === 2))
  const { preload } = views
  preload?.({ kind: 'snapshotBegin' })
  views.watching(3, { added: [7, 8], removed: [] })
  views.watching(1, { added: [7], removed: [] })
  views.listen(3, ['fsync'])
  views.watched.take()
  views.detach(3)
  preload?.({ kind: 'snapshotNodes', nodes: [] })
  t.deepEqual([got, views.snapshots, views.preload], [[1, 3, 1], 2, undefined])
  t.deepEqual([views.watched.take(), views.listening('fsync')], [{ added: [], removed: [8] }, []])
  t.deepEqual(
    [typeof views.preloadFromLeader(), views.preloadFromLeader()],
    ['function', undefined],
  )
})

function single() {
  const cluster = new Cluster(1)
  cluster.start(1)
  cluster.run(500)
  const node = cluster.node(1)
  const give = (input: Input): Effect[] =>
    node.replica!.step({ mono: cluster.now, wall: WALL + cluster.now }, input).flatMap((effect) => {
      if (effect.kind !== 'persist') return [effect]
      node.disk.write(effect.writes)
      return give({ kind: 'persisted', ticket: effect.ticket })
    })
  return { cluster, node, give, session: cluster.openSession(1, 1) }
}

test('what a View sends while the disk is loaded again takes effect afterwards', (t) => {
  const { cluster, node, give, session } = single()
  give({ kind: 'viewAttached', view: 2 })
  const status = { role: 'looking', established: false, waitingFor: 'its own disk: EIO' }
  t.like(give({ kind: 'diskFailed', reason: 'EIO' }), [{ status }, { view: 1 }, { view: 2 }])
  t.deepEqual([node.replica?.deadline, node.replica?.status], [Infinity, undefined])
  const linkUp = { kind: 'linkUp', link: 9 } as Input
  t.deepEqual(give(linkUp), [{ kind: 'closeLink', link: 9, reason: 'loading' }])
  give({ kind: 'viewDetached', view: 2 })
  const outputs: ViewOutput[] = [
    { kind: 'sync', round: 4 },
    { kind: 'diverged', zxid: session },
    { kind: 'trace', on: ['election'] },
  ]
  for (const output of outputs) cluster.output(1, output)
  cluster.write(1, session, 1, create('/a'))
  const effects = give({ kind: 'start', recovered: node.disk.reload(node.incarnationKey) })
  const kinds = effects.map((effect) => effect.kind === 'view' && effect.input.kind)
  for (const kind of ['synced', 'snapshotEnd', 'trace'] as const) t.true(kinds.includes(kind), kind)
  t.truthy(node.replica?.loaded?.tree.get('/a'))
  t.like(node.replica?.status?.counters, { reloads: 1, views: 1, resubmissions: 1 })
})

test('a diverged View and a dead process are counted once, and a closed replica does nothing', (t) => {
  const { cluster, node, give, session } = single()
  cluster.output(1, { kind: 'diverged', zxid: session })
  t.like(node.replica?.status?.counters, { viewDivergences: 1, viewSnapshots: 2, requests: 1 })
  const { incarnationKey } = node
  for (const [replica, knownDeaths] of [
    [2, 0],
    [1, 1],
    [1, 1],
  ] as const) {
    give({ kind: 'processGone', replica, incarnationKey })
    t.like(node.replica?.status?.counters, { knownDeaths, expiries: 0 })
  }
  give({ kind: 'close' })
  t.deepEqual(
    [give({ kind: 'viewAttached', view: VIEW + 1 }), node.replica?.deadline],
    [[], Infinity],
  )
})

test('a session that is opened after the death of its process ends, unless it is remote', (t) => {
  const { cluster, node, give, session } = single()
  give({ kind: 'processGone', replica: 1, incarnationKey: 1 })
  cluster.ask(1, opening(2), { ...opening(3), password: new Uint8Array(16) })
  t.deepEqual([...node.replica!.loaded!.tree.sessions.keys()], [session, session + 2])
})
