/**
 * The part of a replica that implements the option `discover`. It finds the other instances of its
 * service by probing them for their node descriptors (protocol/descriptor.ts). It founds
 * (bootstraps), joins or leaves their ensemble, or revives it after the loss of a majority
 * (revival.ts). The object survives reloads of the disk. docs/internals/discovery.md has the rules.
 *
 * A *twin* is another process with this replica's id, as when a directory was copied. An instance
 * that starts with data stays *hidden* (it answers no probes and dials nobody) until it has checked
 * for a twin.
 */
import { unreachable } from '../../base/assert.js'
import type { NodeDescriptor } from '../../protocol/descriptor.js'
import { RECOVERY } from '../../protocol/lost-quorum.js'
import { CONFIG_PATH, votersIn } from '../../protocol/voter-list.js'
import { clockZxid } from '../../protocol/zxid.js'
import type { Txn } from '../../tree/txn.js'
import { majorityOf } from '../../zab/election.js'
import { Following } from '../../zab/following.js'
import { Leading } from '../../zab/leading.js'
import { Looking } from '../../zab/looking.js'
import type { ZabMember } from '../../zab/member.js'
import type { Effect } from '../effect.js'
import type { Instant, LinkNumber, Ticket } from '../input.js'
import type { Proposer } from '../leader/proposer.js'
import type { LoadedReplica } from '../loaded-replica.js'
import type { Standing, StandingMessage, Verdict, VerdictMessage } from '../message.js'
import { leaderOf } from '../status.js'
import type { ReplicaStatus } from '../view-message.js'
import { shellQuote } from '../../base/shell-quote.js'
import { ArchiveGate } from './archive-gate.js'
import { RESTARTED, TRIAL_MS } from './arrivals.js'
import type { InstanceInput, InstanceOptions } from './events.js'
import { Founding, STEADY_MS, leadersIn } from './founding.js'
import type { Proposal } from './founding.js'
import { Leave } from './leave.js'
import { continues, revivalOf } from './lineage.js'
import {
  apartFrom,
  loopbackWarningOf,
  missingIn,
  nameWarningOf,
  peersOf,
  uncountedWarningsOf,
  warningOf,
} from './neighbors.js'
import { Revival, revive } from './revival.js'
import { Roster } from './roster.js'
import type { Pace } from './roster.js'
import { VoteKeeper } from './vote-keeper.js'

const SEARCHING: Pace = { lookUpMs: 500, roundMs: 250, probes: 16 }
const WAITING: Pace = { lookUpMs: 2000, roundMs: 1000, probes: 16 }
const SERVED: Pace = { lookUpMs: 5000, roundMs: 5000, probes: 4 }
/** An ordinary election ends within this time, and needs no probes. */
const ELECTION_MS = 500
/** After this long without a leader, an instance warns and searches more slowly. */
const OUTAGE_MS = 10_000
/** A founding that has no txn after this long counts as failed. */
const FOUNDING_MS = 5000
/**
 * A voter that leaves waits this long for links to a majority, without which nobody can take its
 * vote.
 */
const ALONE_MS = 5000
/**
 * An instance with data probes the others for at most this long at startup before it stops hiding.
 */
const SURVEY_MS = 5000
/** A revival waits for the longest session timeout, but no longer than this. */
const LEASE_MS_MAX = 120_000
const KEEPER_MS = 100
const WARN_AGAIN_MS = 600_000
const WITHOUT_DATA =
  '. Follow the advice of an instance that has data. If none has, and the others are gone for good, end all instances, move their directories aside, and restore a backup'

