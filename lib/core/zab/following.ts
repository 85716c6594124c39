/**
 * Role: following a leader, from discovery to broadcast.
 *
 * Before NEWLEADER the disk gets only the accepted epoch, and snapshot slices, which recovery still
 * ignores. The leader's log entries are collected in memory. At NEWLEADER, truncation, entries,
 * epoch, registry and vote become durable in one transaction. So after a crash during
 * synchronization the disk has the old state or the new one, never a mixture (ZOOKEEPER-2355,
 * -3642, -3911, -4643, -4785, -5094). NEWLEADER is acknowledged when that transaction is on disk.
 */
import { assert } from '../base/assert.js'
import { epochOf, follows } from '../protocol/zxid.js'
import type { Zxid } from '../protocol/zxid.js'
import type { Entry, Registry } from './entry.js'
import type { Ticket } from './journal.js'
import type { LinkState } from './links.js'
import type {
  DiffMessage,
  LeaderInfoMessage,
  NewLeaderMessage,
  NotificationMessage,
  ProposalMessage,
  UpToDateMessage,
  ZabMessage,
} from './message.js'
import type { ZabMember } from './member.js'
import { isOldCopy } from './registry-log.js'
import type { Role } from './role.js'

/**
 * The follower’s phase. `ticket` is the write that must be durable before the next message is sent.
 */
type Phase<T> =
  | { readonly kind: 'info' }
  | { readonly kind: 'epochAsked'; readonly ticket: Ticket }
  | { readonly kind: 'epochAcked' }
  | { readonly kind: 'diff'; readonly from: Zxid; readonly entries: Entry<T>[] }
  | {
      readonly kind: 'snap'
      readonly start: Zxid
      end: Zxid | undefined
      readonly entries: Entry<T>[]
    }
  | { readonly kind: 'synchronized'; readonly ticket: Ticket }
  | { readonly kind: 'acked' }
  | { readonly kind: 'broadcast' }

export class Following<T> implements Role<T> {
  readonly #zab: ZabMember<T>
  readonly #leader: LinkState
  readonly #since: number
  #phase: Phase<T> = { kind: 'info' }
  #epoch = 0
  #acked: Zxid = 0
  #ackedAsVoter = false
  /** The txns up to this zxid are decided as soon as they are on this member's disk. */
  #decidedIfDurable: Zxid = 0

  constructor(zab: ZabMember<T>, leader: LinkState) {
    this.#zab = zab
    this.#leader = leader
    this.#since = zab.now
  }

  /** A member that is not a configured voter only observes. It goes through the same phases. */
  get state(): 'following' | 'observing' {
    return this.#zab.isConfiguredVoter ? 'following' : 'observing'
  }

  get leader(): number {
    return this.#leader.member.replicaId
  }

  get link(): LinkState {
    return this.#leader
  }

  get isServing(): boolean {
    return this.#phase.kind === 'broadcast'
  }

