/**
 * Sessions during crashes, pauses and wrong clocks: none ends too early or too late, and its
 * ephemerals end with it.
 */
import test from 'ava'
import type { Session } from '../../../lib/app/session/session.js'
import { Story } from './story.js'

const TIMEOUT = 4000

async function ephemeral(story: Story, id: number, path: string): Promise<Session> {
  const session = await story.open(id, TIMEOUT)
  await story.settled(session.create(path, '', { ephemeral: true }))
  return session
}

function has(story: Story, path: string): boolean[] {
  return story.world.processes.map(({ id }) => story.tree(id).get(path) !== undefined)
}

test('a new leader gives every session exactly its timeout, from the moment it is established', async (t) => {
  const story = await Story.begin(3)
  const [silent = 0] = story.followers
  await ephemeral(story, silent, '/e')
  // The owner's thread is paused, so it sends no heartbeats.
  story.process(silent).views[0]?.actor.pause()
  await story.run(TIMEOUT - 500)
  story.kill(story.theLeader)
  await story.until(() => story.leader !== undefined, 'a new leader')
  const since = story.now
  await story.run(TIMEOUT - 200)
  t.deepEqual(has(story, '/e'), [true, true])
  await story.run(600)
  t.deepEqual(has(story, '/e'), [false, false])
  t.true(story.now - since < TIMEOUT + 1000)
})

test('after all processes were killed, ephemerals end at once if their replica restarts, and otherwise after the timeout', async (t) => {
  // ZOOKEEPER-1367, 1496: after a restart of all members, some ephemerals were never deleted.
  const story = await Story.begin(3)
  await ephemeral(story, 1, '/one')
  await ephemeral(story, 2, '/two')
  await ephemeral(story, 3, '/three')
  await story.calm()
  for (const id of story.ids) story.kill(id)
  for (const id of [1, 2]) story.start(id)
  await story.until(() => story.leader !== undefined, 'a leader')
  await story.run(500)
  t.deepEqual(has(story, '/one'), [false, false])
  t.deepEqual(has(story, '/two'), [false, false])
  t.deepEqual(has(story, '/three'), [true, true], 'its owner may still live, somewhere')
  await story.run(TIMEOUT + 500)
  t.deepEqual(has(story, '/three'), [false, false])
  story.start(3)
  await story.calm()
  t.deepEqual(has(story, '/three'), [false, false, false])
})

test('a follower that has missed the end of a session deletes its ephemeral when it is back', async (t) => {
  // ZOOKEEPER-2355: a follower that failed to read a closeSession never deleted its ephemeral.
  const story = await Story.begin(3)
  const [cut = 0, other = 0] = story.followers
  const session = await ephemeral(story, other, '/e')
  await story.run(100)
  story.isolate(cut)
  await story.settled(session.close())
  t.not(story.tree(cut).get('/e'), undefined, 'it does not know yet')
  await story.run(1000)
  story.heal()
  await story.calm()
  t.deepEqual(has(story, '/e'), [false, false, false])
  const next = await ephemeral(story, cut, '/e')
  await story.calm()
  t.deepEqual(has(story, '/e'), [true, true, true])
  await story.settled(next.close())
  await story.calm()
  t.deepEqual(has(story, '/e'), [false, false, false])
})

test('a leader that was paused for longer than a session’s timeout expires no session when it resumes', async (t) => {
  const story = await Story.begin(3)
  const leader = story.theLeader
  const sessions: Session[] = []
  for (const id of story.ids) sessions.push(await story.open(id, 1000))
  for (const [index, session] of sessions.entries())
    await story.settled(session.create(`/e${index}`, '', { ephemeral: true }))
  // Meanwhile heartbeats wait in its inbox. When it resumes, its timers are due first.
  story.process(leader).actor.pause()
  await story.run(2500)
  story.process(leader).resume()
  await story.run(3000)
  t.is(story.leader, leader, 'nobody took it for dead')
  for (const [index, session] of sessions.entries()) {
    t.is(session.state, 'connected')
    t.true(session.alive)
    t.deepEqual(has(story, `/e${index}`), [true, true, true])
  }
})

test('jumps of wall clocks neither expire nor extend a session', async (t) => {
  // ZOOKEEPER-1366: session timeouts depended on the wall clock.
  const story = await Story.begin(3)
  const lively = await ephemeral(story, 1, '/lively')
  await ephemeral(story, 2, '/silent')
  story.process(2).views[0]?.actor.pause()
  for (const ms of [86_400_000, -172_800_000, 60_000]) {
    for (const machine of story.world.machines) machine.wallOffset += ms
    await story.run(TIMEOUT / 4)
    t.true(has(story, '/silent')[0])
  }
  await story.run(TIMEOUT)
  t.deepEqual(has(story, '/silent'), [false, false, false])
  t.deepEqual(has(story, '/lively'), [true, true, true])
  t.is(lively.state, 'connected')
})

test('a leader that was replaced while it was paused answers no sync with old data, and confirms no session', async (t) => {
  const story = await Story.begin(3)
  const deposed = story.theLeader
  const mine = await ephemeral(story, deposed, '/e')
  const [other = 0] = story.followers
  const theirs = await story.open(other)
  await story.settled(theirs.create('/n', 'old'))
  await story.run(100)
  story.isolate(deposed)
  const isElsewhere = (): boolean => story.leader !== undefined && story.leader !== deposed
  await story.until(isElsewhere, 'another leader')
  await story.settled(theirs.setData('/n', 'new'))
  let answers = 0
  const reading = mine.sync().then(() => {
    answers += 1
    return mine.getDataSync('/n', { encoding: 'utf8' }).data
  })
  await story.run(TIMEOUT * 2)
  t.is(answers, 0, 'there is no majority that could confirm it')
  t.false(mine.alive)
  t.is(story.tree(other).get('/e'), undefined, 'the others have given away what it owned')
  story.heal()
  const outcome = await story.settled(reading.catch((error: { code: string }) => error.code))
  t.is(outcome, 'SESSION_EXPIRED')
  const fresh = await story.open(deposed)
  await story.settled(fresh.sync())
  t.is(fresh.getDataSync('/n', { encoding: 'utf8' }).data, 'new')
})
