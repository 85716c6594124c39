// The endpoints of a worker, and which workers a scrape covers. The process pretends to be a
// worker.
import cluster from 'node:cluster'
import type { IncomingMessage } from 'node:http'
import { hostname } from 'node:os'
import test from 'ava'
import { Endpoints } from '../../../lib/admin/endpoints.js'
import { Metrics } from '../../../lib/admin/metrics.js'

const PRIMARY = `${hostname()} ${process.ppid}`
Object.assign(cluster, { isWorker: true })

function requestAt(address: unknown): IncomingMessage {
  return { url: '/metrics', socket: { server: { address: () => address } } } as never
}

test('a worker knows its newest 16 endpoints, and none of a server that has closed', (t) => {
  let changes = 0
  const endpoints = new Endpoints(() => void (changes += 1))
  t.teardown(() => endpoints.close())
  for (const request of [requestAt(null), { socket: {} }, {}])
    t.is(endpoints.of(request as never), undefined)
  t.is(endpoints.of(requestAt('/socket')), `${PRIMARY} /socket`)
  const ports = Array.from({ length: 16 }, (_, at) => at + 1)
  for (const port of [...ports, 1])
    t.is(endpoints.of(requestAt({ address: '::', port })), `${PRIMARY} :: ${port}`)
  t.deepEqual([endpoints.all, changes], [ports.map((port) => `${PRIMARY} :: ${port}`), 17])
})

test('a port stays shared once another worker was seen on it, but not for a replacement', async (t) => {
  process.env['NODE_APP_INSTANCE'] = '0'
  const member = (id: number, instance: string, socket = '/socket'): object => ({
    id,
    status: {
      connected: [],
      peers: [],
      counters: { requests: id },
      note: { instance, endpoints: [`${PRIMARY} /other`, `${PRIMARY} ${socket}`] },
    },
  })
  let others: object[] = []
  const replica = { status: () => ({ id: 1, adopted: [] }), metrics: () => ({ requests: 9 }) }
  const metrics = new Metrics(
    replica as never,
    { members: () => Promise.resolve([member(1, '0', '/stale'), ...others]) } as never,
  )
  t.teardown(() => metrics.close())
  const rows: [object[], string[]][] = [
    [[member(2, '1', '/elsewhere'), { id: 3 }], [' 9']],
    [[member(2, '0')], [' 9']],
    [
      [member(2, '1'), member(3, '2', '/elsewhere')],
      ['{member="1"} 1', '{member="2"} 2'],
    ],
    [[], ['{member="1"} 1']],
  ]
  for (const [members, series] of rows) {
    others = members
    const { body } = await metrics.answerTo(requestAt('/socket'), () => true)
    t.deepEqual(String(body).match(/(?<=^vivarium_requests_total).*/gm), series)
  }
})
