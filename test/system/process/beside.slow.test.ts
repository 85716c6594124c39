/** Several processes of one machine, each started with the options of the same listed member. */
import { join } from 'node:path'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import type { JoinOptions } from '../../../lib/app/join/join-options.js'
import { Remote } from '../remote.js'
import { eventually, freePorts, temporaryDirectory } from '../../support.js'

/** The options of each of three machines. */
async function machines(t: ExecutionContext): Promise<JoinOptions[]> {
  const secret = 'the secret of the test'
  const dir = temporaryDirectory(t)
  const port = await freePorts(3)
  const peers = Object.fromEntries([1, 2, 3].map((id) => [id, `tcp://127.0.0.1:${port + id - 1}`]))
  return [1, 2, 3].map((id) => {
    return { dir: join(dir, String(id)), id, listen: peers[id], peers, secret }
  })
}

/** Returns the ids of the voters that a process runs: its own replica and the adopted ones. */
async function votesOf(remote: Remote): Promise<number[]> {
  const { id, voter, adopted } = await remote.call('status')
  return voter ? [id, ...adopted] : [...adopted]
}

test.serial(
  'each member is replaced while writes go on: the new process first, then the old one ends',
  async (t) => {
    const options = await machines(t)
    const old = await Promise.all(options.map((each) => Remote.join(t, each)))
    const writer = await Remote.join(t, options[0]!)
    t.like(await writer.call('status'), { role: 'observing', voter: false, voters: [1, 2, 3] })
    await writer.call('create', '/held', '', { ephemeral: true })
    await writer.call('create', '/written', '')
    await writer.call('startWriter', '/written', 50)
    for (const [index, member] of old.entries()) {
      const next = index === 0 ? writer : await Remote.join(t, options[index]!)
      t.is(await member.close(), 0)
      await eventually('the process beside it has its vote', async () => {
        return (await votesOf(next)).includes(index + 1)
      })
    }
    const { writes, longestGapMs } = await writer.call('stopWriter')
    t.log(`${writes} writes, longest gap ${longestGapMs} ms`)
    t.true(writes > 0)
    t.true(await writer.call('exists', '/held'))
    const states = new Set((await writer.call('states')).map(({ state }) => state))
    t.false(
      states.has('closed') || states.has('expired') || states.has('failed'),
      [...states].join(),
    )
  },
)

test.serial(
  'another process on the same machine hosts a killed member until a new process starts',
  async (t) => {
    const options = await machines(t)
    const members = await Promise.all(options.map((each) => Remote.join(t, each)))
    const beside = await Promise.all(options.slice(0, 2).map((each) => Remote.join(t, each)))
    // Two of three voters die, so a quorum needs the other processes on their machines.
    await Promise.all(members.slice(0, 2).map((member) => member.kill()))
    await beside[0]!.call('create', '/after', '')
    for (const [index, process] of beside.entries()) {
      await eventually('it hosts the member', async () => {
        return (await votesOf(process)).join() === String(index + 1)
      })
    }
    // The leader stays, because an election would interrupt everybody for a moment.
    const { leader } = await beside[0]!.call('status')
    const id = leader === 1 ? 2 : 1
    t.is((await Remote.join(t, options[id - 1]!)).id, id)
  },
)

test.serial('a process that cannot observe joins when the one before it ends', async (t) => {
  const [first] = await machines(t)
  const options = { ...first!, peers: { 1: first!.listen! } }
  const old = await Remote.join(t, options)
  const next = Remote.start(t)
  const joined = next.join({ ...options, secret: 'another secret of the test' })
  await eventually('it says what it waits for', () =>
    /joins when the other process ends/.test(next.output),
  )
  t.is(next.id, 0)
  await old.kill()
  await joined
  t.is(next.id, 1)
})
