// A defect of the gateway fails one request. The operator gets a warning, and the client keeps its
// connection.
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { Receipts } from '../../../lib/client/session/receipts.js'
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

const BAD = 'x'.repeat(12_345)

/** From now on, the stat of a znode with as many bytes as `BAD` cannot be encoded. */
function breakEncoding(t: ExecutionContext): void {
  // oxlint-disable-next-line typescript/unbound-method
  const { int } = JuteWriter.prototype
  t.teardown(() => void (JuteWriter.prototype.int = int))
  JuteWriter.prototype.int = function (value) {
    const isBad = value === BAD.length && new Error().stack?.includes('writeStat')
    int.call(this, isBad === true ? 2 ** 31 : value)
  }
}

async function codesOf(calls: readonly Promise<unknown>[]): Promise<string[]> {
  const results = await Promise.allSettled(calls)
  return results.map((result) => (result.status === 'rejected' ? result.reason.code : 'done'))
}

test.serial('an answer that cannot be encoded fails only its own call', async (t) => {
  const { client: zk } = await simulated(t)
  await Promise.all(['/a', '/b', '/bad'].map((path) => zk.create(path)))
  breakEncoding(t)
  const states: string[] = []
  zk.on('state', (state) => states.push(state))
  const calls = [
    zk.setData('/a', '1'),
    zk.setData('/bad', BAD),
    zk.setData('/b', '1'),
    zk.exists('/bad'),
  ]
  t.deepEqual(await codesOf(calls), ['done', 'OUTCOME_UNKNOWN', 'done', 'RUNTIME_INCONSISTENCY'])
  t.true(linkOf(zk).isConnected)
  t.deepEqual(states, [])
})

test.serial('writes with receipts keep their order after an answer has failed', async (t) => {
  const { client: zk, other } = await simulated(t)
  await Promise.all(['/a', '/b', '/c', '/bad'].map((path) => zk.patient.create(path)))
  breakEncoding(t)
  await codesOf([zk.patient.setData('/bad', BAD)])
  const [a, b] = await Promise.all(['/a', '/b'].map((path) => zk.patient.setData(path, '1')))
  t.true(a!.mzxid < b!.mzxid)
  const calls = ['/a', '/bad', '/b'].map((path) =>
    zk.patient.setData(path, path === '/bad' ? BAD : '2'),
  )
  t.deepEqual(await codesOf(calls), ['done', 'done', 'done'])
  await other.sync()
  for (const path of ['/a', '/b', '/bad']) t.is(other.existsSync(path)?.version, 2)
})

test.serial('a write that was lost after a failed answer does not count as done', async (t) => {
  const { client: zk, other, machine, world } = await simulated(t)
  await Promise.all(['/a', '/bad'].map((path) => zk.patient.create(path)))
  breakEncoding(t)
  await codesOf([zk.patient.setData('/bad', BAD)])
  machine.silence('up')
  const writing = zk.patient.setData('/a', '1')
  await world.advance(10)
  machine.isolate()
  machine.heal()
  await writing
  await other.sync()
  t.is(other.existsSync('/a')?.version, 1)
})

test.serial('a client whose fence gets SYSTEMERROR gives up the write', async (t) => {
  const answers = [{ err: WIRE_ERROR.SYSTEM_ERROR }, { err: 0, body: { stat: { version: 0 } } }]
  const link = { isConnected: true, send: (_: unknown, done: Function) => done(answers.shift()) }
  const receipts = new Receipts(link as never, {} as never, '', () => undefined)
  t.is(await receipts.fence({ path: '/receipt', version: 0 }), 'unknown')
})
