/** Processes that follow without a vote can do everything except decide. */
import test from 'ava'
import { listed } from '../listed.js'
import { Remote, RemoteError, agreed, ensemble } from '../remote.js'
import { eventually, freePorts, temporaryDirectory } from '../../support.js'

test.serial(
  'a process beyond the size observes: it reads, writes and watches like any other',
  async (t) => {
    const dir = temporaryDirectory(t)
    const voters = await ensemble(t, dir, { size: 1 })
    const observer = await Remote.join(t, { dir })
    t.is(observer.id, 2)
    t.like(await observer.call('status'), { role: 'observing', voter: false, voters: [1] })
    await observer.call('create', '/by-an-observer', 'x')
    await voters[0]!.call('sync')
    t.is(await voters[0]!.call('data', '/by-an-observer'), 'x')
    await agreed([...voters, observer])
  },
)

test.serial(
  'the ephemerals of a killed observer are removed at once, and the next process takes its slot',
  async (t) => {
    const dir = temporaryDirectory(t)
    const [voter] = await ensemble(t, dir, { size: 1 })
    const observer = await Remote.join(t, { dir, sessionTimeout: 3_600_000 })
    await observer.call('create', '/held', '', { ephemeral: true })
    await eventually('it is seen', () => voter!.call('exists', '/held'))
    await observer.kill()
    // Its session would end after an hour of silence; it ends because its process is known to be
    // gone.
    await eventually('it goes', async () => !(await voter!.call('exists', '/held')))
    t.is((await Remote.join(t, { dir })).id, observer.id)
  },
)

test.serial(
  'an observer makes no majority: with two of three voters stopped nothing is decided',
  async (t) => {
    const dir = temporaryDirectory(t)
    const voters = await ensemble(t, dir)
    const observers = [
      await Remote.join(t, { dir, size: 3 }),
      await Remote.join(t, { dir, size: 3 }),
    ]
    const [first, second, third] = voters
    first!.stop()
    second!.stop()
    await observers[0]!.call('issue', '', 0, 1)
    // A stopped process is not dead: no other process takes its slot, and the remaining ones have
    // no quorum.
    await eventually('the last voter has no quorum', async () => {
      return !(await third!.call('status')).established
    })
    t.deepEqual(await observers[0]!.call('settled'), { resolved: 0, rejected: 0 })
    first!.continue()
    second!.continue()
    await eventually('it is decided after all', async () => {
      return (await observers[0]!.call('settled')).resolved === 1
    })
  },
)

test.serial('an unlisted observer can join and leave listed members at any time', async (t) => {
  const dir = temporaryDirectory(t)
  const voters = await Promise.all([1, 2, 3].map((id) => Remote.join(t, listed(dir, id))))
  const { peers } = listed(dir, 1)
  const options = { dir: `${dir}/9`, id: 9, listen: `unix:${dir}/9.sock`, peers, observer: true }
  const observer = await Remote.join(t, options)
  await observer.call('create', '/here', '')
  t.is((await observer.call('status')).role, 'observing')
  t.is(await observer.close(), 0)
  const again = await Remote.join(t, options)
  t.true(await again.call('exists', '/here'))
  await agreed([...voters, again])
})

test.serial('an observer over TCP needs the secret', async (t) => {
  const dir = temporaryDirectory(t)
  const port = await freePorts(3)
  const peers = { 1: `tcp://127.0.0.1:${port}` }
  const secret = 'of this ensemble'
  await Remote.join(t, { dir: `${dir}/1`, id: 1, listen: peers[1], peers, secret })
  const options = { id: 2, listen: `tcp://127.0.0.1:${port + 1}`, peers, observer: true }
  const stranger = Remote.start(t)
  const joining = stranger.join({ ...options, dir: `${dir}/2`, insecure: true })
  const observer = await Remote.join(t, {
    ...options,
    dir: `${dir}/3`,
    id: 3,
    listen: `tcp://127.0.0.1:${port + 2}`,
    secret,
  })
  t.like(await observer.call('status'), { role: 'observing', leader: 1 })
  await stranger.kill()
  await t.throwsAsync(joining, { instanceOf: RemoteError })
})
