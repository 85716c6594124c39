/** The `size` of a shared directory changes while its processes go on. */
import { execFileSync } from 'node:child_process'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { backup, restore } from 'vivarium/admin'
import { serve } from 'vivarium/gateway'
import { join } from 'vivarium'
import { digestIdentity } from '../../../lib/app/api/auth.js'
import { COMMAND, vivarium } from '../../parts/cli/support.js'
import { Remote, agreed } from '../remote.js'
import { codeOf, eventually, temporaryDirectory } from '../../support.js'

/** One after the other, so that they take slots 1, 2, 3 and so on. */
async function joinProcesses(t: ExecutionContext, dir: string, count: number): Promise<Remote[]> {
  const remotes: Remote[] = []
  while (remotes.length < count) remotes.push(await Remote.join(t, { dir }))
  return remotes
}

test.serial('1, 3, 5 and again 1 voters: writes and all sessions go on', async (t) => {
  const dir = temporaryDirectory(t)
  const remotes = await joinProcesses(t, dir, 5)
  for (const [index, remote] of remotes.entries()) {
    await remote.call('create', `/own-${index}`, '', { ephemeral: true })
    await remote.call('create', `/written-${index}`, '')
    await remote.call('startWriter', `/written-${index}`, 50)
  }
  for (const size of [3, 5, 1]) {
    const voters = await remotes[size % 4]!.call('reconfigure', { size })
    t.is(voters.length, size)
    await eventually('everybody knows it', async () => {
      const statuses = await Promise.all(remotes.map((remote) => remote.call('status')))
      return statuses.every((status) => status.voters.length === size && status.established)
    })
  }
  for (const remote of remotes) {
    t.true((await remote.call('stopWriter')).writes > 0)
    t.deepEqual(await remote.call('state'), { state: 'connected', alive: true })
  }
  await agreed(remotes)
  for (const index of remotes.keys()) t.true(await remotes[0]!.call('exists', `/own-${index}`))
})

test.serial(
  'a single process can grow the size to three, and later processes take over the new voters',
  async (t) => {
    const dir = temporaryDirectory(t)
    const first = await Remote.join(t, { dir })
    await first.call('create', '/kept', 'kept')
    await first.call('reconfigure', { size: 3 })
    t.deepEqual((await first.call('status')).adopted, [2, 3])
    // One process still starts with the former `size`.
    const others = [await Remote.join(t, { dir, size: 3 }), await Remote.join(t, { dir })]
    t.deepEqual(new Set(others.map(({ id }) => id)), new Set([2, 3]))
    await eventually('it is told', () => {
      return /was changed to 3: this process was started with size 1/.test(others[1]!.output)
    })
    await first.kill()
    await others[0]!.call('create', '/after', '')
    t.is(await others[1]!.call('data', '/kept'), 'kept')
  },
)

test.serial('after a change all processes can start again, with the former size too', async (t) => {
  const dir = temporaryDirectory(t)
  const remotes = await joinProcesses(t, dir, 4)
  // The fourth does not see the change.
  await remotes[3]!.kill()
  await remotes[1]!.call('reconfigure', { size: 3 })
  await remotes[0]!.call('create', '/kept', 'kept')
  await Promise.all(remotes.map((remote) => remote.kill()))
  const again = await Promise.all([1, 3, 1, 3].map((size) => Remote.join(t, { dir, size })))
  await agreed(again)
  const { voters } = await again[0]!.call('status')
  t.deepEqual(voters, [1, 2, 3])
  t.is(await again[3]!.call('data', '/kept'), 'kept')
  t.is(await codeOf(join({ dir, size: 5 })), 'FOREIGN_REPLICA')
})

test.serial('a process that must not vote gets no vote when the size grows', async (t) => {
  const dir = temporaryDirectory(t)
  const first = await Remote.join(t, { dir })
  const observer = await Remote.join(t, { dir, observer: true })
  const second = await Remote.join(t, { dir })
  await observer.call('reconfigure', { size: 2 })
  t.deepEqual([first.id, second.id], [1, 2])
  const { role, adopted, voters } = await observer.call('status')
  t.deepEqual({ role, adopted, voters }, { role: 'observing', adopted: [], voters: [1, 2] })
})

