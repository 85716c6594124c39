/** The client works with a gateway only if they share a protocol version. */
import test from 'ava'
import { PROTOCOL_RANGE } from '../../../lib/core/protocol/upgrade.js'
import { ScriptedServer } from '../link/scripted-server.js'
import { connectTo, LEASE, outcomes, scripted } from './scripted.js'

const [OLDEST, NEWEST] = PROTOCOL_RANGE

for (const [name, range, release] of [
  ['that knows no hello', undefined, 'an older'],
  ['with only older versions', [1, OLDEST - 1], 'an older'],
  ['with only newer versions', [NEWEST + 1, NEWEST + 2], 'a newer'],
] as const) {
  const refusal = new RegExp(`^INCOMPATIBLE_RELEASE: .*the gateway at a:2181 runs ${release} `)

  test(`a gateway ${name} is refused, and the new session is closed`, async (t) => {
    const server = Object.assign(new ScriptedServer(), { lease: LEASE, range })
    const states = outcomes(connectTo(server))
    t.deepEqual(await server.requests(), ['closeSession'])
    await server.answer(0)
    t.regex(states[0]!, refusal)
  })

  test(`a client that reconnects to a gateway ${name} fails without a write`, async (t) => {
    const { server, client } = await scripted({ resume: true }, LEASE)
    server.range = range
    await server.requests(50)
    server.peer.onClose(undefined)
    const states = outcomes(client.delete('/a'))
    t.deepEqual([await server.requests(60_000), client.state], [[], 'failed'])
    t.regex(states[0]!, refusal)
  })
}

test('a refusal is final even if the gateway closes the connection', async (t) => {
  const server = Object.assign(new ScriptedServer(), { lease: LEASE, range: undefined })
  const states = outcomes(connectTo(server))
  await server.requests()
  await server.disconnect()
  t.regex(states[0]!, /^INCOMPATIBLE_RELEASE/)
  t.is(server.dials.length, 1)
})

test('one common version is enough for a client', async (t) => {
  for (const range of [
    [1, OLDEST],
    [NEWEST, NEWEST + 1],
  ] as const) {
    const server = Object.assign(new ScriptedServer(), { lease: LEASE, range })
    const states = outcomes(connectTo(server))
    t.deepEqual([await server.requests(), states], [[], ['OK']])
  }
})
