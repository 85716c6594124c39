// How a command finds a server, how long it tries, and what it does when the server is lost.
import test from 'ava'
import { openRemote } from '../../../lib/cli/connection/remote.js'
import { FakeSessions } from '../gateway/fake-sessions.js'
import { scriptedServer, welcome } from '../gateway/scripted-server.js'
import { gatewayOver, until } from '../gateway/support.js'

test('a command waits for the end of an election, but not longer than --timeout', async (t) => {
  const sessions = new FakeSessions()
  const gateway = await gatewayOver(t, sessions)
  const connect = `127.0.0.1:1,127.0.0.1:${gateway.port}`
  sessions.isServing = false
  await t.throwsAsync(openRemote({ connect, timeout: '200ms' }), { code: 'CONNECTION_LOSS' })
  const opening = openRemote({ connect, timeout: '60000ms' })
  const before = gateway.refusals()['NOT_SERVING'] ?? 0
  await until(() => (gateway.refusals()['NOT_SERVING'] ?? 0) > before + 2)
  sessions.isServing = true
  const remote = await opening
  // Attempts at servers that refused the client do not count as the end of the connection.
  await t.notThrowsAsync(remote.client.request({ kind: 'whoAmI' }))
  await gateway.close()
})

test('if no server listens, a command fails at once', async (t) => {
  const opening = openRemote({ connect: '127.0.0.1:1', timeout: '60000ms' })
  await t.throwsAsync(opening, { code: 'CONNECTION_LOSS' })
})

test('if a command ends while no server is reachable, its session is closed at the next one', async (t) => {
  const sessions = new FakeSessions()
  const gateway = await gatewayOver(t, sessions)
  const remote = await openRemote({ connect: `127.0.0.1:${gateway.port}` })
  void remote.client.keepAlive()
  sessions.isServing = false
  sessions.last.client.onEnd('failed')
  await until(() => (gateway.refusals()['NOT_SERVING'] ?? 0) > 0)
  const closing = remote.close()
  sessions.isServing = true
  await until(() => sessions.last.writes.length === 1)
  t.deepEqual(sessions.last.writes[0]?.body, { kind: 'closeSession' })
  sessions.last.settle(1001)
  await closing
})

// The handshake has the same short timeout, so no other test may block this thread meanwhile.
test.serial(
  'a command waits for the end of its session, but not longer than --timeout',
  async (t) => {
    const { port } = await scriptedServer(t, () => undefined, welcome(600_000))
    const remote = await openRemote({ connect: `127.0.0.1:${port}`, timeout: '500ms' })
    await remote.close()
    await t.throwsAsync(remote.client.request({ kind: 'whoAmI' }), { code: 'CONNECTION_LOSS' })
  },
)
