/** Clients of ZooKeeper read, watch and change the list of voters. */
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join as joinPath } from 'node:path'
import { serve } from '../../../lib/gateway/index.js'
import { join } from '../../../lib/app/join/join.js'
import type { Session } from '../../../lib/app/session/session.js'
import { digestIdentity } from '../../../lib/app/api/auth.js'
import { eventually, freePorts, temporaryDirectory } from '../../support.js'
import type { RawClient } from './raw-client.js'
import { client, served } from './support.js'
import { SECRET, addressIn } from '../../system/listed.js'

interface Listed {
  readonly members: readonly Session[]
  readonly addressOf: (id: number) => string
  readonly port: number
}

/** One voter with a gateway, and observers. Each has its own directory. */
async function listed(t: ExecutionContext, observers: number): Promise<Listed> {
  const dir = mkdtempSync(joinPath(tmpdir(), 'vivarium-'))
  const addressOf = (id: number): string => addressIn(dir, id)
  const peers = { 1: addressOf(1) }
  const members: Session[] = []
  t.teardown(async () => {
    await Promise.all(members.map((session) => session.close()))
    rmSync(dir, { recursive: true })
  })
  for (let id = 1; id <= observers + 1; id += 1) {
    const own = { dir: joinPath(dir, String(id)), id, listen: addressOf(id), secret: SECRET }
    members.push(await join({ ...own, peers, observer: id > 1 }))
  }
  const superDigest = digestIdentity('super', 'admin').id
  const gateway = await serve(members[0]!.replica, { port: 0, superDigest })
  t.teardown(() => gateway.close())
  // The list of voters writes a TCP address with a second port.
  const inList = (id: number): string =>
    addressOf(id).replace(/^tcp:..(.*:(\d+))$/, (_, own, port) => `${own}:${Number(port) + 1000}`)
  return { members, addressOf: inList, port: gateway.port }
}

interface Change {
  readonly joining?: string
  readonly leaving?: string
  readonly members?: string
  readonly version?: number
}

function reconfig(raw: RawClient, { joining, leaving, members, version = -1 }: Change) {
  return raw.ask({
    kind: 'reconfig',
    joiningServers: joining,
    leavingServers: leaving,
    newMembers: members,
    curConfigId: version,
  })
}

async function login(raw: RawClient): Promise<void> {
  await raw.ask({ kind: 'auth', type: 0, scheme: 'digest', auth: Buffer.from('super:admin') })
}

test('the superuser adds and removes voters, and all clients can read and watch the list', async (t) => {
  const { members, addressOf, port } = await listed(t, 2)
  const raw = await client(t, port)
  const joining = [2, 3].map((id) => `server.${id}=${addressOf(id)}:participant;${2180 + id}`)
  t.is((await reconfig(raw, { joining: joining.join() })).err, -102, 'nobody in particular')
  const path = '/zookeeper/config'
  const watcher = await client(t, port)
  t.is((await watcher.ask({ kind: 'getData', path, watch: true })).err, 0)
  await login(raw)
  const both = await reconfig(raw, { joining: joining.join() })
  t.is(both.err, 0)
  const body = both.body as { data: Uint8Array; stat: { mzxid: number; version: number } }
  const lines = Buffer.from(body.data).toString().split('\n')
  t.deepEqual(lines, [
    `server.1=${addressOf(1)}:participant`,
    ...joining,
    `version=${Number(body.stat.mzxid).toString(16)}`,
  ])
  t.is(body.stat.version, -1)
  t.is(await watcher.line(), `NodeDataChanged ${path}`)
  await eventually('member 3 knows it', () => members[2]?.replica.status().voters.length === 3)
  t.deepEqual(members[2]?.replica.status().voters, [1, 2, 3])
  // If a request contains the version that the client has seen, it must be the present one.
  const mzxid = Number(body.stat.mzxid)
  t.is((await reconfig(raw, { leaving: '3', version: mzxid - 1 })).err, -103)
  t.is((await reconfig(raw, { leaving: '3', version: mzxid })).err, 0)
  // This request replaces the whole list.
  t.is((await reconfig(raw, { members: lines.slice(0, 1).join() })).err, 0)
  t.deepEqual(members[0]?.replica.status().voters, [1])
})

