// How contenders, members and subscribers begin to wait, and what wakes them.
import test from 'ava'
import { op } from '../../../../lib/app/api/op.js'
import { createContender } from '../../../../lib/recipes/common/new-wait-queues.js'
import { WaitingMembers } from '../../../../lib/recipes/groups/waiting-members.js'
import { Topic } from '../../../../lib/recipes/index.js'
import { oneVoter } from '../one-voter.js'
import { override } from '../recorded-multis.js'
import { ScriptedSession, statOf } from '../scripted-session.js'
import { namesIn } from '../support.js'

test('the first contender of a burst goes alone, and a second one waits for its new queue', async (t) => {
  const { zk } = await oneVoter(t)
  await zk.create('/old', '')
  const alone: string[] = []
  const enter = (queue: string): Promise<unknown> =>
    createContender(zk, queue, op.create(`${queue}/shared`), () => {
      alone.push(`${queue} ${namesIn(zk, queue).length}`)
      return zk.create('/alone', '', { sequential: true, stat: true })
    })
  await Promise.all(['/a', '/b', '/b', '/old', '/c'].map(enter))
  await enter('/d')
  t.deepEqual([alone, namesIn(zk, '/c')], [['/a 0', '/old 0', '/b 1', '/d 0'], ['shared']])
})

test("each waiting member of a double barrier wakes when its session's state changes", (t) => {
  const fake = new ScriptedSession()
  const woken: string[] = []
  const stops = ['a', 'b'].map((name) =>
    WaitingMembers.of(fake.session, '/d', 3).subscribe(name, () => woken.push(name)),
  )
  for (const stop of stops) {
    fake.emit('state', 'connected')
    t.is(fake.watches, 1)
    stop()
  }
  t.deepEqual([woken, fake.watches], [['a', 'b', 'b'], 0])
})

test('a subscriber on a client starts when its znode is quiet, or after 20 round trips', async (t) => {
  const { world, machine } = await oneVoter(t)
  const client = await machine.connect()
  const exists = client.patient.exists.bind(client.patient)
  for (const [writes, expected] of [
    [2, 3],
    [30, 20],
  ] as const) {
    let rounds = 0
    override(client.patient.scope, { syncByTxn: async () => void (rounds += 1) })
    Reflect.set(client.patient, 'exists', async (path: string) => {
      const stat = await exists(path)
      return stat && statOf({ ...stat, version: Math.min(rounds, writes) })
    })
    await Promise.all([new Topic(client, `/t${writes}`).subscribe().ready(), world.advance(1000)])
    t.is(rounds, expected)
  }
})
