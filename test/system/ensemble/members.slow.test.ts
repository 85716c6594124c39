/** Membership changes with real processes, files and sockets. */
import { join as joinPath } from 'node:path'
import test from 'ava'
import { join } from 'vivarium'
import type { JoinOptions, Session } from 'vivarium'
import { SECRET, addressIn, listed } from '../listed.js'
import { Remote, agreed } from '../remote.js'
import { codeOf, eventually, freePorts, temporaryDirectory } from '../../support.js'

function closeAll(remotes: readonly Remote[]): Promise<unknown> {
  return Promise.all(remotes.map((remote) => remote.close()))
}

test('the ensemble of one directory becomes one of three members, and back, with its data', async (t) => {
  const root = temporaryDirectory(t)
  const addressOf = (id: number): string => addressIn(root, id)
  const own = (id: number): JoinOptions => ({
    dir: joinPath(root, String(id)),
    id,
    listen: addressOf(id),
    secret: SECRET,
    peers: { 1: addressOf(1) },
    observer: id > 1,
  })
  const sessions: Session[] = []
  t.teardown(() => Promise.all(sessions.map((session) => session.close())))
  const begin = async (options: JoinOptions): Promise<Session> => {
    const session = await join(options)
    sessions.push(session)
    return session
  }
  const { dir } = own(1)
  const alone = await begin({ dir })
  await alone.create('/before', 'a')
  t.is(await codeOf(alone.replica.reconfigure({ remove: [1] })), 'BAD_ARGUMENTS')
  await alone.close()

  const first = await begin(own(1))
  const second = await begin(own(2))
  const third = await begin(own(3))
  const grown = await second.replica.reconfigure({ add: { 2: addressOf(2), 3: addressOf(3) } })
  t.deepEqual(
    grown.map(({ id, address }) => [id, address]),
    [1, 2, 3].map((id) => [id, addressOf(id)]),
  )
  await third.create('/between', 'b')
  // A restarted member remembers that it is a voter, although its options do not say so.
  await third.close()
  const back = await begin(own(3))
  await eventually('it votes', () => back.replica.status().role !== 'observing')
  t.deepEqual(back.replica.status().voters, [1, 2, 3])

  await first.replica.reconfigure({ remove: [2, 3] })
  await eventually('both have stopped', () => {
    return [second, back].every(({ state }) => state === 'failed')
  })
  t.like(second.replica.status().error, { code: 'MEMBER_REMOVED' })
  await first.close()
  const again = await begin({ dir })
  t.is(again.getDataSync('/before', { encoding: 'utf8' }).data, 'a')
  t.is(again.getDataSync('/between', { encoding: 'utf8' }).data, 'b')
})

test('a member that was away during a change can start with the new list, and a wrong list changes nothing', async (t) => {
  const root = temporaryDirectory(t)
  const addressOf = (id: number): string => addressIn(root, id)
  const own = (id: number, voters: readonly number[]): JoinOptions => ({
    dir: joinPath(root, String(id)),
    id,
    listen: addressOf(id),
    peers: Object.fromEntries(voters.map((voter) => [voter, addressOf(voter)])),
    observer: !voters.includes(id),
  })
  const begin = (id: number, voters: readonly number[]): Promise<Remote> => {
    return Remote.join(t, own(id, voters))
  }
  const [first, second, third, fourth, fifth] = await Promise.all(
    [1, 2, 3, 4, 5].map((id) => begin(id, [1, 2, 3])),
  )
  await third!.kill()
  const misled = await begin(3, [1, 2, 3, 6])
  t.deepEqual((await misled.call('status')).voters, [1, 2, 3])
  await eventually('it is told', () => {
    return /the voters are 1, 2, 3, and option 'peers' has 1, 2, 3, 6/.test(misled.output)
  })

  await Promise.all([misled.kill(), fifth!.kill()])
  await first!.call('reconfigure', { add: { 4: addressOf(4) } })
  const back = await Promise.all([begin(3, [1, 2, 3, 4]), begin(5, [1, 2, 3, 4])])
  await agreed([first!, second!, fourth!, ...back])
  for (const remote of back) t.deepEqual((await remote.call('status')).voters, [1, 2, 3, 4])
})

test('a new database takes the list of voters from the ensemble, not from its options', async (t) => {
  const root = temporaryDirectory(t)
  const [first] = await Promise.all([1, 2, 3].map((id) => Remote.join(t, listed(root, id))))
  const peers = Object.fromEntries([1, 2, 3, 4].map((id) => [id, addressIn(root, id)]))
  const options = { dir: joinPath(root, '4'), id: 4, listen: peers[4]!, peers }
  const fourth = await Remote.join(t, options)
  t.deepEqual((await fourth.call('status')).voters, [1, 2, 3])
  await first!.call('reconfigure', { add: { 4: options.listen } })
  await eventually('it votes', async () => (await fourth.call('status')).voters.length === 4)
})