  get deadline(): number {
    const { silenceMs, initMs } = this.#zab.options.timing
    // The elected member may not know yet that it has won. This member waits at most `initMs` for
    // it to start discovery, even if other messages keep arriving from it.
    const heardAt = Math.max(this.#since, this.#zab.silentSince(this.#leader))
    if (this.#phase.kind === 'info') return Math.min(heardAt + silenceMs, this.#since + initMs)
    return heardAt + (this.isServing ? silenceMs : initMs)
  }

  enter(): void {
    this.#askToBeLed()
    this.#zab.tellOthers(this.#leader.link)
  }

  leave(): void {
    if (this.#phase.kind === 'snap') this.#zab.emit({ kind: 'snapshotVoid' })
    if (this.isServing) this.#zab.emit({ kind: 'suspended' })
  }

  onTimeout(): void {
    if (this.#zab.now >= this.deadline) this.#abandon('the leader is silent')
  }

  onLinkUp(link: LinkState): void {
    // A second link from the leader shows that the first one is dead, even if this side has not
    // noticed that yet.
    if (link.member.replicaId === this.leader) this.#abandon('the leader has opened a new link')
  }

  onLinkDown(link: LinkState): void {
    if (link.link === this.#leader.link) this.#zab.look()
  }

  onMessage(link: LinkState, message: ZabMessage<T>): void {
    if (message.kind === 'notification') return this.#onNotification(link, message)
    if (message.kind === 'followerInfo') return this.#zab.send(link.link, this.notification())
    if (link.link !== this.#leader.link) return
    switch (message.kind) {
      case 'leaderInfo':
        return this.#onLeaderInfo(message)
      case 'diff':
        return this.#onDiff(message)
      case 'snap':
        return this.#onSnap(message.start)
      case 'newLeader':
        return this.#onNewLeader(message)
      case 'upToDate':
        return this.#onUpToDate(message)
      case 'proposal':
        return this.#onProposal(message)
      case 'commit':
        return this.#onCommit(message.zxid)
      case 'commitIfDurable':
        return this.#onCommitIfDurable(message.zxid)
      case 'ping':
        return this.#onPing(message.epoch, message.number)
      case 'ackEpoch':
      case 'ackNewLeader':
      case 'ack':
      case 'pong':
        // These messages are for a leader. This member may have led until a moment ago.
        return
    }
  }

  onPersisted(): void {
    const phase = this.#phase
    if (phase.kind === 'epochAsked') this.#ackEpoch(phase.ticket)
    if (phase.kind === 'synchronized') this.#ackNewLeader(phase.ticket)
    if (phase.kind === 'acked' || phase.kind === 'broadcast') this.#ack()
    if (phase.kind === 'broadcast') this.#commitDurable()
  }

  /**
   * The replica has received the whole fuzzy snapshot. Replaying the log up to `end` makes it
   * consistent.
   */
  snapshotReceived(end: Zxid): void {
    assert(this.#phase.kind === 'snap', 'the end of a snapshot must follow a SNAP message')
    assert(end >= this.#phase.start, 'a snapshot must not end before its start zxid')
    this.#phase.end = end
  }

  notification(): NotificationMessage {
    const { history, round } = this.#zab
    const { replicaId } = this.#leader.member
    return {
      kind: 'notification',
      state: this.state,
      round,
      vote: { leader: replicaId, epoch: history.meta.currentEpoch, zxid: history.lastZxid },
      voter: history.isVoter,
      empty: history.isEmpty,
      established: false,
    }
  }

  waitingFor(): string | undefined {
    return this.isServing
      ? undefined
      : `replica ${this.leader}, the elected leader, to synchronize this replica${this.#phase.kind === 'snap' ? ' by a snapshot' : ''}`
  }

  #abandon(reason: string): void {
    // The link is closed so that messages which the leader has already sent do not reach this
    // member's next role.
    this.#zab.closeLink(this.#leader, reason)
    this.#zab.look()
  }

  #onNotification(link: LinkState, message: NotificationMessage): void {
    if (link.link !== this.#leader.link) {
      if (message.state === 'looking') this.#zab.send(link.link, this.notification())
      return
    }
    if (message.state === 'leading') return
    const isElecting = message.state === 'looking' && message.vote.leader === this.leader
    if (this.#phase.kind !== 'info' || !isElecting) return this.#zab.look()
    // The elected member is still looking, but in the same round or an older one. It may find out
    // soon that it won.
    if (message.round <= this.#zab.round) return
    // The elected member has begun another round and forgotten this member's request. So this
    // member repeats the request. Starting a new round instead could livelock: the first request
    // may be making the elected member the leader right now, and each side would keep reacting to
    // the other's outdated message.
    this.#zab.round = message.round
    this.#askToBeLed()
  }

  #askToBeLed(): void {
    const { history } = this.#zab
    this.#zab.send(this.#leader.link, {
      kind: 'followerInfo',
      acceptedEpoch: history.meta.acceptedEpoch,
      voter: history.isVoter,
      empty: history.isEmpty,
      role: this.#zab.isConfiguredVoter ? 'voter' : 'observer',
    })
  }

  #onLeaderInfo({ epoch }: LeaderInfoMessage): void {
    if (this.#phase.kind !== 'info')
      return this.#abandon('the leader announced a second epoch on the same link')
    const { history } = this.#zab
    const { acceptedEpoch: accepted, currentEpoch } = history.meta
    // A leader with an epoch below `currentEpoch` is stale. `acceptedEpoch` is enforced at
    // NEWLEADER (`#isPromised`).
    if (epoch < currentEpoch)
      return this.#abandon(
        `the leader has epoch ${epoch}, which is older than epoch ${currentEpoch}`,
      )
    this.#epoch = epoch
    if (epoch <= accepted) {
      this.#phase = { kind: 'epochAcked' }
      return this.#sendAckEpoch(false)
    }
    const ticket = history.setMeta({ acceptedEpoch: epoch })
    this.#phase = { kind: 'epochAsked', ticket }
  }

  #ackEpoch(ticket: Ticket): void {
    if (!this.#zab.journal.isDurable(ticket)) return
    this.#phase = { kind: 'epochAcked' }
    this.#sendAckEpoch(true)
  }

  #sendAckEpoch(fresh: boolean): void {
    const { history } = this.#zab
    assert(
      history.meta.acceptedEpoch >= this.#epoch,
      'an epoch must be accepted before it is acknowledged',
    )
    this.#zab.send(this.#leader.link, {
      kind: 'ackEpoch',
      epoch: this.#epoch,
      fresh,
      currentEpoch: history.meta.currentEpoch,
      lastZxid: history.lastZxid,
      voter: history.isVoter,
      empty: history.isEmpty,
      epochEnds: history.epochEnds(),
      needsSnapshot: history.needsSnapshot,
    })
  }

  #onDiff({ from }: DiffMessage): void {
    if (this.#phase.kind !== 'epochAcked') return this.#abandon('DIFF arrived in the wrong phase')
    const { history } = this.#zab
    if (history.needsSnapshot)
      return this.#abandon('the leader sent a DIFF, but this replica needs a snapshot')
    // Decided txns are never truncated, so the leader must be wrong.
    if (from < history.committed) return this.#abandon('the DIFF would truncate decided txns')
    if (from > history.lastZxid || !history.has(from))
      return this.#abandon('the DIFF starts at a zxid that is not in this log')
    this.#phase = { kind: 'diff', from, entries: [] }
  }

  #onSnap(start: Zxid): void {
    if (this.#phase.kind !== 'epochAcked') return this.#abandon('SNAP arrived in the wrong phase')
    this.#phase = { kind: 'snap', start, end: undefined, entries: [] }
    this.#zab.emit({ kind: 'snapshotBegins', link: this.#leader.link, start })
  }

  #onProposal({ entries }: ProposalMessage<T>): void {
    const phase = this.#phase
    if (phase.kind === 'diff') return this.#collect(phase.entries, phase.from, entries)
    if (phase.kind === 'snap') return this.#collect(phase.entries, phase.start, entries)
    const isLogging =
      phase.kind === 'synchronized' || phase.kind === 'acked' || phase.kind === 'broadcast'
    if (!isLogging) return this.#abandon('a proposal arrived in the wrong phase')
    let last = this.#zab.history.lastZxid
    for (const { zxid } of entries) {
      if (!follows(last, zxid)) return this.#abandon('the proposals skip a zxid')
      if (epochOf(zxid) !== this.#epoch) return this.#abandon('a proposal has the wrong epoch')
      last = zxid
    }
    this.#zab.history.append(entries)
  }

  #collect(collected: Entry<T>[], from: Zxid, entries: readonly Entry<T>[]): void {
    for (const entry of entries) {
      const last = collected.at(-1)?.zxid ?? from
      if (!follows(last, entry.zxid))
        return this.#abandon('the txns of the synchronization skip a zxid')
      collected.push(entry)
    }
  }

