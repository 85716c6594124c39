/**
 * Keeps an instance from founding (bootstrapping) an empty ensemble while its archive, the external
 * store of its backups, has data to restore. docs/internals/archive.md has the rules.
 */
import { SNAPSHOT_SLICE_BYTES } from '../../base/limits.js'
import type { Txn } from '../../tree/txn.js'
import type { ZabMember } from '../../zab/member.js'
import type { Write } from '../effect.js'
import type { ArchiveVerdict, InstanceEffect, RestoredState } from './events.js'
import type { Proposal } from './founding.js'

const ASK_MS = 500

export class ArchiveGate {
  readonly #id: number
  readonly #emit: (effect: InstanceEffect) => void
  #verdict: ArchiveVerdict | undefined
  #permitted: RestoredState | undefined
  /** The earliest time of the next `askArchive`; `Infinity` while one is in flight. */
  #nextAskAt = -Infinity

  constructor(id: number, emit: (effect: InstanceEffect) => void) {
    this.#id = id
    this.#emit = emit
  }

  onVerdict(now: number, verdict: ArchiveVerdict): void {
    this.#verdict = verdict
    this.#nextAskAt = now + ASK_MS
  }

  /**
   * Returns the proposal unchanged if this instance is not a founder, or if the archive is empty.
   * Otherwise returns a proposal to wait, and asks the archive when that is due.
   */
  pass(now: number, proposal: Proposal): Proposal {
    const index = proposal.founders.indexOf(this.#id)
    if (index < 0) this.#verdict = undefined
    const verdict = this.#verdict
    if (index < 0 || verdict?.kind === 'empty') return proposal
    if (verdict?.kind === 'restored') this.#permitted = verdict
    else if (now >= this.#nextAskAt) {
      this.#nextAskAt = Infinity
      this.#emit({ kind: 'askArchive', isFirst: index === 0 })
    }
    const waitingFor = verdict?.kind === 'wait' ? verdict.waitingFor : 'its archive'
    return { founders: [], isAgreed: false, waitingFor }
  }

  /**
   * Returns the state that was restored from the archive, if any. Call it in each step: a restored
   * state is discarded unless the instance may found an ensemble in the step in which the state
   * arrives.
   */
  takeRestored(): RestoredState | undefined {
    const restored = this.#permitted
    this.#permitted = undefined
    if (this.#verdict?.kind === 'restored') this.#verdict = undefined
    if (restored?.warning !== undefined) this.#emit({ kind: 'warn', text: restored.warning })
    return restored
  }
}

/** The writes that give an empty database this state, and make it the only voter. */
export function* writesOf(
  { tree, clusterId, epoch }: RestoredState,
  zab: ZabMember<Txn>,
  snapshot: number,
): Generator<Write> {
  const start = tree.lastZxid
  yield { kind: 'resetLog', base: start }
  for (const walk = tree.walk(start); !walk.done;) {
    const nodes = walk.next(SNAPSHOT_SLICE_BYTES)
    if (nodes.length > 0) yield { kind: 'snapshotNodes', snapshot, nodes }
  }
  yield { kind: 'snapshotComplete', snapshot, tail: tree.tail(start) }
  const { id } = zab.options
  const registry = { asOf: start, voters: [{ replica: id, ...zab.incarnation() }], voterIds: [id] }
  const epochs = { acceptedEpoch: epoch, currentEpoch: epoch }
  yield { kind: 'meta', meta: { ...zab.history.meta, ...epochs, clusterId, voter: true, registry } }
}
