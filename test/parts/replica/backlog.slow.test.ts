/** A leader takes a burst of requests in limited steps. */
import test from 'ava'
import type { Request } from '../../../lib/core/protocol/request.js'
import { Backlog } from '../../../lib/core/replica/backlog.js'
import { Cluster, VIEW, WALL } from './cluster.js'
import { Story } from './story.js'

const LENGTH = 3000

function burstAt(role: 'leader' | 'follower') {
  const cluster = new Cluster(3)
  cluster.start(1, 2, 3)
  cluster.run(3000)
  const leader = cluster.leader!
  const { id } = role === 'leader' ? leader : cluster.nodes.find((node) => node !== leader)!
  const session = cluster.openSession(id, 1)
  const { history, tree } = leader.replica!.loaded!
  const before = history.lastZxid
  const flags = { data: new Uint8Array(200), ephemeral: false, sequential: false }
  const requests = Array.from({ length: LENGTH }, (_, at): Request => {
    const body = { kind: 'create', path: `/${at + 1}`, ...flags } as const
    return { kind: 'request', session, cxid: at + 1, settled: 0, body }
  })
  return { cluster, leader, id, tree, requests, proposed: () => history.lastZxid - before }
}

for (const role of ['leader', 'follower'] as const) {
  test(`a burst at the ${role} is answered in small parts`, (t) => {
    const { cluster, id, tree, requests } = burstAt(role)
    cluster.ask(id, ...requests)
    const sizes = cluster.leader!.effects.map((effect) =>
      effect.kind === 'send' && effect.message.kind === 'proposal'
        ? effect.message.entries.length
        : 0,
    )
    t.true(Math.max(...sizes) < LENGTH / 10)
    t.is(cluster.node(id).txns.at(-1)?.zxid, tree.get(`/${LENGTH}`)!.czxid)
  })
}

test('the rest of a burst waits for no ack, no disk and no time', (t) => {
  const { cluster, leader, requests, proposed } = burstAt('leader')
  const output = { kind: 'requests', requests } as const
  const [replica, now] = [leader.replica!, { mono: cluster.now, wall: WALL + cluster.now }]
  replica.step(now, { kind: 'view', view: VIEW, output })
  while (replica.deadline <= now.mono) replica.step(now, { kind: 'timeout' })
  t.is(proposed(), LENGTH)
})

test('the waiting requests of a process are applied before its exit closes its session', async (t) => {
  const story = await Story.begin(3, { sameMachine: true, bounds: { stepRequestBytes: 1 } })
  const [leader, id] = [story.theLeader, story.followers[0]!]
  const session = await story.open(id)
  for (let at = 1; at <= LENGTH; at++) void session.create(`/${at}`)
  await story.until(() => story.process(leader).replica.loaded!.hasBacklog, 'backlog')
  story.kill(id, 0)
  await story.run(1000)
  t.false(story.tree(leader).hasSession(session.id))
  t.truthy(story.tree(leader).get(`/${LENGTH}`))
})

for (const id of [1, 2]) {
  test(`a sync at replica ${id} waits for the burst that another session has sent before`, async (t) => {
    const story = await Story.begin(1, { observers: 1, bounds: { stepRequestBytes: 1 } })
    const [writer, reader] = [await story.open(id), await story.open(id)]
    for (let at = 1; at <= LENGTH; at++) void writer.create(`/${at}`)
    await story.until(() => story.process(1).replica.loaded!.hasBacklog, 'backlog')
    const [, stat] = await story.settled(Promise.all([reader.sync(), reader.exists(`/${LENGTH}`)]))
    t.truthy(stat)
  })
}

test('a client that reconnects does not wait behind a burst', (t) => {
  const backlog = new Backlog(1)
  const [first, ...rest] = burstAt('leader').requests
  const attach = { kind: 'createSession', attach: { session: 1, from: 1 } } as Request
  t.deepEqual(backlog.admit([first!, ...rest, attach], 'self'), [first, attach])
  t.is(backlog.takeAllOf('self').length, rest.length)
})
