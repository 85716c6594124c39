/**
 * A disk with another state than the decided one, but with valid checksums. A leader's snapshot
 * replaces it, and no View sees it before.
 */
import test from 'ava'
import type { RequestBody } from '../../../lib/core/protocol/request.js'
import { garbled } from '../../simulation/sim/garbled.js'
import type { ZnodeRecord } from '../../../lib/core/tree/record.js'
import { Cluster } from './cluster.js'
import type { Node } from './cluster.js'

const A = '/a'

function set(text: string, path: string = A): RequestBody {
  return { kind: 'setData', path, data: new TextEncoder().encode(text), version: -1 }
}

/** Every disk has a snapshot, and txns after it. */
function written(size: number): { readonly cluster: Cluster; readonly node: Node } {
  const cluster = new Cluster(size, { logBytesBeforeSnapshot: 2000, logBytesRetained: 0 })
  cluster.start(...cluster.nodes.map(({ id }) => id))
  cluster.run(1000)
  const session = cluster.openSession(1, 1)
  const body = { kind: 'create', path: A, data: undefined, ephemeral: false } as const
  cluster.write(1, session, 1, { ...body, sequential: false })
  for (let cxid = 2; cxid <= 99; cxid++) cluster.write(1, session, cxid, set(`${cxid}`))
  cluster.kill(1)
  const node = cluster.node(1)
  // As if a learner had needed the log until now: the replica will trim it after its next start.
  node.disk.base = 0
  node.disk.entries = node.txns
  return { cluster, node }
}

function changeSnapshot(node: Node, change: (rows: readonly ZnodeRecord[]) => ZnodeRecord[]): void {
  const { snapshot } = node.disk
  if (snapshot === undefined) throw new Error('there is a snapshot')
  node.disk.snapshot = { ...snapshot, nodes: [change(snapshot.nodes.flat())] }
}

function changeLog({ disk }: Node): void {
  const last = disk.entries.findLastIndex((entry) => garbled(entry) !== entry)
  disk.entries = disk.entries.map((entry, index) => (index === last ? garbled(entry) : entry))
}

const WRONG: readonly (readonly [what: string, change: (node: Node) => void])[] = [
  [
    'a snapshot of another digest',
    (node) => changeSnapshot(node, (rows) => rows.map((row) => ({ ...row, version: 7 }))),
  ],
  [
    'a snapshot that makes no tree',
    (node) => changeSnapshot(node, (rows) => rows.filter(({ path }) => path !== '/')),
  ],
  ['a log of another digest', changeLog],
]

for (const [what, change] of WRONG) {
  test(`${what} is replaced by a leader’s snapshot, and no View sees it before`, (t) => {
    const { cluster, node } = written(3)
    const { voter, databaseId } = node.disk.meta
    change(node)
    cluster.hold(1)
    cluster.start(1)
    // The replica first reads its own disk again, before it asks a leader.
    const isFound = cluster.releaseUntil(
      1,
      () => node.replica?.loaded?.history.needsSnapshot === true,
    )
    t.true(isFound)
    t.regex(
      node.replica?.status?.waitingFor ?? '',
      /refill.*if every voter says so.*restore a backup/,
    )
    const foundAt = node.inputs.findIndex(({ kind }) => kind === 'divergence')
    const since = node.inputs.slice(foundAt + 1).map(({ kind }) => kind)
    t.false(since.some((kind) => kind === 'txns' || kind.startsWith('snapshot')))
    cluster.release(1)
    cluster.run(5000)

    t.is(new Set(cluster.nodes.map(({ digest }) => digest)).size, 1)
    t.is(node.replica?.status?.established, true)
    t.is(node.replica?.status?.counters['refills'], 1)
    t.like(node.disk.meta, { voter, databaseId }, 'it has kept its vote and its name')
    t.true(node.inputs.some(({ kind }) => kind === 'snapshotEnd'))
    // The disk has the right data now.
    cluster.kill(1)
    cluster.start(1)
    cluster.run(5000)
    t.is(node.replica?.status?.counters['reloads'], 0)
    t.is(new Set(cluster.nodes.map(({ digest }) => digest)).size, 1)
  })

  test(`the only voter has ${what}: it fails, and its error names the solution`, (t) => {
    const { cluster, node } = written(1)
    change(node)
    t.throws(
      () => {
        cluster.start(1)
        cluster.run(5000)
      },
      { message: /diverged at .* move the directory aside, and restore a backup/ },
    )
  })
}

test('data that has changed in memory gets into no snapshot: the only voter reads it from its disk again', (t) => {
  const cluster = new Cluster(1, { logBytesBeforeSnapshot: 2000, logBytesRetained: 0 })
  const node = cluster.node(1)
  cluster.start(1)
  cluster.run(1000)
  const session = cluster.openSession(1, 1)
  const create = { kind: 'create', data: undefined, ephemeral: false, sequential: false } as const
  cluster.write(1, session, 1, { ...create, path: A, data: new TextEncoder().encode('right') })
  const znode = node.replica?.loaded?.tree.get(A)
  znode?.placeData(new TextEncoder().encode('wrong'), undefined)
  cluster.write(1, session, 2, { ...create, path: '/b' })
  for (let cxid = 3; cxid <= 99; cxid++) cluster.write(1, session, cxid, set(`${cxid}`, '/b'))
  cluster.run(1000)
  t.not(node.disk.snapshot, undefined)
  cluster.kill(1)
  cluster.start(1)
  cluster.run(1000)

  const tree = node.replica?.loaded?.tree
  const found = [A, '/b'].map((path) => new TextDecoder().decode(tree?.get(path)?.data))
  t.deepEqual(found, ['right', '99'])
})

test('the only configured voter has a wrong log, but the ensemble has grown since: a leader refills it', (t) => {
  const cluster = new Cluster(1, {}, 2)
  cluster.start(1, 2, 3)
  cluster.run(2000)
  const session = cluster.openSession(1, 1, 60_000)
  const auth = [{ scheme: 'super', id: '' }]
  let cxid = 0
  const ask = (body: RequestBody): void => {
    cxid += 1
    cluster.ask(1, { kind: 'request', session, cxid, settled: cxid - 1, auth, body })
    cluster.run(200)
  }
  for (const id of [2, 2, 3, 3])
    ask({ kind: 'reconfigure', version: -1, add: { id, address: `tcp://host:${id}` } })
  const node = cluster.node(1)
  t.deepEqual(node.replica?.loaded?.zab.voterIds, [1, 2, 3])
  ask({ kind: 'create', path: A, data: undefined, ephemeral: false, sequential: false })
  for (const text of ['x', 'y', 'z']) ask(set(text))
  cluster.kill(1)
  node.disk.entries = node.disk.entries.map((entry) => {
    return entry.txn.origin?.cxid === 6 ? garbled(entry) : entry
  })
  cluster.start(1)
  cluster.run(5000)
  t.is(node.replica?.status?.counters['refills'], 1)
  t.is(new Set(cluster.nodes.map(({ digest }) => digest)).size, 1)
})
