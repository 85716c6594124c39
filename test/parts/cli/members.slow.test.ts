// The commands for listed members, on a member's machine and without a gateway.
import { writeFileSync } from 'node:fs'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { join } from '../../../lib/index.js'
import type { Session } from '../../../lib/index.js'
import { eventually, freePorts, temporaryDirectory, withoutSlowWarnings } from '../../support.js'
import { jsonOf, vivarium } from './support.js'

const secret = 'the secret of the test'

interface Machines {
  readonly address: (id: number) => string
  /** Starts a member whose `peers` name only member 1. */
  readonly start: (id: number) => Promise<Session>
  /** The options for a command on the machine of that member. */
  readonly at: (id: number) => string[]
}

async function machines(t: ExecutionContext): Promise<Machines> {
  const base = temporaryDirectory(t)
  const port = await freePorts(3)
  const address = (id: number): string => `tcp://127.0.0.1:${port + id - 1}`
  writeFileSync(`${base}/secret`, secret, { mode: 0o600 })
  const start = async (id: number): Promise<Session> => {
    const member = { id, listen: address(id), peers: { 1: address(1) }, observer: id !== 1 }
    const zk = await join({ dir: `${base}/${id}`, ...member, secret })
    t.teardown(() => zk.close({ timeout: 0 }))
    return zk
  }
  const at = (id: number): string[] => ['--dir', `${base}/${id}`, '--secret-file', `${base}/secret`]
  return { address, start, at }
}

test.serial('members are added and removed by the directory of any member', async (t) => {
  const { address, start, at } = await machines(t)
  await start(1)
  const [second] = await Promise.all([start(2), start(3)])
  const change = async (id: number, ...words: string[]): Promise<unknown> => {
    const { code, stdout, stderr } = await vivarium(['member', ...words, ...at(id), '--json'])
    t.is(code, 0, stderr)
    return jsonOf(stdout)[0]
  }
  const voters = (...ids: number[]): unknown => {
    return { voters: ids.map((id) => ({ id, address: address(id) })) }
  }
  t.deepEqual(await change(1, 'add', `2=${address(2)}`), voters(1, 2))
  // The new member's own directory.
  t.deepEqual(await change(3, 'add', `3=${address(3)}`), voters(1, 2, 3))
  // The leader, from its own directory.
  t.deepEqual(await change(1, 'remove', '1'), voters(2, 3))
  // No member of the option `peers` is left.
  t.deepEqual(await change(2, 'remove', '3'), voters(2))
  await eventually('it votes alone', () => second.replica.status().voters.join() === '2')
  await second.create('/served', '')
})

test.serial('a command that has missed a change of the members still joins', async (t) => {
  const { address, start, at } = await machines(t)
  const first = await start(1)
  const second = await start(2)
  t.like(await vivarium(['create', '/before', ...at(2)]), { code: 0 })
  await first.replica.reconfigure({ add: { 2: address(2) } })
  await second.replica.reconfigure({ remove: [1] })
  const { code, stderr } = await vivarium(['create', '/after', ...at(2)])
  t.deepEqual([code, withoutSlowWarnings(stderr)], [0, ''])
})

test.serial('a command that could not join does not lock out later commands', async (t) => {
  const { address, start, at } = await machines(t)
  const first = await start(1)
  const wrong = `${temporaryDirectory(t)}/wrong`
  writeFileSync(wrong, 'another secret of the test', { mode: 0o600 })
  t.like(await vivarium(['create', '/before', ...at(1).slice(0, 3), wrong]), { code: 3 })
  await start(2)
  await first.replica.reconfigure({ add: { 2: address(2) } })
  const { code, stderr } = await vivarium(['create', '/after', ...at(1)])
  t.deepEqual([code, withoutSlowWarnings(stderr)], [0, ''])
})

test.serial('a refused change by a directory says why, and changes nothing', async (t) => {
  const { address, start, at } = await machines(t)
  const zk = await start(1)
  const add = ['member', 'add', `2=${address(2)}`]
  const absent = await vivarium([...add, ...at(1)])
  t.is(absent.code, 1, absent.stderr)
  t.regex(absent.stderr, /NEW_CONFIG_NO_QUORUM/)
  t.regex(
    (await vivarium([...add, ...at(1).slice(0, 2)])).stderr,
    /set VIVARIUM_SECRET, or pass --secret-file/,
  )
  t.is((await vivarium([...add, ...at(1), '--auth', 'digest:a:b'])).code, 2)
  t.regex((await vivarium(['member', 'size', '3', ...at(1)])).stderr, /add and remove members/)
  t.deepEqual(zk.replica.status().voters, [1])
})

test.serial('`import` needs only the directory of a listed member', async (t) => {
  const { start, at } = await machines(t)
  const zk = await start(1)
  await zk.createPath('/from/a', 'x')
  const { stdout } = await vivarium(['export', '/from', ...at(1).slice(0, 2)])
  const { code, stderr } = await vivarium(['import', '/to', ...at(1)], stdout)
  t.is(code, 0, stderr)
  t.is((await zk.getData('/to/a', { encoding: 'utf8' })).data, 'x')
})

test.serial(
  'members whose own line has a wildcard are listed at their real addresses',
  async (t) => {
    const base = temporaryDirectory(t)
    const port = await freePorts(3)
    const address = (id: number, host = 'localhost'): string => `tcp://${host}:${port + id - 1}`
    const members = await Promise.all(
      [1, 2, 3].map(async (id) => {
        const listen = address(id, '0.0.0.0')
        const peers = { 1: address(1), 2: address(2), 3: address(3), [id]: listen }
        const zk = await join({ dir: `${base}/${id}`, id, listen, peers, secret })
        t.teardown(() => zk.close({ timeout: 0 }))
        return zk.replica
      }),
    )
    const [kept, removed] = members.filter((each) => each.status().role === 'following')
    const { id: gone } = removed!.status()
    t.deepEqual(
      await kept!.reconfigure({ remove: [gone] }),
      [1, 2, 3].filter((id) => id !== gone).map((id) => ({ id, address: address(id) })),
    )
  },
)

test.serial('a member that is added before its start is refused with the cause', async (t) => {
  const { address, start, at } = await machines(t)
  await start(1)
  const add = ['member', 'add', `2=${address(2)}`, ...at(1)]
  const { code, stderr } = await vivarium(add)
  t.is(code, 1)
  t.regex(stderr, /NEW_CONFIG_NO_QUORUM \(-13\): .*connected and in sync. Start a new member first/)
  t.regex((await vivarium(['member', 'remove', '1', ...at(1)])).stderr, /the last voter cannot/)
  await start(2)
  t.like(await vivarium(add), { code: 0 })
})