  #onNewLeader(message: NewLeaderMessage): void {
    const phase = this.#phase
    if (phase.kind !== 'diff' && phase.kind !== 'snap')
      return this.#abandon('NEWLEADER arrived in the wrong phase')
    if (message.epoch !== this.#epoch) return this.#abandon('NEWLEADER has the wrong epoch')
    const last = phase.entries.at(-1)?.zxid ?? (phase.kind === 'diff' ? phase.from : phase.start)
    if (last !== message.lastZxid)
      return this.#abandon('the log does not end at the zxid that NEWLEADER names')
    const { isEmpty, meta } = this.#zab.history
    // A leader of another cluster may use the same zxids for other txns. The handshake of the link
    // does not exclude that, because this member may have been empty then and have formed a cluster
    // since. A member that lost its cluster id with a damaged file accepts any cluster id.
    const isMember = !isEmpty && meta.clusterId !== ''
    if (isMember && message.clusterId !== meta.clusterId)
      return this.#abandon('NEWLEADER names another cluster')
    if (this.#isPromised(message))
      return this.#abandon(
        `NEWLEADER has epoch ${message.epoch}, but this replica has accepted epoch ${meta.acceptedEpoch}`,
      )
    if (this.#isReplaced(message)) return this.#renounceVote()
    if (phase.kind === 'diff') this.#adoptDiff(phase.from, phase.entries)
    else {
      const { start, end, entries } = phase
      if (end === undefined)
        return this.#abandon('NEWLEADER arrived before the end of the snapshot')
      // The snapshot lacks txns that are decided, so the leader must be wrong.
      if (end < this.#zab.history.committed)
        return this.#abandon('the snapshot lacks txns that this replica knows are decided')
      if (end > last) return this.#abandon('the snapshot ends after the last received txn')
      this.#adoptSnapshot(start, end, entries)
    }
    this.#phase = { kind: 'synchronized', ticket: this.#adoptEpoch(message) }
  }

  #adoptDiff(from: Zxid, entries: readonly Entry<T>[]): void {
    const { history } = this.#zab
    if (from < history.lastZxid) this.#zab.count('truncations')
    if (from < history.lastZxid) history.truncate(from)
    if (entries.length > 0) history.append(entries)
    this.#zab.count('diffs')
  }

  #adoptSnapshot(start: Zxid, end: Zxid, entries: readonly Entry<T>[]): void {
    const { history } = this.#zab
    history.reset(start, entries, end)
    this.#zab.count('snapshotsReceived')
    this.#zab.emit({ kind: 'snapshotInstalled' })
  }

