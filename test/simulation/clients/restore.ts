/** Backups and restores of an ensemble under virtual time, with the steps of `vivarium restore`. */
import { epochOf, makeZxid } from '../../../lib/core/protocol/zxid.js'
import { firstEpoch } from '../../../lib/core/replica/first-epoch.js'
import { Restoration } from '../../../lib/core/replica/restoration.js'
import type { ZnodeRecord } from '../../../lib/core/tree/record.js'
import type { Tree } from '../../../lib/core/tree/tree.js'
import { Disk } from '../../../lib/testing/disk.js'
import { insideOf } from '../../../lib/testing/ensemble.js'
import type { Ensemble } from '../../../lib/testing/index.js'

/** Copies the newest state that a running replica has. */
export function backupOf(ensemble: Ensemble): Restoration {
  const trees = insideOf(ensemble).world.processes.flatMap(({ replica }) => {
    const tree = replica.loaded?.tree
    return tree === undefined || tree.isFuzzy ? [] : [tree]
  })
  const [newest] = trees.sort((left, right) => right.lastZxid - left.lastZxid)
  if (newest === undefined) throw new Error('a backup needs a running replica')
  const backup = new Restoration()
  backup.znodes(znodesOf(newest))
  backup.tail(newest.tail(newest.lastZxid))
  return backup
}

/**
 * Kills all replicas, and gives them disks with the state of the backup. The caller restarts them.
 */
export async function restore(ensemble: Ensemble, backup: Restoration): Promise<void> {
  const { world } = insideOf(ensemble)
  const { tree } = backup
  await Promise.all(ensemble.running.map((id) => ensemble.kill(id)))
  const epoch = firstEpoch({
    epoch: epochOf(tree.lastZxid),
    ageMs: 0,
    isRecovery: false,
    afterToken: makeZxid(Math.max(...world.machines.map(({ disk }) => disk.meta.acceptedEpoch)), 0),
  })
  backup.endSessions(world.machine(1).wall(world.now), epoch)
  const start = tree.lastZxid
  const voters = world.machines.map((machine) => {
    machine.disk = new Disk(world.random(`disk ${machine.id} of epoch ${epoch}`))
    const { meta, incarnation, incarnationKey } = machine.disk.recover()
    return { replica: machine.id, databaseId: meta.databaseId, incarnation, incarnationKey }
  })
  const beginning = {
    clusterId: epoch.toString(16).padStart(32, '0'),
    voter: true,
    acceptedEpoch: epoch,
    currentEpoch: epoch,
    registry: { asOf: start, voters },
  }
  for (const { disk } of world.machines) {
    disk.write([
      { kind: 'meta', meta: { ...disk.meta, ...beginning } },
      { kind: 'resetLog', base: start },
      { kind: 'snapshotNodes', snapshot: 1, nodes: znodesOf(tree) },
      { kind: 'snapshotComplete', snapshot: 1, tail: tree.tail(start) },
    ])
  }
}

function znodesOf(tree: Tree): ZnodeRecord[] {
  const walk = tree.walk(tree.lastZxid)
  const nodes: ZnodeRecord[] = []
  while (!walk.done) nodes.push(...walk.next(Infinity))
  return nodes
}
