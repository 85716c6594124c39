/** Members on the last release and on today's code form one ensemble, in any mix. */
import { rmSync } from 'node:fs'
import type * as Library from '../../../lib/index.js'
import { refusalOf } from '../../../lib/core/protocol/change-refusal.js'
import type { Outcome } from '../../../lib/core/protocol/request.js'
import { SUPERUSER } from '../../../lib/app/api/auth.js'
import { remoteSessions } from '../../../lib/app/view/gateway-sessions.js'
import { OPEN, RawClient } from '../../parts/gateway/raw-client.js'
import { listed } from '../listed.js'
import { Remote } from '../remote.js'
import { eventually, temporaryDirectory } from '../../support.js'
import { TODAY } from './builds.js'
import type { Build } from './builds.js'
import { Ensemble } from './ensemble.js'
import { LAST, V0_1_0, V0_1_0_EARLY, test } from './test.js'

function otherThan(build: Build): Build {
  return build === TODAY ? LAST : TODAY
}

test('voters and observers on both builds continue to write, in any mix and under any leader', async (t) => {
  const ensemble = await Ensemble.create(t, { form: 'tcp', voters: 3, observers: 2 })
  for (const place of ensemble.places) ensemble.start(place, place === 5 ? TODAY : LAST)
  await ensemble.written()
  const leaders = new Set<Build>()
  // Each step changes the build of one voter. The steps cover every mix of builds once.
  for (const [index, place] of [1, 2, 1, 3, 1, 2, 1].entries()) {
    const build = otherThan(ensemble.member(place).build)
    await ensemble.member(place).end(index % 2 === 0 ? 'leave' : 'kill')
    // Voter 1 loses its files each time, and with them its vote.
    if (place === 1) rmSync(ensemble.directoryOf(place), { recursive: true })
    const member = ensemble.start(place, build)
    await ensemble.written()
    const isCaughtUp = (): boolean => {
      const { status, metrics } = member.report ?? {}
      return status?.voter === true && Number(metrics?.diffs) > 0
    }
    await ensemble.until('it has caught up by the log, and votes', isCaughtUp)
    const builds = new Set([1, 2, 3].map((voter) => ensemble.member(voter).build))
    if (builds.size === 2) leaders.add(ensemble.member(await ensemble.leader()).build)
  }
  t.is(leaders.size, 2, 'each build leads a mixed ensemble')
  t.deepEqual((await ensemble.tally()).failures, [])
})

test('a leader that has trimmed its log sends a snapshot to a member on the other build', async (t) => {
  const ensemble = await Ensemble.create(t, { form: 'unix', voters: 1, observers: 1 })
  const startObserver = async (build: Build): Promise<void> => {
    const observer = ensemble.start(2, build)
    await ensemble.written()
    const hasSnapshot = (): boolean => observer.report?.metrics.snapshotsReceived === 1
    await ensemble.until('it has got a snapshot', hasSnapshot)
  }
  ensemble.start(1, LAST, true)
  await ensemble.written()
  await startObserver(TODAY)
  await ensemble.replace(1, TODAY, 'leave')
  await ensemble.member(2).end('leave')
  rmSync(ensemble.directoryOf(2), { recursive: true })
  await startObserver(LAST)
  t.deepEqual((await ensemble.tally()).failures, [])
})

// The last voter to come is the first leader.
for (const builds of [
  [TODAY, TODAY, V0_1_0_EARLY],
  [V0_1_0_EARLY, TODAY, TODAY],
]) {
  const names = builds.map(({ name }) => name).join(', ')
  test(`the voters do not change while one is on the first release (${names})`, async (t) => {
    const ensemble = await Ensemble.create(t, { form: 'unix', voters: 3 })
    for (const place of ensemble.places) ensemble.start(place, builds[place - 1] ?? TODAY)
    await ensemble.written()
    const member = ensemble.member(2)
    member.send('change')
    await ensemble.until('the change is answered', () => member.report?.refusal !== undefined)
    t.is(member.report?.refusal, 'RECONFIG_DISABLED')
    await ensemble.written()
    t.deepEqual((await ensemble.tally()).failures, [])
  })
}

for (const from of [LAST, TODAY]) {
  const to = otherThan(from)
  test(`a client's session moves from a killed server on build ${from.name} to one on build ${to.name}`, async (t) => {
    const ensemble = await Ensemble.create(t, { form: 'shared', voters: 1, observers: 1 })
    // The only voter is the first to come.
    ensemble.start(1, from)
    await ensemble.written()
    ensemble.start(2, to)
    await ensemble.written()
    const servers = ensemble.places.map((place) => ensemble.member(place))
    for (const server of servers) server.send('serve')
    await ensemble.until('both serve', () => servers.every(({ report }) => report?.port))
    const [port = 0, nextPort = 0] = servers.map(({ report }) => report?.port)
    const client = await RawClient.connected(port, { timeoutMs: 40_000 })
    const mine = { kind: 'create', path: '/mine', data: undefined, acl: OPEN, flags: 1 } as const
    await client.ask(mine)
    const { sessionId = 0, password } = client.session ?? {}
    await ensemble.member(1).end('kill')

    let moved = client
    // A server without a leader refuses the connection.
    await ensemble.until('it is served again', async () => {
      moved = await RawClient.open(nextPort)
      moved.session = await moved.greet({ sessionId, password })
      return moved.session !== undefined
    })
    t.teardown(() => moved.destroy())
    t.is(moved.session?.sessionId, sessionId)
    const { body } = await moved.ask({ kind: 'getEphemerals', prefix: '' })
    t.deepEqual(body?.kind === 'getEphemerals' ? body.paths : [], ['/mine'])
  })
}

