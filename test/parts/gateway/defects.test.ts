// A defect of the gateway fails one request. The operator gets a warning, and the client keeps its connection.
import test from 'ava'
import { WIRE_ERROR } from '../../../lib/shell/jute/opcodes.js'
import { JuteWriter } from '../../../lib/shell/jute/writer.js'
import { warningsLike } from '../../support.js'
import { linkOf, simulated } from '../client/simulated.js'
import { FakeSessions } from './fake-sessions.js'
import { client, gatewayOver } from './support.js'

test.serial('a read that meets a defect gets SYSTEMERROR, and one warning names it', async (t) => {
  const warnings = warningsLike(t, /the gateway had an internal error/)
  const sessions = new FakeSessions()
  const gate = await gatewayOver(t, sessions)
  const raw = await client(t, gate.port)
  sessions.last.defect = new RangeError('a defect')
  for (const path of ['/a', '/b'])
    t.is(await raw.err({ kind: 'exists', path, watch: false }), WIRE_ERROR.SYSTEM_ERROR)
  t.is(await raw.err({ kind: 'ping' }), 0)
  t.is(gate.refusals()['INTERNAL_ERROR'], 2)
  t.like(gate.connections(), [{ outstanding: 0 }])
  const [first = '', ...more] = await warnings()
  t.regex(first, /its exists request with SYSTEMERROR: .*a defect \(at .*defects\.test\./)
  t.deepEqual(more, [])
})

test.serial('a write that cannot be passed on gets SYSTEMERROR', async (t) => {
  const sessions = new FakeSessions()
  const gate = await gatewayOver(t, sessions)
  const raw = await client(t, gate.port)
  sessions.last.request = () => {
    throw new TypeError('a defect')
  }
  t.is(await raw.err({ kind: 'delete', path: '/a', version: -1 }), WIRE_ERROR.SYSTEM_ERROR)
  t.is(await raw.err({ kind: 'ping' }), 0)
  t.like(gate.connections(), [{ outstanding: 0 }])
})

test.serial('a defect in the handshake is a warning', async (t) => {
  const warnings = warningsLike(t, /internal error .* has closed the connection: .*no session/)
  const sessions = new FakeSessions()
  sessions.open = () => Promise.reject(new TypeError('no session'))
  const gate = await gatewayOver(t, sessions)
  await t.throwsAsync(client(t, gate.port))
  t.is((await warnings()).length, 1)
})

test.serial('an answer that cannot be encoded fails only its own call', async (t) => {
  const { client: zk, other } = await simulated(t)
  await Promise.all(['/a', '/b', '/c', '/d'].map((path) => zk.patient.create(path)))
  await other.create('/bad', 'x'.repeat(12_345))
  // oxlint-disable-next-line typescript/unbound-method
  const { int } = JuteWriter.prototype
  t.teardown(() => void (JuteWriter.prototype.int = int))
  JuteWriter.prototype.int = function (value) {
    // The defect concerns only the stat of a znode with that many bytes.
    int.call(this, value === 12_345 && new Error().stack?.includes('writeStat') ? 2 ** 31 : value)
  }
  const states: string[] = []
  zk.on('state', (state) => states.push(state))
  const results = await Promise.allSettled([
    zk.patient.setData('/a', '1'),
    zk.patient.setData('/bad', 'y'.repeat(12_345)),
    zk.patient.setData('/b', '1'),
    zk.patient.exists('/bad'),
  ])
  t.deepEqual(
    results.map((result) => (result.status === 'rejected' ? result.reason.code : 'done')),
    ['done', 'OUTCOME_UNKNOWN', 'done', 'RUNTIME_INCONSISTENCY'],
  )
  for (const path of ['/a', '/b', '/a', '/b']) await zk.patient.setData(path, '2')
  t.like([await zk.exists('/a'), await zk.exists('/b')], [{ version: 3 }, { version: 3 }])
  t.true(linkOf(zk).isConnected)
  t.deepEqual(states, [])
})
