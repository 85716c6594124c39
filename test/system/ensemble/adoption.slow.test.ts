/** In a shared directory, living processes host the voters whose own processes are gone. */
import { readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { Remote, agreed, ensemble } from '../remote.js'
import { survival } from '../load/survival-run.js'
import { eventually, pause, temporaryDirectory } from '../../support.js'

/** Joins the processes one after the other, so that the first ones become the voters. */
async function joinProcesses(
  t: ExecutionContext,
  dir: string,
  size: number,
  count: number,
): Promise<Remote[]> {
  const voters = await ensemble(t, dir, { size })
  const others = Array.from({ length: count - size }, () => Remote.join(t, { dir, size }))
  const all = [...voters, ...(await Promise.all(others))]
  return all.sort((a, b) => a.id - b.id)
}

test.serial(
  'the only voter dies again and again: the remaining process continues with all written data',
  async (t) => {
    const dir = temporaryDirectory(t)
    const remotes = await joinProcesses(t, dir, 1, 4)
    for (let round = 0; remotes.length > 1; round += 1) {
      await remotes.at(-1)!.call('create', `/${round}`, 'kept')
      let host = -1
      await eventually('it is told who hosts the voter', async () => {
        const statuses = await Promise.all(remotes.map((remote) => remote.call('status')))
        host = statuses.findIndex(({ id, adopted }) => id === 1 || adopted.includes(1))
        return host >= 0
      })
      await remotes.splice(host, 1)[0]!.kill()
    }
    const [last] = remotes
    await last!.call('create', '/last', 'kept')
    for (const path of ['/0', '/1', '/2', '/last']) t.is(await last!.call('data', path), 'kept')
  },
)

test.serial(
  'all three voters die at once: the others host them, and no resolved write is lost',
  async (t) => {
    const dir = temporaryDirectory(t)
    const remotes = await joinProcesses(t, dir, 3, 5)
    await remotes[0]!.call('createMany', '', 0, 200, 100)
    await Promise.all(remotes.splice(0, 3).map((voter) => voter.kill()))
    await remotes[0]!.call('create', '/after', '')
    await remotes[1]!.call('sync')
    t.is((await remotes[1]!.call('children', '/')).length, 200 + 1 + 1)
    await agreed(remotes)
  },
)

test.serial(
  'the last of three processes is a majority by itself, and gives votes back to new ones',
  async (t) => {
    const dir = temporaryDirectory(t)
    const [first, second, third] = await joinProcesses(t, dir, 3, 3)
    await Promise.all([first!.kill(), second!.kill()])
    await third!.call('create', '/alone', '')
    // It adopts the second slot too if the election takes a second, as on a busy machine.
    await eventually('it hosts one more', async () => {
      return (await third!.call('status')).adopted.length > 0
    })
    const newcomers = await Promise.all([1, 2].map(() => Remote.join(t, { dir, size: 3 })))
    t.deepEqual(
      newcomers.map(({ id }) => id).sort((a, b) => a - b),
      [1, 2],
    )
    await eventually('nothing is hosted for others', async () => {
      return (await third!.call('status')).adopted.length === 0
    })
    await newcomers[0]!.call('create', '/together', '')
    await agreed([third!, ...newcomers])
  },
)

test.serial('a stopped process keeps its slot', async (t) => {
  const dir = temporaryDirectory(t)
  const [voter, observer] = await joinProcesses(t, dir, 1, 2)
  voter!.stop()
  await observer!.call('issue', '', 0, 1)
  await eventually(
    'its silence is noticed',
    async () => !(await observer!.call('status')).established,
  )
  t.deepEqual((await observer!.call('status')).adopted, [])
  voter!.continue()
  await eventually('it goes on', async () => (await observer!.call('settled')).resolved === 1)
  t.deepEqual((await observer!.call('status')).adopted, [])
})

test.serial(
  'with one of three voters stopped and one killed, the third hosts the dead one and continues',
  async (t) => {
    const dir = temporaryDirectory(t)
    const [first, second, third] = await joinProcesses(t, dir, 3, 3)
    second!.stop()
    await third!.kill()
    await first!.call('create', '/alone', '')
    await eventually('it hosts the dead one', async () => {
      return (await first!.call('status')).adopted.join() === '3'
    })
    t.true(await first!.call('exists', '/alone'))
  },
)

test.serial(
  'with one of three databases lost, a single process continues with the other two',
  async (t) => {
    const dir = temporaryDirectory(t)
    const voters = await joinProcesses(t, dir, 3, 3)
    await voters[0]!.call('create', '/kept', 'kept')
    await Promise.all(voters.map((voter) => voter.kill()))
    for (const name of readdirSync(dir)) if (name.startsWith('1.db')) rmSync(join(dir, name))
    const last = await Remote.join(t, { dir, size: 3 })
    t.is(await last.call('data', '/kept'), 'kept')
  },
)

test.serial('a failed adoption does not affect the process that tried it', async (t) => {
  const dir = temporaryDirectory(t)
  const [voter, observer] = await joinProcesses(t, dir, 1, 2)
  await observer!.call('create', '/kept', 'kept')
  writeFileSync(join(dir, '1.lent'), 'x'.repeat(5000))
  await voter!.kill()
  await observer!.call('issue', '', 0, 1)
  await pause(3000)
  t.is(await observer!.call('data', '/kept'), 'kept')
  // A new process takes the slot itself.
  t.is((await Remote.join(t, { dir })).id, 1)
  await eventually('it goes on', async () => (await observer!.call('settled')).resolved === 1)
})

test.serial('a worker that dies repeatedly does not get the vote back', async (t) => {
  const dir = temporaryDirectory(t)
  const [voter, observer] = await joinProcesses(t, dir, 1, 2)
  await voter!.kill()
  await observer!.call('create', '/kept', 'kept')
  const { epoch } = await observer!.call('status')
  for (let round = 0; round < 3; round += 1) await (await Remote.join(t, { dir })).kill()
  t.like(await observer!.call('status'), { epoch, adopted: [1] })
})

test.serial('a process that hosts other votes ends cleanly and releases everything', async (t) => {
  const dir = temporaryDirectory(t)
  const [voter, observer] = await joinProcesses(t, dir, 1, 2)
  await voter!.kill()
  await observer!.call('create', '/kept', 'kept')
  t.is(await observer!.close(), 0)
  const next = await Remote.join(t, { dir })
  t.is(next.id, 1)
  t.is(await next.call('data', '/kept'), 'kept')
})

test.serial(
  'every process that hosts a voter is killed, then all of them at once, while the others write',
  async (t) => {
    const options = { workers: 6, size: 3, single: 1, whole: true }
    const { blows, writes, left } = await survival(t, options)
    t.is(blows.length, 2)
    t.true(writes > 0)
    t.true(left >= 2)
  },
)