  /**
   * Stores the new epoch, in the same transaction as the history before it. When a new cluster is
   * formed, this also stores the database's right to vote.
   */
  #adoptEpoch(message: NewLeaderMessage): Ticket {
    const { history } = this.#zab
    assert(history.lastZxid === message.lastZxid, 'the log must end at the last zxid of NEWLEADER')
    const { meta } = history
    const isFounder = message.registry.voterIds?.includes(this.#zab.options.id)
    const mayVote = message.bootstrap && (isFounder ?? this.#zab.isConfiguredVoter)
    return history.setMeta({
      clusterId: message.clusterId,
      registry: this.#withFirstVoters(message.registry),
      currentEpoch: message.epoch,
      acceptedEpoch: Math.max(meta.acceptedEpoch, message.epoch),
      voter: meta.voter || mayVote,
    })
  }

  /**
   * Adds the leader's list of voters to a registry that has none, if this member is configured with
   * a different list. Until the voters first change, each member computes quorums from its
   * configured list. So a new member with a wrong list must store the leader's list before it gets
   * a vote, or it could later lead with a minority.
   */
  #withFirstVoters(registry: Registry): Registry {
    const { voterIds } = this.#leader.member
    const isSame = voterIds.join() === this.#zab.options.voterIds.join()
    return registry.voterIds !== undefined || isSame ? registry : { ...registry, voterIds }
  }