test('the first release follows a leader whose database was once started with wrong peers', async (t) => {
  const root = temporaryDirectory(t)
  const start = (ids: number[]): Promise<Remote[]> =>
    Promise.all(ids.map((id) => Remote.join(t, listed(root, id))))
  const [first, second, third] = await start([1, 2, 3])
  await third!.kill()
  const options = listed(root, 3)
  rmSync(options.dir, { recursive: true })
  const misled = await Remote.join(t, {
    ...options,
    peers: { ...options.peers, 4: `unix:${root}/4.sock` },
  })
  await eventually('it votes', async () => (await misled.call('status')).voter)
  // The second lacks this write, so the third leads next.
  await second!.kill()
  await misled.call('create', '/kept', '')
  await Promise.all([first!.kill(), misled.kill()])
  await start([2, 3])
  const { join }: typeof Library = await import(`${V0_1_0_EARLY.library}index.js`)
  const zk = await join({ ...listed(root, 1), signal: AbortSignal.timeout(60_000) })
  t.teardown(() => zk.close())
  t.truthy(zk.existsSync('/kept'))
})

test('a member on the first release understands a refusal by the limit on the state', async (t) => {
  const base = temporaryDirectory(t)
  const peers = { 1: `unix:${base}/1.sock` }
  const start = async (build: Build, id: number, more: object): Promise<Library.Session> => {
    const { join } = (await import(`${build.library}index.js`)) as typeof Library
    const listen = `unix:${base}/${id}.sock`
    const zk = await join({
      dir: `${base}/${id}`,
      id,
      listen,
      peers,
      sessionTimeout: 60_000,
      ...more,
    })
    t.teardown(() => zk.close())
    return zk
  }
  const leader = await start(TODAY, 1, { maxStateBytes: 100_000 })
  const old = await start(V0_1_0_EARLY, 2, { observer: true })
  const data = Buffer.alloc(100_000)
  await t.throwsAsync(old.create('/a', data), { code: 'QUOTA_EXCEEDED' })
  const refused = await t.throwsAsync(old.transaction().create('/a').create('/b', data).commit())
  t.like(refused, { code: 'QUOTA_EXCEEDED', index: 0 })
  await old.create('/small')
  await leader.sync()
  await old.sync()
  t.is(old.replica.metrics()['reloads'], 0)
})

test('0.1.0 follows and then leads with the line of an observer and an ACL of certificates', async (t) => {
  const root = temporaryDirectory(t)
  const peers = { 1: `unix:${root}/1.sock` }
  const start = async (build: Build, id: number): Promise<Library.Session> => {
    const { join } = (await import(`${build.library}index.js`)) as typeof Library
    const place = { dir: `${root}/${id}`, id, listen: `unix:${root}/${id}.sock`, peers }
    const zk = await join({ ...place, observer: id !== 1, sessionTimeout: 60_000 })
    t.teardown(() => zk.close({ timeout: 0 }))
    return zk
  }
  const change = (zk: Library.Session): Promise<Outcome> => {
    const add = { id: 9, address: 'tcp://127.0.0.1:2888', electionPort: 3888, isObserver: true }
    const client = { auth: [SUPERUSER], onEvent: () => undefined, onEnd: () => undefined }
    return remoteSessions(zk.replica)
      .open(60_000, client)
      .then(
        (session) =>
          new Promise((resolve) =>
            session.request({ kind: 'reconfigure', version: -1, add }, resolve),
          ),
      )
  }
  const leader = await start(TODAY, 1)
  await leader.create('/private', '', { acl: [{ perms: 31, scheme: 'x509', id: 'CN=client' }] })
  t.like(await change(leader), { kind: 'ok' })
  const old = await start(V0_1_0, 2)
  await t.throwsAsync(old.getData('/private'), { code: 'NO_AUTH' })
  await old.close()
  await leader.close()

  const oldLeader = await start(V0_1_0, 1)
  const observer = await start(TODAY, 2)
  t.deepEqual(oldLeader.replica.status().voters, [1])
  await t.throwsAsync(observer.setData('/private', 'x'), { code: 'NO_AUTH' })
  const refused = await change(observer)
  t.is(refused.kind === 'error' && refusalOf(refused.code), 'RECONFIG_DISABLED')
})
