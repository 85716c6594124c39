/** Sessions of real replicas: several of them, without a quorum, and on a disk that is full. */
import { execFileSync, spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import ava from 'ava'
import type { ExecutionContext } from 'ava'
import { listed } from '../listed.js'
import { Remote, RemoteError, agreed, ensemble, sorted } from '../remote.js'
import { eventually, pause, temporaryDirectory } from '../../support.js'

/** The tests run serially, because each starts several processes. */
const test = ava.serial

async function codeOf(promise: Promise<unknown>): Promise<string> {
  return promise.then(
    () => 'RESOLVED',
    (error: unknown) => (error instanceof RemoteError ? error.code : String(error)),
  )
}

/** Three members with separate directories: no process can host another one's vote. */
function threeListed(t: ExecutionContext, dir: string): Promise<Remote[]> {
  return Promise.all([1, 2, 3].map((id) => Remote.join(t, listed(dir, id))))
}

async function statesOf(remote: Remote, number = 0): Promise<string[]> {
  const seen = await remote.call('states')
  return seen.filter(({ session }) => session === number).map(({ state }) => state)
}

test('sessions of one replica end independently, and all end with the first', async (t) => {
  const remotes = await ensemble(t, temporaryDirectory(t))
  const [remote, , other] = await sorted(remotes)
  const second = await remote.call('openSession', 60_000)
  const third = await remote.call('openSession', 5000)
  // A session with such a short timeout may expire at any moment.
  const brief = await remote.call('openSession', 1)
  t.deepEqual([second.timeout, third.timeout, brief.timeout], [60_000, 5000, 500])
  t.is(new Set([second.session, third.session, brief.session]).size, 3)
  for (const number of [0, 1, 2]) {
    await remote.call('create', `/${number}`, '', { ephemeral: true }, number)
  }
  await remote.call('closeSession', 1)
  await other!.call('sync')
  t.deepEqual((await other!.call('children', '/')).toSorted(), ['0', '2', 'zookeeper'])
  t.is(await codeOf(remote.call('create', '/x', '', {}, 1)), 'SESSION_CLOSED')
  await pause(third.timeout + 1000)
  await eventually('it lives on', async () => (await remote.call('state', 2)).alive)
  t.false((await statesOf(remote, 2)).includes('expired'))

  await remote.call('close')
  t.deepEqual(await remote.call('state', 2), { state: 'closed', alive: false })
  await other!.call('sync')
  t.deepEqual(await other!.call('children', '/'), ['zookeeper'])
  t.is(await remote.release(), 0)
})

test('until the quorum returns, a session is suspended, serves reads from memory and queues writes', async (t) => {
  const dir = temporaryDirectory(t)
  const remotes = await threeListed(t, dir)
  const [leader, first, second] = await sorted(remotes)
  await leader.call('create', '/a', 'before')
  await agreed(remotes)
  await Promise.all([first!.kill(), second!.kill()])
  await eventually('it is suspended', async () => {
    return (await leader.call('state')).state === 'suspended'
  })
  t.is(await leader.call('data', '/a'), 'before')
  const waiting = leader.call('setData', '/a', 'after')
  t.is((await leader.call('status')).leader, undefined)

  await Remote.join(t, listed(dir, first!.id))
  await waiting
  t.is(await leader.call('data', '/a'), 'after')
  t.deepEqual((await statesOf(leader)).slice(0, 3), ['connected', 'suspended', 'connected'])
})

test('without a leader a join with readWithoutLeader answers from the disk, and its session is committed later', async (t) => {
  const dir = temporaryDirectory(t)
  const remotes = await threeListed(t, dir)
  await remotes[0]!.call('create', '/a', 'kept')
  await agreed(remotes)
  await Promise.all(remotes.map((remote) => remote.close()))
  const alone = Remote.start(t)
  await alone.join({ ...listed(dir, 1), readWithoutLeader: true })
  t.is((await alone.call('states'))[0]?.state, 'suspended')
  t.is((await alone.call('status')).leader, undefined)
  // Nothing on the disk says that the end of its log was committed.
  await Remote.join(t, listed(dir, 2))
  await eventually('it is connected', async () => (await alone.call('state')).state === 'connected')
  t.is(await alone.call('data', '/a'), 'kept')
})

function canMount(): boolean {
  const dir = mkdtempSync(join(tmpdir(), 'vivarium-'))
  const isMounted = spawnSync('mount', ['-t', 'tmpfs', 'tmpfs', dir]).status === 0
  if (isMounted) execFileSync('umount', [dir])
  rmSync(dir, { recursive: true })
  return isMounted
}

const withSmallDisk = canMount() ? test : test.skip

/** Mounts a small disk, and returns its directory. */
function smallDisk(t: ExecutionContext, megabytes: number): string {
  const dir = temporaryDirectory(t)
  execFileSync('mount', ['-t', 'tmpfs', '-o', `size=${megabytes}m`, 'tmpfs', dir])
  t.teardown(() => execFileSync('umount', ['-l', dir]))
  return dir
}

withSmallDisk(
  'a replica with a full disk reports its failure, its process lives, and the others continue',
  async (t) => {
    const disk = smallDisk(t, 12)
    const dir = temporaryDirectory(t)
    const where = (id: number) => ({
      ...listed(dir, id),
      ...(id === 1 ? { dir: join(disk, '1') } : {}),
    })
    mkdirSync(join(disk, '1'))
    const remotes = await Promise.all([1, 2, 3].map((id) => Remote.join(t, where(id))))
    const [full, second, third] = remotes
    await second!.call('create', '/a', '')
    await second!.call('createMany', '/a', 0, 100, 100)
    await agreed(remotes)
    writeFileSync(join(disk, 'ballast'), Buffer.alloc(11 * 2 ** 20))

    await second!.call('setMany', '/a', 200, 10_000)
    await eventually('it has failed', async () => (await full!.call('state')).state === 'failed')
    const failures = (await full!.call('states')).slice(-1)
    t.is(failures[0]?.code, 'REPLICA_FAILED')
    t.is(await codeOf(full!.call('setData', '/a', '')), 'REPLICA_FAILED')
    const { error } = await full!.call('status')
    t.regex(String(error), /full|ENOSPC/i)
    await second!.call('setData', '/a', 'by two')

    t.is(await full!.close(), 1)
    rmSync(join(disk, 'ballast'))
    const back = await Remote.join(t, where(1))
    await back.call('sync')
    t.is(await back.call('data', '/a'), 'by two')
    await agreed([second!, third!, back])
  },
)

test('without a quorum a replica with several sessions closes within one timeout', async (t) => {
  const remotes = await threeListed(t, temporaryDirectory(t))
  const [leader, first, second] = await sorted(remotes)
  for (let number = 1; number <= 3; number += 1) await leader.call('openSession', 10_000)
  await Promise.all([first!.kill(), second!.kill()])
  await eventually('it is suspended', async () => {
    return (await leader.call('state')).state === 'suspended'
  })
  const { ms } = await leader.call('close', 5000)
  t.true(ms >= 5000 && ms < 2 * 5000, `${ms} ms`)
  t.is(await leader.release(), 0)
})