test('an invalid change of the voters is refused, in ZooKeeper’s order of checks', async (t) => {
  const { port, addressOf } = await listed(t, 0)
  const raw = await client(t, port)
  await login(raw)
  const err = async (change: Change): Promise<number> => (await reconfig(raw, change)).err
  t.is(await err({}), -8)
  t.is(await err({ joining: 'server.2=nowhere' }), -8)
  t.is(await err({ joining: 'server.2=nowhere', version: 77 }), -103, 'the version comes first')
  t.is(await err({ leaving: 'one' }), -8)
  t.is(await err({ leaving: '1' }), -8, 'the last voter')
  t.is(await err({ joining: `server.2=${addressOf(2)}`, members: 'server.1=a:1:1' }), -8)
  t.is(await err({ joining: 'server.2=127.0.0.1:70000:2888' }), -8)
  t.is(await err({ joining: `server.2=${addressOf(2)}` }), -13, 'it does not run')
  const after = await raw.ask({ kind: 'exists', path: '/', watch: false })
  t.is(after.err, 0, 'later requests are answered')
})

test('a member with an address cannot be added to a shared directory', async (t) => {
  const { port } = await served(t, { superDigest: digestIdentity('super', 'admin').id })
  const raw = await client(t, port)
  await login(raw)
  t.is((await reconfig(raw, { joining: 'server.2=host:1:1:participant;1' })).err, -123)
})

test('the last voters of a shared directory can be named in any order to remove them', async (t) => {
  const zk = await join({ dir: temporaryDirectory(t) })
  t.teardown(() => zk.close())
  await zk.replica.reconfigure({ size: 3 })
  const superDigest = digestIdentity('super', 'admin').id
  const gateway = await serve(zk.replica, { port: 0, superDigest })
  t.teardown(() => gateway.close())
  const raw = await client(t, gateway.port)
  await login(raw)
  t.is((await reconfig(raw, { leaving: '2,3' })).err, 0)
  t.deepEqual(zk.replica.status().voters, [1])
})

function linesOf({ body }: { readonly body?: unknown }): string[] {
  const { data } = body as { readonly data: Uint8Array }
  return Buffer.from(data).toString().split('\n').slice(0, -1)
}

test('the superuser lists and removes observers, which need not run', async (t) => {
  const { port, addressOf, members } = await listed(t, 0)
  const raw = await client(t, port)
  const voter = `server.1=${addressOf(1)}:participant`
  const [eight, nine] = ['server.8=a:1:2:observer', 'server.9=0.0.0.0:1234:2345:observer;3456']
  t.is((await reconfig(raw, { joining: nine })).err, -102)
  await login(raw)
  t.deepEqual(linesOf(await reconfig(raw, { joining: `${nine},${eight}` })), [voter, eight, nine])
  t.deepEqual(members[0]?.replica.status().voters, [1])
  t.is((await reconfig(raw, { joining: eight, version: 77 })).err, -103)
  t.is((await reconfig(raw, { joining: 'server.1=a:1:2:observer' })).err, -8, 'the last voter')
  t.deepEqual(linesOf(await reconfig(raw, { leaving: '8' })), [voter, nine])
  t.deepEqual(linesOf(await reconfig(raw, { members: `${eight},${voter}` })), [voter, eight])
})

test('a voter that is listed as an observer goes on without its vote, and can get it back', async (t) => {
  const port = await freePorts(2)
  const dir = temporaryDirectory(t)
  const peers = { 1: `tcp://127.0.0.1:${port}`, 2: `tcp://127.0.0.1:${port + 1}` }
  const [first, second] = await Promise.all(
    ([1, 2] as const).map((id) => {
      return join({
        dir: joinPath(dir, String(id)),
        id,
        listen: peers[id],
        peers,
        secret: 'the secret of the test',
      })
    }),
  )
  t.teardown(() => second!.close().then(() => first!.close()))
  const superDigest = digestIdentity('super', 'admin').id
  const gateway = await serve(second!.replica, { port: 0, superDigest })
  t.teardown(() => gateway.close())
  const raw = await client(t, gateway.port)
  await login(raw)
  for (const [role, voters] of [
    ['observer', [1]],
    ['participant', [1, 2]],
  ] as const) {
    const joining = `server.2=127.0.0.1:${port + 1}:7:${role}`
    let answer = await reconfig(raw, { joining })
    while (answer.err === -13) answer = await reconfig(raw, { joining })
    t.is(linesOf(answer)[1], joining)
    await second!.create(`/${role}`)
    t.deepEqual(second!.replica.status().voters, [...voters])
  }
})