export class Instance {
  readonly gate: ArchiveGate | undefined
  readonly #id: number
  readonly #options: InstanceOptions
  readonly #roster: Roster
  readonly #founding: Founding
  readonly #leave: Leave
  readonly #revival = new Revival()
  readonly #warnedAt = new Map<string, number>()
  readonly #emit = (effect: Effect): void => void this.#effects.push(effect)
  #effects: Effect[] = []
  #keeper: { readonly proposer: Proposer; readonly votes: VoteKeeper } | undefined
  #proposal: Proposal | undefined
  #startedAt: number | undefined
  /** `undefined` while a leader serves this replica. */
  #leaderlessSince: number | undefined
  #firstServedAt: number | undefined
  /**
   * True if this process has found data in its directory, until it has had a leader for `TRIAL_MS`.
   */
  #hasRestarted = false
  /** Set while this instance is hidden. It stays hidden beyond this time while it sees a twin. */
  #hiddenUntil: number | undefined
  /**
   * The `Following` role in which the current standing (this instance's report about itself) was
   * sent to the leader.
   */
  #standingSentIn: Following<Txn> | undefined
  #dialled: ReadonlyMap<number, string> = new Map()
  /** Says what an operator can do, once the ensemble has had no leader for `OUTAGE_MS`. */
  #advice: string | undefined
  #reviving: { readonly zab: ZabMember<Txn>; readonly ticket: Ticket } | undefined
  #isSettled = false
  #decidedAt = 0
  /** The time at which the stored addresses have last changed. */
  #storedAt = 0
  #isDue = true
  #advancedAt = -Infinity
  #deadline = Infinity

