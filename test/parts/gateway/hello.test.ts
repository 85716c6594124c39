/** The gateway serves our client only if they share a protocol version. */
import test from 'ava'
import { PROTOCOL_RANGE } from '../../../lib/core/protocol/upgrade.js'
import { encodeHello, LEASE_PATH } from '../../../lib/shell/jute/extensions.js'
import { client, served } from './support.js'

const [OLDEST, NEWEST] = PROTOCOL_RANGE

for (const [name, path, err] of [
  ['that knows no hello', LEASE_PATH, -124],
  ['with only older versions', encodeHello([1, OLDEST - 1]), 0],
  ['with only newer versions', encodeHello([NEWEST + 1, NEWEST + 2]), 0],
] as const)
  test(`a client ${name} is refused, and its pipelined write is ignored`, async (t) => {
    const { gateway, port } = await served(t)
    const raw = await client(t, port)
    // The refusal waits for the answer to this request, so the connection is still open.
    raw.send({ kind: 'sync', path: '/' }, 1)
    raw.send({ kind: 'getData', path, watch: false }, 2)
    raw.send({ kind: 'setData', path: '/', data: Buffer.from('a'), version: 0 }, 3)
    t.deepEqual(await raw.lines(3), ['reply 1 0', `reply 2 ${err}`, 'closed'])
    t.deepEqual(gateway.refusals(), { INCOMPATIBLE_RELEASE: 1 })
    const other = await client(t, port)
    t.is(await other.err({ kind: 'setData', path: '/', data: Buffer.from('b'), version: 0 }), 0)
  })

test('one common version is enough for a gateway', async (t) => {
  const { port } = await served(t)
  for (const hello of [encodeHello([1, OLDEST]), encodeHello([NEWEST, NEWEST + 1])]) {
    const raw = await client(t, port)
    for (const path of [hello, LEASE_PATH])
      t.is(await raw.err({ kind: 'getData', path, watch: false }), 0)
  }
})
