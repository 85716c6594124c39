/** Compares the queues of replicas with their limits, in a sample of the steps. */
import { REQUESTS_PER_SESSION_MAX } from '../../../lib/core/base/limits.js'
import type { LoadedReplica } from '../../../lib/core/replica/loaded-replica.js'
import type { Effect } from '../../../lib/core/replica/effect.js'
import type { Input } from '../../../lib/core/replica/input.js'
import type { ReplicaBounds } from '../../../lib/core/replica/options.js'
import type { ProposalMessage } from '../../../lib/core/zab/message.js'
import type { Process } from '../../../lib/testing/process.js'
import type { Txn } from '../../../lib/core/tree/txn.js'
import { epochOf } from '../../../lib/core/protocol/zxid.js'
import { majorityOf } from '../../../lib/core/zab/election.js'
import { Leading } from '../../../lib/core/zab/leading.js'
import type { Led } from './inside.js'
import type { Observation } from './observation.js'

/** One in this many steps of a process is checked. */
const STEPS_SAMPLED = 32
/** The minimum credit that a message to a View costs. */
const VIEW_MESSAGE_BYTES = 64
/** Inputs of a View that cost credit. */
const FED: ReadonlySet<string> = new Set([
  'txns',
  'snapshotBegin',
  'snapshotNodes',
  'snapshotTxns',
  'snapshotEnd',
])

interface Gauge {
  steps: number
  /** Messages on their way to each View. */
  readonly inFlight: Map<number, number>
  /** The maximum of each queue so far. Only a new maximum is reported. */
  readonly fullest: Map<string, number>
}

export class Gauges {
  readonly #observe: (observation: Observation) => void
  readonly #bounds: ReplicaBounds
  readonly #gauges = new WeakMap<Process, Gauge>()

  constructor(observe: (observation: Observation) => void, bounds: ReplicaBounds) {
    this.#observe = observe
    this.#bounds = bounds
  }

  /**
   * @param loaded  `undefined` while the disk is being loaded: Views give credit back all the same.
   */
  stepped(
    process: Process,
    loaded: LoadedReplica | undefined,
    input: Input,
    effects: readonly Effect[],
  ): void {
    const gauge = this.#gaugeOf(process)
    this.#countFeed(process, gauge, input, effects)
    if (loaded === undefined) return
    gauge.steps += 1
    if (gauge.steps % STEPS_SAMPLED !== 0) return
    const { history, tree, zab } = loaded
    const { role } = zab
    if (role instanceof Leading && role.isEstablished) {
      this.#observe(ledBy(loaded, role))
      const size = history.length - history.indexAfter(history.committed)
      const max = this.#bounds.outstandingProposalsMax
      this.#fill(process, gauge, 'outstanding proposals', size, max)
      this.#lookAtWindows(process, gauge, role, effects)
    }
    for (const { outcomes } of tree.sessions.values())
      this.#fill(process, gauge, 'outcomes of a session', outcomes.length, REQUESTS_PER_SESSION_MAX)
  }

  #countFeed(process: Process, gauge: Gauge, input: Input, effects: readonly Effect[]): void {
    const { inFlight } = gauge
    if (input.kind === 'viewAttached') inFlight.set(input.view, 0)
    if (input.kind === 'view' && input.output.kind === 'credit') {
      inFlight.set(input.view, (inFlight.get(input.view) ?? 0) - input.output.messages)
    }
    const max = Math.ceil(this.#bounds.viewCreditBytes / VIEW_MESSAGE_BYTES)
    for (const effect of effects) {
      if (effect.kind !== 'view' || !FED.has(effect.input.kind)) continue
      const size = (inFlight.get(effect.view) ?? 0) + 1
      inFlight.set(effect.view, size)
      this.#fill(process, gauge, 'messages on their way to a view', size, max)
    }
  }

  /** Checks that the messages of this step were sent while the window had capacity. */
  #lookAtWindows(
    process: Process,
    gauge: Gauge,
    role: Leading<Txn>,
    effects: readonly Effect[],
  ): void {
    const history = process.replica.loaded?.history
    for (const learner of role.learners) {
      const first = newestProposal(learner.link.link, effects)?.entries[0]?.zxid
      // The window does not limit the entries of a synchronization.
      if (first === undefined || !learner.isSynchronized || epochOf(first) !== role.epoch) continue
      if (history === undefined) continue
      const size = history.bytesBetween(Math.max(learner.acked, history.base), first - 1)
      const max = this.#bounds.learnerWindowBytes - 1
      this.#fill(process, gauge, 'the window of a learner', size, max)
    }
  }

  #fill({ id }: Process, { fullest }: Gauge, what: string, size: number, max: number): void {
    if (size <= (fullest.get(what) ?? 0)) return
    fullest.set(what, size)
    this.#observe({ kind: 'filled', where: `replica ${id}`, what, size, max })
  }

  #gaugeOf(process: Process): Gauge {
    const known = this.#gauges.get(process)
    if (known !== undefined) return known
    const gauge: Gauge = { steps: 0, inFlight: new Map(), fullest: new Map() }
    this.#gauges.set(process, gauge)
    return gauge
  }
}

/** Counts the leader and the voters that have stored its history. */
function ledBy(
  { zab: { options, voterIds } }: LoadedReplica,
  { epoch, learners }: Leading<Txn>,
): Led {
  const { id: self } = options
  const followers = learners.filter((each) => each.isSynchronized && voterIds.includes(each.id))
  const voters = followers.length + (voterIds.includes(self) ? 1 : 0)
  return { kind: 'led', epoch, voters, majority: majorityOf(voterIds.length) }
}

function newestProposal(
  link: number,
  effects: readonly Effect[],
): ProposalMessage<Txn> | undefined {
  const sent = effects.findLast((effect) => {
    return effect.kind === 'send' && effect.link === link && effect.message.kind === 'proposal'
  })
  return sent?.kind === 'send' && sent.message.kind === 'proposal' ? sent.message : undefined
}