test.serial('other changes of a shared directory are refused', async (t) => {
  const dir = temporaryDirectory(t)
  const [first] = await joinProcesses(t, dir, 1)
  await first!.call('reconfigure', { size: 3 })
  for (const change of [{ remove: [1] }, { remove: [2] }, { add: { 4: 'tcp://127.0.0.1:1' } }])
    t.is(await codeOf(first!.call('reconfigure', change)), 'RECONFIG_DISABLED')
  t.is(await codeOf(first!.call('reconfigure', { size: 3, remove: [3] })), 'BAD_ARGUMENTS')
  t.deepEqual((await first!.call('status')).voters, [1, 2, 3])
})

test.serial(
  'a resize completes even if a concurrent resize in the same process ends first',
  async (t) => {
    const zk = await join({ dir: temporaryDirectory(t) })
    t.teardown(() => zk.close())
    const [grown] = await Promise.all([2, 1].map((size) => zk.replica.reconfigure({ size })))
    t.is(grown?.length, 2)
  },
)

test.serial('a restored directory refuses a wrong size, and then opens with its own', async (t) => {
  const root = temporaryDirectory(t)
  const zk = await join({ dir: `${root}/old` })
  t.teardown(() => zk.close())
  await zk.create('/kept')
  await backup(`${root}/old`, `${root}/backup`)
  const dir = `${root}/new`
  await restore(`${root}/backup`, dir, { afterToken: 'none' })
  t.is(await codeOf(join({ dir, size: 3 }).then((wrong) => wrong.close())), 'FOREIGN_REPLICA')
  const restored = await join({ dir })
  t.teardown(() => restored.close())
  t.truthy(restored.existsSync('/kept'))
})

test.serial(
  'the size is changed also if this process has not heard of the latest change yet',
  async (t) => {
    const dir = temporaryDirectory(t)
    const zk = await join({ dir })
    t.teardown(() => zk.close())
    await zk.replica.reconfigure({ size: 2 })
    // This thread is blocked during the command, so its status still has two voters.
    execFileSync(process.execPath, [COMMAND, 'member', 'size', '1', '--dir', dir])
    await zk.replica.reconfigure({ size: 2 })
    await zk.sync()
    t.deepEqual(zk.replica.status().voters, [1, 2])
  },
)

/**
 * Returns the session of slot 1 in a directory of three voters. Slot 3 runs too, and slot 2 is
 * free.
 */
async function withFreeMiddleSlot(t: ExecutionContext) {
  const dir = temporaryDirectory(t)
  const zk = await join({ dir })
  t.teardown(() => zk.close())
  const [second] = await joinProcesses(t, dir, 2)
  await zk.replica.reconfigure({ size: 3 })
  await second!.kill()
  await zk.create('/kept')
  return zk
}

test.serial('the size shrinks although the process of a remaining voter is dead', async (t) => {
  const zk = await withFreeMiddleSlot(t)
  t.like(await zk.replica.reconfigure({ size: 1 }), [{ id: 1, address: '' }])
  await zk.delete('/kept')
  t.deepEqual(zk.replica.status().voters, [1])
})

test.serial(
  'a client of the gateway shrinks the size although the process of a remaining voter is dead',
  async (t) => {
    const zk = await withFreeMiddleSlot(t)
    const gateway = await serve(zk.replica, {
      port: 0,
      superDigest: digestIdentity('super', 'test').id,
    })
    t.teardown(() => gateway.close())
    const flags = ['--connect', `127.0.0.1:${gateway.port}`, '--auth', 'digest:super:test']
    const { code, stderr } = await vivarium(['member', 'size', '1', ...flags])
    t.is(code, 0, stderr)
    await zk.delete('/kept')
    t.deepEqual(zk.replica.status().voters, [1])
  },
)

test.serial(
  'the size shrinks although one remaining voter is dead and another is suspended',
  async (t) => {
    const dir = temporaryDirectory(t)
    const zk = await join({ dir })
    t.teardown(() => zk.close())
    const [second, third] = await joinProcesses(t, dir, 4)
    await zk.replica.reconfigure({ size: 5 })
    second!.stop()
    await third!.kill()
    await eventually('both links are closed', () => zk.replica.status().connected.length === 2)
    t.is((await zk.replica.reconfigure({ size: 4 })).length, 4)
    await second!.kill()
  },
)