  constructor(id: number, options: InstanceOptions) {
    this.#id = id
    this.#options = options
    this.#roster = new Roster(options.service, this.#emit)
    this.#founding = new Founding(id, options)
    this.gate = options.hasArchive === true ? new ArchiveGate(id, this.#emit) : undefined
    this.#leave = new Leave(options, this.#roster, this.#emit)
  }

  get deadline(): number {
    return this.#deadline
  }

  /**
   * Call it before the loaded replica starts. A database with txns first looks for a twin and for a
   * revival.
   */
  onLoad(now: Instant, { zab }: LoadedReplica): void {
    const isNew = this.#startedAt === undefined && this.#options.isResident !== true
    if (isNew && zab.history.lastZxid > 0) this.#hiddenUntil = now.mono + SURVEY_MS
    if (isNew) this.#hasRestarted = zab.history.lastZxid > 0
    zab.isHeldBack = this.#hiddenUntil !== undefined
  }

  /**
   * The answer to a probe. A hidden instance gives none, so that nobody dials it in place of its
   * twin.
   */
  shownDescriptorOf(loaded: LoadedReplica): NodeDescriptor | undefined {
    return this.#hiddenUntil === undefined ? this.descriptorOf(loaded) : undefined
  }

  descriptorOf({ zab }: LoadedReplica): NodeDescriptor {
    const { history } = zab
    const hasData = history.lastZxid > 0 || history.isDamaged
    const mayFound = this.#founding.isAllowed && !this.#leave.hasBegun
    return {
      service: this.#options.service,
      isNamed: this.#options.isNamed,
      id: this.#id,
      incarnationKey: zab.incarnation().incarnationKey,
      address: this.#options.address,
      clusterId: history.meta.clusterId,
      hasData,
      // A wrong log cannot revive an ensemble.
      epoch: history.needsSnapshot ? 0 : history.meta.currentEpoch,
      zxid: history.needsSnapshot ? 0 : history.lastZxid,
      voter: history.isVoter,
      leader: leaderOf(zab),
      founders: mayFound && !hasData ? (this.#proposal?.founders ?? []) : undefined,
      known: this.#roster.known,
    }
  }

  /** Adds to a status what only an instance knows. */
  explain(status: ReplicaStatus): ReplicaStatus {
    const missing = missingIn(this.#dialled, status.voters, (id) => status.connected.includes(id))
    // `vivarium recover` refuses an instance, whose own advice follows.
    const cause = status.waitingFor?.replace(RECOVERY, '')
    const own = cause === undefined || missing === '' ? cause : `${cause}; it dials ${missing}`
    const isEmpty = status.role === 'looking' && status.clusterId === ''
    const advised =
      own === undefined || this.#advice === undefined ? own : `${own}. ${this.#advice}`
    const waitingFor = isEmpty ? (this.#proposal?.waitingFor ?? 'an ensemble to join') : advised
    return { ...status, waitingFor, isSettled: this.#isSettled, ...this.#roster.other }
  }

  /** @param loaded  `undefined` while the disk is being loaded. */
  accept(now: Instant, input: InstanceInput, loaded: LoadedReplica | undefined): void {
    this.#isDue = true
    switch (input.kind) {
      case 'listed':
        return this.#roster.onListed(now.mono, input.addresses, input.failure)
      case 'descriptor':
        this.#roster.onDescriptor(now.mono, input.address, input.descriptor, input.failure)
        if (loaded === undefined) return
        if (this.#roster.findOther(apartFrom(this.descriptorOf(loaded)))) loaded.reportStatus()
        if (input.descriptor?.service !== this.#options.service) return
        this.#warn(now, warningOf(this.descriptorOf(loaded), input.descriptor))
        if (this.#options.isAddressDerived === true)
          this.#warn(now, loopbackWarningOf(this.descriptorOf(loaded), input.descriptor))
        return
      case 'probed':
        return this.#roster.onProbed(now.mono, input.address, input.incarnationKey)
      case 'archive':
        return this.gate?.onVerdict(now.mono, input.verdict)
      case 'leave':
        this.#leave.begin(now.mono)
        this.#standingSentIn = undefined
        return
      case 'revive':
        return this.#revive(now, loaded)
      default:
        return unreachable(input)
    }
  }

  onMessage(
    now: Instant,
    loaded: LoadedReplica,
    link: LinkNumber,
    message: StandingMessage | VerdictMessage,
  ): void {
    const { role } = loaded.zab
    this.#isDue = true
    if (message.kind === 'standing')
      this.#keeperOf(now, loaded)?.onStanding(now.mono, link, message)
    else if (role instanceof Following && role.link.link === link) this.#onVerdict(loaded, message)
    else this.#keeperOf(now, loaded)?.onSettled(link)
  }

  /** Call it at the end of each step, before the replica proposes its txns. */
  advance(now: Instant, loaded: LoadedReplica): void {
    const { zab } = loaded
    const isServed = leaderOf(zab) !== undefined
    const keeper = this.#keeperOf(now, loaded)
    const isStandingSent = !(zab.role instanceof Following) || this.#standingSentIn === zab.role
    const isKeeperIdle =
      keeper === undefined || (!keeper.isBusy && now.mono < this.#advancedAt + KEEPER_MS)
    const isIdle = isServed && this.#leaderlessSince === undefined && isStandingSent && isKeeperIdle
    const { committed, registry } = zab.history
    // Each decided change of the voters may bring a new address to dial.
    const decidedAt = Math.min(registry.changedAt, committed)
    if (isIdle && !this.#isDue && now.mono < this.#deadline && decidedAt === this.#decidedAt) return
    if (decidedAt !== this.#decidedAt) this.#storedAt = now.mono
    this.#decidedAt = decidedAt
    this.#isDue = false
    this.#advancedAt = now.mono
    zab.now = now.mono
    this.#startedAt ??= now.wall
    if (zab.history.lastZxid === 0) zab.firstZxid = clockZxid(now.wall, zab.options.counterMax)
    this.#finishRevival(zab)
    const descriptors = this.#roster.descriptors.filter(({ id }) => id !== this.#id)
    this.#holdBack(now, zab, isServed)
    if (isServed) this.#serve(now, loaded, keeper)
    else this.#search(now, loaded, descriptors)
    const stored = votersIn(loaded.tree.get(CONFIG_PATH))
    const pace = this.#paceAt(now)
    // A leader stores only the addresses of linked voters. A voter that has moved is dialled at the
    // address in its newer descriptor.
    const unlinked = this.#roster
      .descriptorsSince(this.#storedAt)
      .filter(({ id }) => !zab.links.of(id))
    const locations =
      pace === SERVED ? [...descriptors, ...stored, ...unlinked] : [...stored, ...descriptors]
    if (this.#hiddenUntil === undefined)
      this.#dial(peersOf(this.descriptorOf(loaded), descriptors, zab.voterIds, locations))
    const { mainId, mainAddress = '' } = this.#options
    const known = [...stored.map(({ address }) => address), this.#id === mainId ? '' : mainAddress]
    const addresses = isServed ? [] : known.filter(Boolean)
    const next = this.#roster.advance(now.mono, this.#leave.hasBegun ? SEARCHING : pace, addresses)
    this.#deadline = isServed ? next : Math.min(next, now.mono + SEARCHING.roundMs)
  }

  take(): Effect[] {
    const effects = this.#effects
    this.#effects = []
    return effects
  }

  /**
   * Keeps this replica from standing for election while it is hidden, or while it sees that its
   * ensemble was revived without it. Otherwise it could start a second, diverging history.
   */
  #holdBack(now: Instant, zab: ZabMember<Txn>, isServed: boolean): void {
    const { descriptors, isSurveyed } = this.#roster
    const { incarnationKey } = zab.incarnation()
    const twin = descriptors.find(
      (descriptor) => descriptor.id === this.#id && descriptor.incarnationKey !== incarnationKey,
    )
    const isOver = isSurveyed || now.mono >= (this.#hiddenUntil ?? 0)
    if (isServed || (isOver && twin === undefined)) this.#hiddenUntil = undefined
    const revived = descriptors.find(({ clusterId }) =>
      revivalOf(clusterId, zab.history.meta.clusterId),
    )
    const isHeldBack = this.#hiddenUntil !== undefined || revived !== undefined
    if (twin !== undefined && this.#hiddenUntil !== undefined)
      this.#advice = `It takes no part while the instance at ${twin.address} has the same id`
    if (isHeldBack === zab.isHeldBack) return
    zab.isHeldBack = isHeldBack
    if (zab.role instanceof Looking) zab.look()
  }

  #paceAt({ mono }: Instant): Pace {
    const leaderlessMs = mono - (this.#leaderlessSince ?? mono)
    if (this.#firstServedAt !== undefined && leaderlessMs < ELECTION_MS) return SERVED
    return leaderlessMs < OUTAGE_MS ? SEARCHING : WAITING
  }

  #keeperOf(now: Instant, { zab, proposer }: LoadedReplica): VoteKeeper | undefined {
    if (proposer === undefined || !(zab.role instanceof Leading)) this.#keeper = undefined
    else if (this.#keeper?.proposer !== proposer) {
      const parts = { options: this.#options, zab, leading: zab.role, proposer, emit: this.#emit }
      this.#keeper = {
        proposer,
        votes: new VoteKeeper(now, { ...parts, roster: this.#roster, leave: this.#leave }),
      }
    }
    return this.#keeper?.votes
  }

  get #standing(): Standing {
    const { zone, mainId } = this.#options
    const startedAt = this.#hasRestarted ? RESTARTED : (this.#startedAt ?? 0)
    return { zone, mainId, startedAt, isLeaving: this.#leave.hasBegun }
  }

  #serve(now: Instant, loaded: LoadedReplica, keeper: VoteKeeper | undefined): void {
    const { role, history, founders } = loaded.zab
    if (founders.length > 0) {
      const subject =
        founders.length === 1 ? `instance ${this.#id} has` : `instances ${founders.join(', ')} have`
      const text = `${subject} founded a new, empty ensemble. That is right at the first start of a service. Otherwise the former ensemble is lost or cannot be reached`
      if (founders.join() === history.registry.voterIds?.join()) this.#emit({ kind: 'warn', text })
      loaded.zab.founders = []
    }
    this.#firstServedAt ??= now.mono
    if (now.mono - this.#firstServedAt >= TRIAL_MS) this.#hasRestarted = false
    this.#leaderlessSince = undefined
    this.#advice = undefined
    this.#proposal = undefined
    if (keeper !== undefined)
      return this.#onVerdict(
        loaded,
        keeper.advance(now.mono, loaded.tree, this.#standing, this.#isSettled),
      )
    if (!(role instanceof Following) || this.#standingSentIn === role) return
    this.#standingSentIn = role
    const settled = { kind: 'verdict', isSettled: true, isReleased: false } as const
    if (this.#isSettled) this.#emit({ kind: 'send', link: role.link.link, message: settled })
    const message = { kind: 'standing', ...this.#standing } as const
    this.#emit({ kind: 'send', link: role.link.link, message })
  }

  #onVerdict(loaded: LoadedReplica, { isSettled, isReleased }: Verdict): void {
    if (isSettled && !this.#isSettled) loaded.reportStatus()
    this.#isSettled ||= isSettled
    // A leader is released only if no instance stays.
    if (isReleased) this.#leave.end(loaded.zab.role instanceof Leading)
  }

  #search(now: Instant, loaded: LoadedReplica, descriptors: readonly NodeDescriptor[]): void {
    const { zab } = loaded
    const own = this.descriptorOf(loaded)
    const leaderlessMs = now.mono - (this.#leaderlessSince ??= now.mono)
    const linked = zab.voterIds.filter((id) => id === this.#id || zab.links.of(id) !== undefined)
    const isAlone = linked.length < majorityOf(zab.voterIds.length) && leaderlessMs >= ALONE_MS
    if (!own.hasData || !zab.isBound || isAlone)
      this.#leave.end(own.hasData && own.voter && !descriptors.some(({ hasData }) => hasData))
    this.#warn(now, nameWarningOf(own, this.#roster.otherServices))
    if (own.hasData ? isAlone : this.#proposal?.lacksInstances === true) {
      for (const each of uncountedWarningsOf(own, this.#roster.otherNames)) this.#warn(now, each)
    }
    if (this.#hiddenUntil !== undefined) return
    if (own.hasData) this.#revival.see(now.mono, own, descriptors, zab.voterIds)
    if (!(zab.role instanceof Looking)) return
    if (own.clusterId === '') return this.#found(now, zab, own, descriptors)
    if (!own.hasData)
      return leaderlessMs < FOUNDING_MS ? undefined : this.#giveUp(now, zab, own, descriptors)
    const { meta, lastZxid } = zab.history
    const position = { clusterId: meta.clusterId, epoch: meta.currentEpoch, zxid: lastZxid }
    const revived = leadersIn(descriptors).find(({ clusterId }) => continues(clusterId, position))
    if (revived !== undefined) {
      zab.history.setMeta({ clusterId: revived.clusterId, voter: false })
      zab.restart('the ensemble was revived')
      this.#leaderlessSince = now.mono
      this.#advice = undefined
    } else if (leaderlessMs >= OUTAGE_MS) this.#advise(now, own, loaded)
  }

  #found(
    now: Instant,
    zab: ZabMember<Txn>,
    own: NodeDescriptor,
    descriptors: readonly NodeDescriptor[],
  ): void {
    const wanted = this.#founding.propose(now.mono, this.#roster, descriptors)
    const asks = own.founders !== undefined
    const proposal = (asks ? this.gate?.pass(now.mono, wanted) : undefined) ?? wanted
    const founders = proposal.isAgreed && own.founders !== undefined ? proposal.founders : []
    this.#proposal = proposal
    if (founders.join() === zab.founders.join()) return
    zab.founders = founders
    zab.look()
  }

  /** Makes the database empty again after a failed founding, unless a founder may have a txn. */
  #giveUp(
    now: Instant,
    zab: ZabMember<Txn>,
    own: NodeDescriptor,
    descriptors: readonly NodeDescriptor[],
  ): void {
    if (descriptors.some(({ clusterId, hasData }) => clusterId === own.clusterId && hasData)) return
    const isSure = this.#roster.uncertainty(now.mono, STEADY_MS) === undefined
    if (!isSure && leadersIn(descriptors).length === 0) return
    zab.founders = []
    // The epochs come from the clock, and may be newer than those of an ensemble that this instance
    // could join.
    zab.history.setMeta({ registry: { asOf: 0, voters: [] }, acceptedEpoch: 0, currentEpoch: 0 })
    zab.renounceVote(`database ${now.wall}`, 'the founding has broken off')
    this.#leaderlessSince = now.mono
  }

  #advise(now: Instant, own: NodeDescriptor, loaded: LoadedReplica): void {
    const refusal = this.#revival.refusal(now.mono, own, this.#leaderlessSince, leaseMsOf(loaded))
    const advice =
      refusal === undefined
        ? `If the other voters are gone for good, keep this instance running, and run \`vivarium revive --dir ${shellQuote(this.#options.dir ?? 'DIR')}\` in it. The newest writes may then be lost`
        : `This replica cannot revive it: ${refusal}${own.zxid === 0 ? WITHOUT_DATA : ''}`
    if (advice === this.#advice) return
    this.#advice = advice
    // Only the main slot warns of a refusal, so that each directory warns once.
    if (refusal !== undefined && this.#id !== this.#options.mainId) return
    const { voterIds, links } = loaded.zab
    const missing = missingIn(this.#dialled, voterIds, (id) => links.of(id) !== undefined)
    const cause = missing === '' ? '' : `There is no link to ${missing}. `
    this.#warn(now, {
      topic: advice,
      text: `the ensemble has no leader, so writes wait. ${cause}${advice}`,
    })
  }

  #revive(now: Instant, loaded: LoadedReplica | undefined): void {
    if (this.#hiddenUntil !== undefined)
      return this.#emit({ kind: 'revived', refusal: 'it starts, or another instance has its id' })
    if (loaded === undefined || this.#reviving !== undefined)
      return this.#emit({ kind: 'revived', refusal: 'it waits for its disk' })
    const { zab } = loaded
    const own = this.descriptorOf(loaded)
    const since = own.leader === undefined ? (this.#leaderlessSince ?? now.mono) : undefined
    const refusal = this.#revival.refusal(now.mono, own, since, leaseMsOf(loaded))
    if (refusal !== undefined) return this.#emit({ kind: 'revived', refusal })
    zab.now = now.mono
    this.#reviving = { zab, ticket: revive(zab, own) }
  }

  #finishRevival(zab: ZabMember<Txn>): void {
    if (this.#reviving === undefined) return
    const isLost = this.#reviving.zab !== zab
    if (!isLost && !zab.journal.isDurable(this.#reviving.ticket)) return
    this.#reviving = undefined
    // A former observer has its vote only now, so the election must start again with it as a
    // candidate.
    if (zab.role instanceof Looking) zab.look()
    this.#emit({ kind: 'revived', refusal: isLost ? 'its disk has failed' : undefined })
  }

  #dial(peers: ReadonlyMap<number, string>): void {
    if ([...peers].join() === [...this.#dialled].join()) return
    this.#dialled = peers
    this.#emit({ kind: 'dial', peers })
  }

  #warn({ mono }: Instant, warning: { topic: string; text: string } | undefined): void {
    for (const [topic, at] of this.#warnedAt)
      if (mono - at >= WARN_AGAIN_MS) this.#warnedAt.delete(topic)
    if (warning === undefined || this.#warnedAt.has(warning.topic)) return
    this.#warnedAt.set(warning.topic, mono)
    this.#emit({ kind: 'warn', text: warning.text })
  }
}

/**
 * The longest session timeout that the state shows, and at least the time that probing the others
 * takes.
 */
function leaseMsOf({ tree }: LoadedReplica): number {
  let leaseMs = OUTAGE_MS
  for (const { timeoutMs } of tree.sessions.values()) leaseMs = Math.max(leaseMs, timeoutMs)
  return Math.min(leaseMs, LEASE_MS_MAX)
}
