/**
 * Records what each ensemble has decided and acknowledged. It checks that an ensemble has one
 * history and one leader for each epoch.
 */
import { formatZxid } from '../../../lib/core/protocol/zxid.js'
import type { Epoch, Zxid } from '../../../lib/core/protocol/zxid.js'
import { revivalOf } from '../../../lib/core/replica/instance/lineage.js'
import type { Txn } from '../../../lib/core/tree/txn.js'
import type { Entry } from '../../../lib/core/zab/entry.js'
import type { Disk } from '../../../lib/testing/disk.js'
import type { Process } from '../../../lib/testing/process.js'
import { demand } from '../sim/observation.js'

export interface Ensemble {
  readonly service: string | undefined
  /** Each decided txn, by the zxid before it. */
  readonly decided: Map<Zxid, Entry<Txn>>
  readonly leaders: Map<Epoch, number>
  /** The znodes whose creation was acknowledged, with their zxids. */
  readonly acknowledged: Map<string, Zxid>
  lastZxid: Zxid
}

export class Ledger {
  /** By cluster id, oldest first. */
  readonly ensembles: Map<string, Ensemble> = new Map()
  /** Also has the znodes that a disaster has taken from their ensemble. */
  readonly everAcknowledged: Set<string> = new Set()
  /** The znodes that were acknowledged on each disk. No revival may take them from it. */
  readonly #witnessed = new WeakMap<Disk, Set<string>>()
  readonly #clusterIds = new WeakMap<Process, string>()

  /** The greatest zxid that any ensemble of the service has decided. */
  lastZxidOf(service: string): Zxid {
    const own = [...this.ensembles.values()].filter((each) => each.service === service)
    return Math.max(0, ...own.map(({ lastZxid }) => lastZxid))
  }

  /** Lets a revived ensemble inherit all that its survivor knew to be decided. */
  stepped(process: Process): void {
    const [former = '', clusterId] = [this.#clusterIds.get(process), clusterIdOf(process)]
    if (clusterId === former) return
    this.#clusterIds.set(process, clusterId)
    const parent = this.ensembles.get(former)
    if (parent === undefined || this.ensembles.has(clusterId) || !revivalOf(clusterId, former))
      return
    const lastZxid = process.applied
    this.ensembles.set(clusterId, {
      service: parent.service,
      decided: new Map([...parent.decided].filter(([after]) => after < lastZxid)),
      leaders: new Map(),
      acknowledged: new Map([...parent.acknowledged].filter(([, zxid]) => zxid <= lastZxid)),
      lastZxid,
    })
  }

  restored({ machine }: Process, clusterId: string, lastZxid: Zxid): void {
    this.ensembles.set(clusterId, { ...newEnsemble(machine.instance?.service), lastZxid })
  }

  /**
   * Returns a function that takes the record of this ensemble back to now, for disks that go back
   * to snapshots.
   */
  snapshot(clusterId: string): () => void {
    const { decided, leaders, acknowledged, ...others } = this.ensembles.get(clusterId)!
    const copy = {
      ...others,
      decided: new Map(decided),
      leaders: new Map(leaders),
      acknowledged: new Map(acknowledged),
    }
    return () => void this.ensembles.set(clusterId, copy)
  }

  established(process: Process, epoch: Epoch): void {
    const { leaders } = this.#ensembleOf(process)
    const other = leaders.get(epoch)
    demand(other === undefined, 'leaders', () => `${other} and ${process.id} lead epoch ${epoch}`)
    leaders.set(epoch, process.id)
  }

  applied(process: Process, after: Zxid, entry: Entry<Txn>): void {
    const ensemble = this.#ensembleOf(process)
    if (after === ensemble.lastZxid) {
      ensemble.decided.set(after, entry)
      ensemble.lastZxid = entry.zxid
    }
    const decided = ensemble.decided.get(after)
    const isSame = decided?.zxid === entry.zxid && decided.txn.digest === entry.txn.digest
    demand(isSame, 'agreement', () => {
      return `${process.id} applies ${formatZxid(entry.zxid)} after ${formatZxid(after)}, but its ensemble has decided otherwise`
    })
  }

  acknowledged(process: Process, path: string, zxid: Zxid): void {
    const { disk } = process.machine
    this.everAcknowledged.add(path)
    this.#ensembleOf(process).acknowledged.set(path, zxid)
    this.#witnessed.set(disk, (this.#witnessed.get(disk) ?? new Set<string>()).add(path))
  }

  /**
   * Checks that an established leader has the acknowledged writes of its ensemble, and those of
   * each member.
   */
  checkWrites(leader: Process, members: readonly Process[]): void {
    const paths = [
      ...this.#ensembleOf(leader).acknowledged.keys(),
      ...members.flatMap(({ machine }) => [...(this.#witnessed.get(machine.disk) ?? [])]),
    ]
    const { tree, history } = leader.replica.loaded ?? {}
    // A follower can learn of a decision before its leader.
    const logged = history?.between(history.committed, history.lastZxid).map(({ txn }) => txn.body)
    const lost = paths.find((path) => {
      return !tree?.get(path) && !logged?.some((body) => 'path' in body && body.path === path)
    })
    demand(lost === undefined, 'durability', () => `leader ${leader.id} lacks ${lost}`)
  }

  #ensembleOf(process: Process): Ensemble {
    const service = process.machine.instance?.service
    const ensemble = this.ensembles.get(clusterIdOf(process)) ?? newEnsemble(service)
    this.ensembles.set(clusterIdOf(process), ensemble)
    demand(ensemble.service === service, 'services', () => `${process.id} is in another service`)
    return ensemble
  }
}

function newEnsemble(service: string | undefined): Ensemble {
  return { service, decided: new Map(), leaders: new Map(), acknowledged: new Map(), lastZxid: 0 }
}

function clusterIdOf({ replica }: Process): string {
  return replica.loaded?.history.meta.clusterId ?? ''
}
