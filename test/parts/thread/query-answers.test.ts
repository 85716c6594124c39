/** What a replica answers to each query, in each of its states. */
import { writeFileSync } from 'node:fs'
import { hostname } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { Tree } from '../../../lib/core/tree/tree.js'
import { QUERY_BYTES_MAX } from '../../../lib/shell/directory/query-message.js'
import { connectTo } from '../../../lib/shell/platform/sockets.js'
import { QueryServer } from '../../../lib/shell/thread/query-server.js'
import { eventually, temporaryDirectory } from '../../support.js'

const SHARED = { ensemble: { kind: 'shared', size: 1 }, insecure: false }

async function scene(t: ExecutionContext, host: object, options: object = SHARED) {
  const dir = temporaryDirectory(t)
  writeFileSync(join(dir, '1.db'), '')
  const server = new QueryServer(host as never, options as never)
  t.teardown(() => server.close())
  await server.listen(dir, 1)
  const socket = connectTo(join(dir, '1.ask')).on('error', () => undefined)
  t.teardown(() => void socket.destroy())
  const reader = createInterface(socket).on('error', () => undefined)
  const lines = reader[Symbol.asyncIterator]()
  const ask = async (query: unknown): Promise<unknown> => {
    socket.write(`${typeof query === 'string' ? query : JSON.stringify(query)}\n`)
    return JSON.parse(String((await lines.next()).value))
  }
  return { socket, ask }
}

test('a replica without a state, and a line that is no query, get their reasons', async (t) => {
  const { socket, ask } = await scene(t, {})
  for (const query of ['{', 'null', { ask: 'znode' }, { ask: 'delete', path: '/' }])
    t.deepEqual(await ask(query), { error: 'unknown query' })
  t.deepEqual(await ask({ ask: 'status' }), { error: 'the replica is still loading its database' })
  for (const query of [{ ask: 'backup' }, { ask: 'children', path: '/' }])
    t.deepEqual(await ask(query), { error: 'the replica has no state yet' })
  t.deepEqual(await ask({ ask: 'revive' }), {
    refusal: 'it was not started with the option `discover`',
  })
  socket.write('x'.repeat(QUERY_BYTES_MAX + 1))
  await eventually('a line that is too long ends the connection', () => socket.closed)
})

test('a status says how to join the ensemble, and a missing znode is null', async (t) => {
  const state = new Tree()
  const refusals = ['it has a leader', undefined]
  const host = {
    state,
    status: { id: 1, lastCommitted: 3 },
    directZxid: 0,
    instance: { revive: async () => refusals.shift() },
  }
  const ensemble = { kind: 'listed', listen: 'tcp://a:1', peers: [[1, 'tcp://b:1']] }
  const options = { ensemble, hosted: { adopter: 4 }, secret: 's', insecure: true }
  const { ask } = await scene(t, host, options)
  t.deepEqual(await ask({ ask: 'status' }), {
    status: {
      id: 1,
      lastCommitted: 3,
      pid: process.pid,
      host: hostname(),
      ensemble,
      access: { hasSecret: true, hasTls: false, isInsecure: true },
      adopter: 4,
      state: { zxid: 0, digest: state.digest, znodes: state.size, sessions: 0, bytes: state.bytes },
    },
  })
  t.like(await ask({ ask: 'children', path: '/' }), { children: { children: ['zookeeper'] } })
  for (const name of ['znode', 'children'])
    t.deepEqual(await ask({ ask: name, path: '/a' }), { [name]: null })
  for (const refusal of ['it has a leader', null])
    t.deepEqual(await ask({ ask: 'revive' }), { refusal })
})
