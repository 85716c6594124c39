// Whole replicas on hosts of their own, linked by TLS alone.
import { join as joinPaths } from 'node:path'
import anyTest, { type ExecutionContext, type TestFn } from 'ava'
import { join } from '../../../lib/index.js'
import type { Session } from '../../../lib/index.js'
import type { JoinOptions } from '../../../lib/app/join/join-options.js'
import { Authority, HAS_OPENSSL, type Issued } from '../../parts/tls/authority.js'
import { Remote } from '../remote.js'
import { eventually, freePorts, temporaryDirectory } from '../../support.js'
import { IS_LINUX } from '../../systems.js'

// Every address of 127.0.0.0/8 is this machine's on Linux only.
const canRun = HAS_OPENSSL && IS_LINUX
const test = (canRun ? anyTest : anyTest.skip) as TestFn

const authority = canRun ? new Authority() : (undefined as unknown as Authority)
anyTest.after.always(() => authority?.remove())

const hostOf = (id: number): string => `127.0.0.${id}`
/** Issued once, because the tests run at the same time and read the same files. */
const certificates: readonly Issued[] = canRun
  ? [1, 2, 3].map((id) => authority.issue(`m${id}`, `IP:${hostOf(id)}`))
  : []
const certificateOf = (id: number): Issued => certificates[id - 1]!

async function ensemble(
  t: ExecutionContext,
): Promise<(id: number, tls: Issued) => Promise<Session>> {
  const dir = temporaryDirectory(t)
  const port = await freePorts(1)
  const address = (id: number): string => `tcp://${hostOf(id)}:${port}`
  const peers = { 1: address(1), 2: address(2), 3: address(3) }
  return async (id, { cert, key }) => {
    const tls = { cert, key, ca: authority.ca }
    const listed: JoinOptions = {
      dir: joinPaths(dir, String(id)),
      id,
      listen: address(id),
      peers,
      tls,
    }
    const session = await join({ ...listed, readWithoutLeader: true })
    t.teardown(() => session.close())
    return session
  }
}

test('three members form an ensemble over TLS, and one whose certificate has expired waits and says why', async (t) => {
  const start = await ensemble(t)
  const old = authority.issue('old', `IP:${hostOf(3)}`, {
    from: '20200101000000Z',
    until: '20210101000000Z',
  })
  const third = await start(3, old)
  await start(1, certificateOf(1))
  await start(2, certificateOf(2))
  const waitsFor = (): string => third.replica.status().waitingFor ?? ''
  await eventually('the reason', () =>
    /refused this replica: the certificate has expired/.test(waitsFor()),
  )
  await third.close()
  const renewed = await start(3, certificateOf(3))
  await eventually('a leader', () => renewed.replica.status().established)
  await renewed.create('/a', 'over TLS')
  t.is((await renewed.getData('/a', { encoding: 'utf8' })).data, 'over TLS')
})

test('join refuses certificates that cannot be used, before it opens anything', async (t) => {
  const dir = joinPaths(temporaryDirectory(t), 'new')
  const { cert, key } = certificateOf(1)
  const refused = (tls: object): Promise<unknown> =>
    t.throwsAsync(join({ dir, tls } as JoinOptions), { code: 'BAD_ARGUMENTS' })
  await refused({ cert, key })
  await refused({ cert, key: '/nowhere.pem', ca: authority.ca })
})

test('a further process on the machine of a member joins by the same certificate, without a secret', async (t) => {
  const port = await freePorts(1)
  const listen = `tcp://${hostOf(1)}:${port}`
  const tls = { ...certificateOf(1), ca: authority.ca }
  const options = { dir: temporaryDirectory(t), id: 1, listen, peers: { 1: listen }, tls }
  const member = await Remote.join(t, options)
  const beside = await Remote.join(t, options)
  t.like(await beside.call('status'), { role: 'observing', voter: false })
  t.is(await member.close(), 0)
  await eventually('it has the vote', async () => (await beside.call('status')).adopted.includes(1))
  t.is(await beside.close(), 0)
})

test('while plain links are allowed, members without TLS take part', async (t) => {
  const dir = temporaryDirectory(t)
  const port = await freePorts(1)
  const address = (id: number): string => `tcp://${hostOf(id)}:${port}`
  const peers = { 1: address(1), 2: address(2), 3: address(3) }
  const optionsOf = (id: number): JoinOptions => {
    return {
      dir: joinPaths(dir, String(id)),
      id,
      listen: address(id),
      peers,
      secret: 'the secret of the test',
    }
  }
  const tls = { ...certificateOf(1), ca: authority.ca, allowPlain: true }
  const sessions = await Promise.all([
    join({ ...optionsOf(1), tls }),
    join(optionsOf(2)),
    join(optionsOf(3)),
  ])
  t.teardown(() => Promise.all(sessions.map((session) => session.close())))
  await sessions[0].create('/a', 'from both')
  await sessions[1].sync()
  t.truthy(await sessions[1].exists('/a'))
})
