/** Creates the checkers of a run, and passes each observation to those that want it. */
import { Model } from '../../model/model.js'
import type { Decided } from '../decided.js'
import type { Checker, Observation } from '../observation.js'
import type { ZnodeHistory } from '../znode-history.js'
import { Acknowledged } from './state/acknowledged.js'
import { Agreement } from './order/agreement.js'
import { Answers } from './sessions/answers.js'
import { Attachment } from './sessions/attachment.js'
import { Bounds } from './bounds.js'
import { NoMessageStorm } from './calm.js'
import { CloseSession } from './sessions/close-session.js'
import { Digests } from './state/digest.js'
import { Durable } from './state/durable.js'
import { Ephemerals } from './sessions/ephemerals.js'
import { EpochsNeverGoBack } from './order/epochs.js'
import { ExactlyOnce } from './sessions/exactly-once.js'
import { Fencing } from './sessions/fencing.js'
import { GlobalPrimaryOrder } from './order/global-primary-order.js'
import { Integrity } from './order/integrity.js'
import { Leadership } from './order/leadership.js'
import { Lease } from './sessions/lease.js'
import { Linearizable } from './state/linearizable.js'
import { Liveness } from './liveness.js'
import { LocalPrimaryOrder } from './order/local-primary-order.js'
import { Modelled } from './state/model.js'
import { MultiAtomicity } from './state/multi.js'
import { NeverBack } from './sessions/never-back.js'
import { Observers } from './order/observers.js'
import { Ownership } from './sessions/ownership.js'
import { Prefix } from './order/prefix.js'
import { PrimaryIntegrity } from './order/primary-integrity.js'
import { Quorum } from './order/quorum.js'
import { Reads } from './sessions/reads.js'
import { Registers } from './state/registers.js'
import { Replay } from './state/replay.js'
import { Sequence } from './state/sequence.js'
import { SessionOrder } from './sessions/session-order.js'
import { Silence } from './silence.js'
import { Syncs } from './sessions/syncs.js'
import { TotalOrder } from './order/total-order.js'
import { WarmStart } from './state/warm-start.js'
import { Watches } from './sessions/watches.js'

/** True time in ms, and the maximum drift of the machines' clocks. */
export interface SimClock {
  readonly now: () => number
  readonly drift: number
}

function allCheckers(decided: Decided, znodes: ZnodeHistory, clock: SimClock): Checker[] {
  const model = new Model()
  return [
    // These run before the model. It finds most of the same violations, but its messages are less
    // specific.
    new Fencing(),
    new Attachment(),
    new Silence(clock.now, clock.drift),
    // This runs before all checkers that ask the model about the newest decided txn.
    new Modelled(model),
    znodes,
    new Leadership(),
    new Quorum(),
    new NeverBack(),
    new Observers(decided),
    new PrimaryIntegrity(),
    new Integrity(),
    new Agreement(),
    new TotalOrder(),
    new LocalPrimaryOrder(),
    new GlobalPrimaryOrder(),
    new EpochsNeverGoBack(),
    new Acknowledged(),
    new MultiAtomicity(znodes),
    new CloseSession(znodes),
    new Ownership(),
    new Replay(znodes),
    new Registers(),
    new Bounds(),
    new Liveness(),
    new NoMessageStorm(),
    new Prefix(decided),
    new Digests(decided),
    new Durable(),
    new WarmStart(),
    new ExactlyOnce(decided),
    new SessionOrder(),
    new Answers(),
    new Linearizable(decided),
    new Syncs(decided),
    new Ephemerals(decided),
    new Lease(),
    new Reads(decided, model),
    new Sequence(decided),
    new Watches(decided, model),
  ]
}

export class Checkers {
  readonly #all: readonly Checker[]
  readonly #byKind = new Map<Observation['kind'], readonly Checker[]>()

  constructor(decided: Decided, znodes: ZnodeHistory, clock: SimClock) {
    this.#all = allCheckers(decided, znodes, clock)
  }

  /** Throws a `Violation`. */
  observe(observation: Observation): void {
    for (const checker of this.#whoSees(observation.kind)) checker.observe(observation)
  }

  /** The counts of checked items. */
  get counts(): [name: string, count: number][] {
    return this.#all.flatMap(({ counts }) => (counts === undefined ? [] : [...counts]))
  }

  #whoSees(kind: Observation['kind']): readonly Checker[] {
    const known = this.#byKind.get(kind)
    if (known !== undefined) return known
    const found = this.#all.filter(({ sees }) => sees === undefined || sees.includes(kind))
    this.#byKind.set(kind, found)
    return found
  }
}