  /**
   * True if this member must refuse NEWLEADER because it has promised a newer epoch to another
   * leader. Normally the leader learns of the promise from FOLLOWERINFO and chooses a greater
   * epoch. If the leader's decided log has removed this member, the promise is void, because no
   * leader can count it any more.
   */
  #isPromised({ epoch, registry }: NewLeaderMessage): boolean {
    if (epoch >= this.#zab.history.meta.acceptedEpoch || !this.#zab.isBound) return false
    const { id } = this.#zab.options
    const isRemoved = registry.voterIds?.includes(id) === false
    return !isRemoved || registry.voters.some(({ replica }) => replica === id)
  }

  /**
   * True if this database still claims a vote, but the leader's registry gives that vote to another
   * database, or shows that this database is an old copy.
   */
  #isReplaced({ registry }: NewLeaderMessage): boolean {
    const own = this.#zab.incarnation()
    const row = registry.voters.find(({ replica }) => replica === this.#zab.options.id)
    if (row === undefined || !this.#zab.history.isVoter) return false
    return row.databaseId !== own.databaseId || isOldCopy(row, own)
  }

  /**
   * Gives up the vote and takes a new database id. If this database got the vote again under its
   * old id, an old copy of the file could vote too.
   */
  #renounceVote(): void {
    const seed = `database ${this.#zab.now} ${this.#epoch}`
    this.#zab.renounceVote(seed, 'another database has its vote')
  }

  #ackNewLeader(ticket: Ticket): void {
    const { history, journal } = this.#zab
    if (!journal.isDurable(ticket)) return
    this.#phase = { kind: 'acked' }
    this.#acked = history.durableZxid
    this.#ackedAsVoter = history.isVoter
    this.#zab.send(this.#leader.link, {
      kind: 'ackNewLeader',
      epoch: this.#epoch,
      lastZxid: history.durableZxid,
      voter: history.isVoter,
    })
  }

  #onUpToDate({ epoch, committed }: UpToDateMessage): void {
    if (this.#phase.kind !== 'acked') return this.#abandon('UPTODATE arrived in the wrong phase')
    if (epoch !== this.#epoch) return this.#abandon('UPTODATE has the wrong epoch')
    if (committed > this.#zab.history.lastZxid)
      return this.#abandon('UPTODATE commits a txn that is not in this log')
    this.#phase = { kind: 'broadcast' }
    this.#zab.deliver(committed)
    this.#zab.emit({ kind: 'serving', leader: this.leader })
  }

  #onCommit(zxid: Zxid): void {
    if (this.#phase.kind !== 'broadcast') return this.#abandon('COMMIT arrived in the wrong phase')
    if (zxid > this.#zab.history.lastZxid)
      return this.#abandon('COMMIT names a txn that was never proposed')
    this.#zab.deliver(zxid)
  }

  #onCommitIfDurable(zxid: Zxid): void {
    if (this.#phase.kind !== 'broadcast')
      return this.#abandon('COMMITIFDURABLE arrived in the wrong phase')
    if (zxid > this.#zab.history.lastZxid)
      return this.#abandon('COMMITIFDURABLE names a txn that was never proposed')
    this.#decidedIfDurable = zxid
    this.#commitDurable()
  }

  #commitDurable(): void {
    const { durableZxid, committed } = this.#zab.history
    const decided = Math.min(this.#decidedIfDurable, durableZxid)
    if (decided > committed) this.#zab.deliver(decided)
  }

  #ack(): void {
    const { history } = this.#zab
    const zxid = history.durableZxid
    const voter = history.isVoter
    if (zxid <= this.#acked && voter === this.#ackedAsVoter) return
    this.#acked = zxid
    this.#ackedAsVoter = voter
    this.#zab.send(this.#leader.link, { kind: 'ack', zxid, voter })
  }

  #onPing(epoch: number, number: number): void {
    if (this.#phase.kind === 'info') return
    if (epoch !== this.#epoch) return
    this.#zab.send(this.#leader.link, { kind: 'pong', epoch, number })
  }
}
