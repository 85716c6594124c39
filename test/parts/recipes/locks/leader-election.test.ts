// `LeaderElection`: one leader at a time. A leader learns that it has lost before another process
// leads.
import test from 'ava'
import { LeaderElection } from '../../../../lib/recipes/index.js'
import type { Leader } from '../../../../lib/recipes/index.js'
import { codeOf, namesIn, reasonOf, scene, watchesOf } from '../support.js'

test('the first candidate leads, and after it resigns the next one leads with a greater term', async (t) => {
  const { world, sessions } = await scene(t)
  const [one, two] = sessions.map((session) => new LeaderElection(session, '/leader'))
  const first = await one!.campaign({ data: 'one' })
  t.true(first.isLeader)
  const campaign = two!.campaign({ data: 'two' })
  await world.advance(1000)
  const order: string[] = []
  first.signal.addEventListener('abort', () => order.push(`aborted, leads ${first.isLeader}`))
  const resigning = first.resign()
  t.deepEqual(order, ['aborted, leads false'])
  await resigning
  const second = await campaign
  t.true(second.isLeader && second.term > first.term)
  t.is((first.signal.reason as Error).name, 'AbortError')
})

test('after every kind of failure, the leader’s signal is aborted before another process leads', async (t) => {
  const faults = ['partition', 'block', 'close', 'expire', 'all apart'] as const
  for (const fault of faults) {
    const { world, sessions } = await scene(t)
    const leading = await new LeaderElection(sessions[0], '/leader').campaign()
    const order: string[] = []
    leading.signal.addEventListener('abort', () => order.push('aborted'))
    const next = new LeaderElection(sessions[1], '/leader').campaign().then((leadership) => {
      if (fault !== 'block') order.push('next')
      return leadership
    })
    await world.advance(50)
    if (fault === 'partition') await world.partition([1])
    if (fault === 'expire') void world.expire(sessions[0])
    if (fault === 'close') void sessions[0].close()
    if (fault === 'all apart') {
      await world.partition([1], [2], [3])
      await world.until(() => order.length > 0)
      await world.heal()
    }
    if (fault === 'block') {
      await world.blockMainThread(1, 9000)
      // This is the first instruction after the pause. `isLeader` is false already, and the event
      // follows in the next tick.
      t.false(leading.isLeader)
    }
    t.true((await next).isLeader, fault)
    t.is(order[0], 'aborted', fault)
    t.false(leading.isLeader, fault)
  }
})

test('a restarted candidate does not lead with the znode of its former session', async (t) => {
  const { world, sessions } = await scene(t)
  const leading = await new LeaderElection(sessions[0], '/leader').campaign()
  await world.blockMainThread(1, 9000)
  t.false(leading.isLeader)
  await world.until(() => sessions[0].state === 'expired')
  const session = await sessions[0].replica.openSession({ timeout: 4000 })
  const again = await new LeaderElection(session, '/leader').campaign()
  t.true(again.isLeader)
  t.true(again.term > leading.term)
  t.false(leading.isLeader)
})

test('observers get the newest leader, and the end of the session', async (t) => {
  const { world, sessions } = await scene(t)
  const [one, two, three] = sessions.map((session) => new LeaderElection(session, '/leader'))
  const seen: (string | undefined)[] = []
  const abort = new AbortController()
  const observing = (async () => {
    for await (const leader of three!.observe({ signal: abort.signal })) {
      seen.push(leader?.data.toString())
    }
  })()
  observing.catch(() => undefined)
  await world.until(() => seen.length === 1)
  const first = await one!.campaign({ data: 'one' })
  const campaign = two!.campaign({ data: 'two' })
  await world.until(() => seen.length === 2)
  t.is(three!.leader()?.term, first.term)
  t.is(three!.leader()?.session, sessions[0].id)
  await first.resign()
  await (await campaign).resign()
  await world.until(() => seen.at(-1) === undefined)
  t.is(seen[0], undefined)
  t.is(seen[1], 'one')
  abort.abort('enough')
  t.is(await reasonOf(observing), 'enough')
  // The iterator ends in the same way whether the signal is aborted before or after the call.
  t.is(await reasonOf(three!.observe({ signal: abort.signal }).next()), 'enough')
  t.is(watchesOf(sessions[2]), 0)
  t.is(three!.leader(), undefined)
})

test('a slow observer gets the newest leader, and an observer that stops leaves no watch', async (t) => {
  const { world, sessions } = await scene(t)
  const election = new LeaderElection(sessions[0], '/leader')
  const observing = new LeaderElection(sessions[1], '/leader').observe()
  for (let term = 0; term < 5; term += 1) {
    await (await election.campaign({ data: String(term) })).resign()
  }
  const last = await election.campaign({ data: 'last' })
  await world.advance(100)
  const { value } = (await observing.next()) as { value: Leader }
  t.is(value.data.toString(), 'last')
  const next = observing.next()
  await observing.return?.()
  t.deepEqual(await next, { value: undefined, done: true })
  t.is(watchesOf(sessions[1]), 0)
  t.true(last.isLeader)
})

test('an aborted campaign leaves no znode, and the end of the session ends campaigns and observers', async (t) => {
  const { world, sessions } = await scene(t)
  await new LeaderElection(sessions[0], '/leader').campaign()
  const election = new LeaderElection(sessions[1], '/leader')
  const abort = new AbortController()
  const campaign = reasonOf(election.campaign({ signal: abort.signal }))
  await world.advance(50)
  abort.abort('enough')
  t.is(await campaign, 'enough')
  await sessions[1].sync()
  t.is(namesIn(sessions[1], '/leader').length, 1)
  t.is(watchesOf(sessions[1]), 0)
  const other = codeOf(election.campaign())
  const observing = election.observe()
  await observing.next()
  const end = codeOf(observing.next())
  await world.expire(sessions[1])
  t.is(await other, 'SESSION_EXPIRED')
  t.is(await end, 'SESSION_EXPIRED')
})
