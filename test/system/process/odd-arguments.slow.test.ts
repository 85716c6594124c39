/**
 * The replica's thread checks each request when it decodes it. No argument of a caller may fail
 * that check.
 */
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { serve } from '../../../lib/gateway/index.js'
import { voterAddressesOf } from '../../../lib/shell/host/known-voters.js'
import { join } from '../../../lib/index.js'
import type { Session } from '../../../lib/index.js'
import { openRemote } from '../../../lib/cli/connection/remote.js'
import { codeOf, temporaryDirectory } from '../../support.js'

const LONG = 'x'.repeat(300)

async function joined(t: ExecutionContext): Promise<Session> {
  const zk = await join({ dir: temporaryDirectory(t) })
  t.teardown(() => zk.close())
  return zk
}

test('a session timeout may have a fraction of a millisecond', async (t) => {
  const zk = await join({ dir: temporaryDirectory(t), sessionTimeout: 100_000 / 3 })
  t.teardown(() => zk.close())
  const other = await zk.replica.openSession({ timeout: 20_000.5 })
  t.is(await other.create('/a'), '/a')
})

for (const [name, text] of Object.entries({
  'is too long': LONG,
  'has lone surrogates': '\ud800'.repeat(200),
})) {
  test(`an ACL whose id or scheme ${name} is refused, and the replica goes on`, async (t) => {
    const zk = await joined(t)
    for (const identity of [
      { scheme: 'digest', id: text },
      { scheme: text, id: 'anyone' },
    ]) {
      const acl = [{ perms: 31, ...identity }]
      t.regex(String(await codeOf(zk.create('/a', '', { acl }))), /BAD_ARGUMENTS|INVALID_ACL/)
      t.regex(String(await codeOf(zk.setACL('/', acl))), /BAD_ARGUMENTS|INVALID_ACL/)
    }
    t.is(await zk.create('/a'), '/a')
  })
}

test('a member address that is too long is refused, and the replica goes on', async (t) => {
  const zk = await joined(t)
  for (const voter of [`unix:/${LONG}`, { address: 'unix:/a', client: `${LONG}:1` }])
    t.is(await codeOf(zk.replica.reconfigure({ add: { 2: voter } })), 'BAD_ARGUMENTS')
  t.is(await zk.create('/a'), '/a')
})

test('the gateway refuses a member address that is too long, and the replica goes on', async (t) => {
  const zk = await joined(t)
  const gateway = await serve(zk.replica, { port: 0 })
  t.teardown(() => gateway.close())
  const { client } = await openRemote({ connect: `127.0.0.1:${gateway.port}` })
  t.teardown(() => client.close())
  for (const joiningServers of [`server.2=unix:/${LONG}`, `server.2=unix:/a;${LONG}:1`]) {
    const request = {
      joiningServers,
      leavingServers: undefined,
      newMembers: undefined,
      curConfigId: -1,
    }
    t.is(await codeOf(client.request({ kind: 'reconfig', ...request })), 'BAD_ARGUMENTS')
  }
  t.is(await zk.create('/a'), '/a')
})

test('a hole in the array of a multi or an ACL is refused with a code', async (t) => {
  const zk = await joined(t)
  const sparse = Object.assign([], { length: 1 })
  t.is(await codeOf(zk.multi(sparse)), 'BAD_ARGUMENTS')
  t.is(await codeOf(zk.setACL('/', sparse)), 'BAD_ARGUMENTS')
})

test('a handshake leaves out an address that would make the other member refuse it', (t) => {
  const voters = ['tcp://a:1', 'tcp://udp4:1', 'tcp://[1]:1'].map((address, index) => ({
    id: index + 1,
    address,
  }))
  t.deepEqual(voterAddressesOf(voters), [[1, 'tcp://a:1']])
})
