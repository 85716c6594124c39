/** A state that cannot end by itself says so, and no other state does. */
import test from 'ava'
import { Random } from '../../../lib/core/base/random.js'
import { Disk } from '../../../lib/testing/disk.js'
import { Cluster } from './cluster.js'

const VERDICT = /No leader can be elected/

/** Stops an ensemble that has data, and replaces some of its disks by empty ones. */
function afterLoss(size: number, lost: readonly number[], observers = 0): Cluster {
  const cluster = new Cluster(size, {}, observers)
  cluster.start(...cluster.nodes.map(({ id }) => id))
  cluster.run(2000)
  cluster.openSession(1, 1)
  cluster.run(1000)
  for (const { id } of cluster.nodes) cluster.kill(id)
  for (const id of lost) cluster.node(id).disk = new Disk(new Random(100 + id))
  return cluster
}

function reasonsOf(cluster: Cluster, ...ids: number[]): string[] {
  cluster.start(...ids.filter((id) => cluster.node(id).replica === undefined))
  cluster.run(10_000)
  return ids.map((id) => cluster.node(id).replica?.status?.waitingFor ?? '')
}

for (const [size, lost] of [
  [2, [2]],
  [3, [2, 3]],
  [4, [1, 3]],
  [5, [1, 2, 5]],
] as const) {
  test(`if ${lost.length} of ${size} voters have lost their data, every member names the way out`, (t) => {
    const cluster = afterLoss(size, lost, 1)
    for (const reason of reasonsOf(cluster, ...cluster.nodes.map(({ id }) => id))) {
      t.regex(reason, VERDICT)
      t.true(reason.includes(`(${lost.join(', ')})`), reason)
      t.regex(reason, /start them with those files.*`vivarium recover`/)
      t.notRegex(reason, /refills/)
    }
  })
}

test('no recovery is advised while a voter without a link can complete a majority', (t) => {
  const cluster = afterLoss(3, [2])
  for (const reason of reasonsOf(cluster, 1, 2)) {
    t.regex(reason, /replica 3 \(no link\).*until a leader refills it/)
    t.notRegex(reason, /No leader|recover/i)
  }
  t.deepEqual(reasonsOf(cluster, 1, 2, 3), ['', '', ''])
})

test('no recovery is advised while a voter without a link may have the newest data', (t) => {
  const cluster = afterLoss(5, [1, 2, 3])
  for (const reason of reasonsOf(cluster, 1, 2, 3, 4)) {
    t.regex(reason, /replica 5 \(no link\).*No leader can be elected.*start it first/)
    t.notRegex(reason, /vivarium recover/)
  }
  t.regex(reasonsOf(cluster, 4, 5)[0] ?? '', /vivarium recover/)
})

test('an observer does not deny that empty voters can elect a leader', (t) => {
  t.notRegex(reasonsOf(afterLoss(3, [1, 2, 3], 1), 4, 1, 2)[0] ?? '', VERDICT)
})

test('voters that start with their old files again get a leader', (t) => {
  const cluster = afterLoss(3, [])
  const disks = cluster.nodes.map(({ disk }) => disk)
  for (const id of [2, 3]) cluster.node(id).disk = new Disk(new Random(100 + id))
  t.regex(reasonsOf(cluster, 1, 2, 3)[0] ?? '', VERDICT)
  for (const id of [2, 3]) {
    cluster.kill(id)
    cluster.node(id).disk = disks[id - 1]!
  }
  t.deepEqual(reasonsOf(cluster, 1, 2, 3), ['', '', ''])
})