test('a change that is aborted before it was sent rejects, and has no effect', async (t) => {
  const zk = await join({ dir: temporaryDirectory(t) })
  t.teardown(() => zk.close())
  const controller = new AbortController()
  const changing = zk.replica.reconfigure({ remove: [2], signal: controller.signal })
  controller.abort(new Error('stop'))
  await t.throwsAsync(changing, { message: 'stop' })
  await zk.sync()
  await zk.sync()
  t.is(zk.existsSync('/zookeeper/config')?.mzxid, 0)
})

test('wrong arguments of a change are refused before anything is sent', async (t) => {
  const zk = await join({ dir: temporaryDirectory(t) })
  t.teardown(() => zk.close())
  const wrong = [
    undefined,
    {},
    { add: {} },
    { add: [] },
    { add: { x: 'tcp://a:1' } },
    { add: { 2: 'a:1' } },
    { add: { 2: { address: 'tcp://a:1', client: 'x' } } },
    { add: { 2: 'tcp://a:99999' } },
    { add: { 2: { address: 'tcp://a:1', client: '99999' } } },
    { add: { 2: `unix:/${'x'.repeat(100)}` } },
    { remove: 2 },
    { remove: [0] },
    { add: { 2: 'tcp://a:1' }, remove: [2] },
    { remove: [1], timeout: -1 },
    { remove: [1], also: 1 },
  ]
  for (const options of wrong) {
    t.is(await codeOf(zk.replica.reconfigure(options as object)), 'BAD_ARGUMENTS')
  }
})

test('three processes of one machine become three machines with two processes each, and back', async (t) => {
  const root = temporaryDirectory(t)
  const first = await freePorts(3)
  const addressOf = (id: number): string => `tcp://127.0.0.1:${first + id - 1}`
  const dirOf = (id: number): string => joinPath(root, String(id))
  const dir = dirOf(1)
  const data: string[] = []
  const write = async (remote: Remote): Promise<void> => {
    data.push(`/${data.length}`)
    await remote.call('create', data.at(-1)!, 'kept')
  }
  const together = await Promise.all([1, 2, 3].map(() => Remote.join(t, { dir, size: 3 })))
  await write(together[1]!)
  await together[0]!.call('reconfigure', { size: 1 })
  await write(together[2]!)
  await closeAll(together)

  // From here on the ensemble has no downtime.
  const peers = { 1: addressOf(1) }
  const begin = (id: number): Promise<Remote> =>
    Remote.join(t, {
      dir: dirOf(id),
      id,
      listen: addressOf(id),
      peers,
      observer: id > 1,
      secret: 'the secret of the test',
    })
  const apart = [await begin(1), await begin(2), await begin(3)]
  await apart[0]!.call('reconfigure', { add: { 2: addressOf(2), 3: addressOf(3) } })
  const beside = await begin(1)
  await write(beside)
  await apart[0]!.kill()
  await write(apart[1]!)
  await agreed([beside, apart[1]!, apart[2]!])
  await eventually('its machine still votes', async () => {
    return (await beside.call('status')).adopted.join() === '1'
  })
  // Its options do not name it as a voter.
  const besideSecond = await begin(2)
  await apart[1]!.kill()
  await write(besideSecond)
  await eventually('this machine too', async () => {
    return (await besideSecond.call('status')).adopted.join() === '2'
  })

  t.is(await codeOf(join({ dir: dirOf(2) })), 'FOREIGN_REPLICA')
  await beside.call('reconfigure', { remove: [2, 3] })
  await write(beside)
  await beside.close()
  await closeAll([besideSecond, apart[2]!])
  const again = await Promise.all([1, 2, 3].map(() => Remote.join(t, { dir })))
  await again[0]!.call('reconfigure', { size: 3 })
  await write(again[2]!)
  await agreed(again)
  for (const path of data) t.is(await again[1]!.call('data', path), 'kept')
})

test('new processes of a listed member wait until those that share its directory have ended', async (t) => {
  const dir = temporaryDirectory(t)
  const [port] = [await freePorts(1)]
  const address = `tcp://127.0.0.1:${port}`
  const options = {
    dir,
    id: 1,
    listen: address,
    peers: { 1: address },
    secret: 'the secret of the test',
  }
  const old = [await Remote.join(t, { dir }), await Remote.join(t, { dir })]
  await old[0]!.call('create', '/kept', 'kept')
  const joining = [1, 2].map(() => Remote.join(t, options))
  await closeAll(old)
  const joined = await Promise.all(joining)
  await joined[0]!.call('create', '/after', 'kept')
  await joined[1]!.call('sync')
  for (const path of ['/kept', '/after']) t.is(await joined[1]!.call('data', path), 'kept')
})
