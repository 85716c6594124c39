/**
 * Adoption: a living process hosts the voting slots of its directory whose own processes are gone.
 * So the ensemble survives any sequence of deaths as long as one process and the disk are left. In
 * the directory of a listed member (option `peers`), the only such slot is the member's.
 *
 * A *slot* is one replica id with its files (directory/slots.ts). The process that opens its
 * database gets that voter's log, epochs and vote. An adopted replica has no Views or sessions
 * (adopted-slot.ts). This process's own replica does not change. A new process that needs a voting
 * slot gets an adopted slot back (lent-slots.ts). The leader's slot is handed back last.
 *
 * A process that changes the number of voters also hosts the free slots that the change needs.
 */
import { randomInt } from 'node:crypto'
import { Log } from '../logging/log.js'
import { codeOf } from '../../core/base/kind.js'
import type { ReplicaStatus } from '../../core/replica/view-message.js'
import { isLocked } from '../storage/slot-lock.js'
import { AdoptedSlot } from './adopted-slot.js'
import type { Adopter } from './adopted-slot.js'
import { adoptionDelayMs } from './adoption-delay.js'
import { lentSlots } from '../directory/lent-slots.js'
import type { Slots } from '../directory/slots.js'
import type { ThreadOptions } from './thread-options.js'
import { isTaken } from './open-slot.js'
import { exists } from '../platform/presence.js'

const log = new Log('adoption')

/**
 * The intervals between two checks for free or wanted slots: short for a while after a change, then
 * longer.
 */
const OFTEN_MS = 25
const OFTEN_FOR_MS = 5000
const SELDOM_MS = 500
/**
 * The backoff while writes are blocked: the delay before the next attempt, as a fraction of the
 * time waited so far.
 */
const BACKOFF_SHARE = 0.25
/** Pause after a failed adoption, because a damaged database does not recover at once. */
const RETRY_MS = 5000
/**
 * After handing a slot back, this process does not offer it again for this time, even if it adopts
 * the slot again. The slot's own process may be in a crash loop, and each hand-over costs an
 * election.
 */
const KEEP_MS = 60_000
const RANDOM_STEPS = 1000

export class Adoption {
  /**
   * Asked before each adoption. After a deletion of files, a slot can look free although it is not
   * (file-watch.ts).
   */
  mayAdopt: (id: number) => boolean = () => true
  /** Set when this process begins to shut down. It then lets other processes adopt first. */
  isEnding = false
  readonly #adopter: Adopter
  readonly #options: ThreadOptions
  readonly #slots: Slots
  readonly #ownId: number
  readonly #isShared: boolean
  /** True if this process was configured as an observer. */
  readonly #isObserver: boolean
  readonly #random: number = randomInt(RANDOM_STEPS) / RANDOM_STEPS
  readonly #startedAt: number = performance.now()
  readonly #adopted = new Map<number, AdoptedSlot>()
  /** The time at which each free slot was first seen free. */
  readonly #freeSince = new Map<number, number>()
  readonly #notBefore = new Map<number, number>()
  readonly #handedBackAt = new Map<number, number>()
  #connected: readonly number[] = []
  /**
   * The voters in the log of this process's own replica, including changes that are not decided
   * yet.
   */
  #logged: readonly number[] = []
  #leader: number | undefined
  /** The most recent leader of this process's own replica. */
  #lastLeader: number | undefined
  /**
   * When the leader was lost or, if later, when a slot was last adopted; `undefined` while there is
   * a leader.
   */
  #leaderlessSince: number | undefined = performance.now()
  #changedAt: number = performance.now()
  /**
   * True once this process's own replica has been in sync with a leader, or `onVacant` was called.
   */
  #hasServed = false
  /**
   * The target number of voting slots while this process resizes the ensemble; 0 at all other
   * times.
   */
  #wantedSize = 0
  readonly #onVacant: () => void
  /**
   * True if the process that waits for a voting slot gets no further slot handed back. Either one
   * was already released for it, or it failed to take a free slot and is assumed to hang.
   */
  #waiterHadChance = false
  #timer: NodeJS.Timeout | undefined
  /** The running adoption or hand-over. There is only one at a time. */
  #working: Promise<void> | undefined
  /** The slot that is being opened or closed. */
  #changing: AdoptedSlot | undefined
  #isPaused = false
  #isOver = false

  /**
   * @param onVacant Called when the slot that this process asked for is free and its own replica
   *   has not served yet. The process should then start its replica again in that slot.
   * @returns `undefined` if this process can never adopt a slot.
   */
  static of(adopter: Adopter, slots: Slots, onVacant: () => void): Adoption | undefined {
    const { options, id: ownId } = adopter
    const { ensemble, hosted } = options
    const isMember =
      ensemble.kind === 'listed'
        ? ensemble.id === ownId
        : ensemble.kind === 'instance' && slots.voterIds.includes(ownId)
    if (hosted !== undefined || isMember || options.isVisitor === true) return undefined
    return new Adoption(adopter, slots, onVacant)
  }

  private constructor(adopter: Adopter, slots: Slots, onVacant: () => void) {
    const { options, id: ownId } = adopter
    this.#adopter = adopter
    this.#options = options
    this.#slots = slots
    this.#ownId = ownId
    this.#onVacant = onVacant
    const { ensemble } = options
    this.#isShared = ensemble.kind === 'shared'
    this.#isObserver = ensemble.kind === 'shared' && ensemble.observer
    this.#schedule()
  }

  /**
   * Processes a status of this process's own replica. It shows which voters the replica reaches and
   * which one leads.
   */
  onStatus({ connected, established, leader, role, voters }: ReplicaStatus): void {
    this.#hasServed ||= established
    const wasLed = this.#isLed
    // While a replica is being synchronized it has found a leader, but `leader` is not set yet.
    const isLed = leader !== undefined || role === 'following' || role === 'observing'
    if (isLed) this.#leaderlessSince = undefined
    else this.#leaderlessSince ??= performance.now()
    this.#leader = leader
    this.#lastLeader = leader ?? this.#lastLeader
    this.#logged = voters
    if (isLed === wasLed && connected.join() === this.#connected.join()) return
    this.#connected = connected
    this.#changed()
  }

  get #isLed(): boolean {
    return this.#leaderlessSince === undefined
  }

  /**
   * The ids of the voters. With a leader, this is the decided list. Without a leader, it also has
   * the voters in the logs of all replicas that this process runs, because an election may need a
   * quorum of any of those lists.
   */
  get #voterIds(): readonly number[] {
    const decided = this.#slots.voterIds
    if (this.#isLed || this.#options.ensemble.kind === 'instance') return decided
    const hosted = [...this.#adopted.values()].flatMap(({ voterIds }) => voterIds)
    return [...new Set([...decided, ...this.#logged, ...hosted])].sort((a, b) => a - b)
  }

  #isLocal(id: number): boolean {
    const { ensemble } = this.#options
    return ensemble.kind !== 'listed' || ensemble.id === id
  }

  /**
   * Runs replicas in the free slots that a change to `size` voters needs. `wantSize(0)` cancels
   * this.
   */
  wantSize(size: number): void {
    const wanted = this.#isShared ? size : 0
    if (wanted === this.#wantedSize) return
    this.#wantedSize = wanted
    this.#changed()
  }

  get hostedSlots(): AdoptedSlot[] {
    return [...this.#adopted.values()]
  }

  hosted(id: number): AdoptedSlot | undefined {
    return this.#adopted.get(id)
  }

  /** A paused process adopts no slot, and hands none back. */
  pause(isPaused: boolean): void {
    if (isPaused === this.#isPaused) return
    this.#isPaused = isPaused
    this.#changed()
  }

  /** Closes the hosted slots. Resolves when all their files are closed. */
  async close(): Promise<void> {
    this.#isOver = true
    clearTimeout(this.#timer)
    await this.#working
    await Promise.all([...this.#adopted.values()].map((slot) => slot.close()))
  }

  /**
   * Releases the databases that are open in this thread. Synchronous, because the process may be
   * about to exit.
   */
  release(): void {
    this.#isOver = true
    clearTimeout(this.#timer)
    for (const slot of [...this.#adopted.values(), this.#changing]) slot?.release()
  }

  #changed(): void {
    this.#changedAt = performance.now()
    this.#schedule()
  }

  #schedule(): void {
    clearTimeout(this.#timer)
    if (this.#isOver) return
    const isGrowing = this.#slots.voterIds.length < this.#wantedSize
    const isBusy = this.#adopted.size > 0 || isGrowing || !this.#isLed
    if (!isBusy && this.#unreached().length === 0) {
      // All other voters are connected, so no timer is needed. `onStatus` restarts the checks if a
      // voter disconnects.
      this.#freeSince.clear()
      return
    }
    const isFresh = performance.now() - this.#changedAt < OFTEN_FOR_MS
    const isOften = this.#adopted.size > 0 || isFresh
    const leaderlessMs = performance.now() - (this.#leaderlessSince ?? -Infinity)
    const urgentMs = this.#lastLeader === undefined ? Infinity : leaderlessMs * BACKOFF_SHARE
    const delayMs = Math.min(isOften ? OFTEN_MS : SELDOM_MS, urgentMs)
    this.#timer = setTimeout(() => this.#check(), delayMs)
  }

  /** Returns the voters without a link to this replica. Their slots may be free. */
  #unreached(): number[] {
    return this.#voterIds.filter((id) => id !== this.#ownId && !this.#connected.includes(id))
  }

  #check(): void {
    try {
      this.#working ??= this.#choose()?.finally(() => {
        this.#working = undefined
        this.#changing = undefined
      })
    } catch (error) {
      // The directory cannot be read, or its disk is full. This process's own replica reports that.
      log.failure(error, 'cannot check the slots')
    }
    this.#schedule()
  }

  /** Starts the next adoption or hand-over, if one is due. */
  #choose(): Promise<void> | undefined {
    if (this.#isPaused) return undefined
    const removed = [...this.#adopted.values()].find(({ id }) => !this.#isNeeded(id))
    if (removed !== undefined) return this.#closeSlot(removed)
    // A slot whose state no longer fits into this thread is closed, and then adopted again in a
    // thread of its own. That is rare, because it needs a nearly full heap or very long paths.
    const outgrown = this.hostedSlots.find((slot) => slot.needsOwnThread(this.#adopter))
    if (outgrown !== undefined && this.#isLed && this.mayAdopt(outgrown.id))
      return this.#closeSlot(outgrown)
    for (const [id, slot] of this.#adopted) slot.offer(this.#isSpare(id))
    const wanted = this.#adopted.size > 0 ? this.#toHandBack() : undefined
    if (wanted !== undefined) return this.#handBack(wanted)
    const orphan = this.#toResize() ?? this.#toAdopt()
    if (orphan === undefined || !this.mayAdopt(orphan)) return undefined
    if (this.#isShared || this.#hasServed) return this.#adopt(orphan)
    this.#hasServed = true
    this.#notBefore.set(orphan, performance.now() + RETRY_MS)
    this.#onVacant()
    return undefined
  }

  /** True if the slot votes or will vote soon. */
  #isNeeded(id: number): boolean {
    return this.#voterIds.includes(id) || id <= this.#wantedSize
  }

  /**
   * Returns a free slot that the next step of a resize needs. An addition needs the new voter. A
   * removal needs a majority of the remaining voters.
   */
  #toResize(): number | undefined {
    const size = this.#slots.voterIds.length
    if (this.#wantedSize === 0 || this.#wantedSize === size) return undefined
    const nextSize = size + Math.sign(this.#wantedSize - size)
    const ids = Array.from({ length: nextSize }, (_, index) => index + 1)
    const free = ids.filter((id) => !this.#isHeld(id))
    const due = free.filter((id) => performance.now() >= (this.#notBefore.get(id) ?? 0))
    if (nextSize > size) return due.find((id) => id === nextSize)
    // A suspended process holds its slot, but cannot vote.
    const missing = this.#unreached().filter((id) => id <= nextSize && !this.#adopted.has(id))
    return missing.length * 2 >= nextSize ? due[0] : undefined
  }

  /**
   * True if a new process may take this slot. The leader's slot is given back only if this process
   * has another vote. Moving the leader causes an election, which is worthwhile only if it spreads
   * the votes over more processes.
   */
  #isSpare(id: number): boolean {
    const handedBackAt = this.#handedBackAt.get(id) ?? -Infinity
    if (performance.now() - handedBackAt < KEEP_MS) return false
    const hasSeveralVotes = this.#adopted.size + (this.#hasVote ? 1 : 0) > 1
    return hasSeveralVotes || (this.#leader !== undefined && this.#leader !== id)
  }

  /**
   * Returns the adopted slot that this process must release for a waiting process, if any. All
   * processes pick the same slot: the lowest offered id, avoiding the leader's. Only the process
   * that hosts that slot releases it.
   */
  #toHandBack(): AdoptedSlot | undefined {
    const isWanted = isLocked(this.#slots.wantedPath)
    if (!isWanted) this.#waiterHadChance = false
    // If any slot is free, the waiting process takes that one.
    if (!isWanted || this.#waiterHadChance || this.#voterIds.some((id) => !this.#isHeld(id)))
      return undefined
    const lent = lentSlots(this.#slots)
    const next = lent.find((id) => id !== this.#leader) ?? lent[0]
    return next === undefined ? undefined : this.#adopted.get(next)
  }

  /** Returns a slot that has been free long enough for this process to host it. */
  #toAdopt(): number | undefined {
    const now = performance.now()
    const free = this.#unreached().filter((id) => !this.#isHeld(id))
    for (const id of this.#freeSince.keys()) if (!free.includes(id)) this.#freeSince.delete(id)
    for (const id of free) if (!this.#freeSince.has(id)) this.#freeSince.set(id, now)
    if (free.length === 0) return undefined
    const ownVotes = this.#adopted.size + (this.#isObserver || this.#hasVote ? 1 : 0)
    const requiredMs = adoptionDelayMs({
      size: this.#voterIds.length,
      free: free.length,
      ownVotes,
      random: this.#random,
      leaderlessMs: now - (this.#leaderlessSince ?? now),
      // With `peers`, adoption does not wait for the slot's process to restart. A rolling
      // deployment may stop the next machine at once, and the quorum then needs this machine's
      // vote.
      isAwaited: this.#isShared,
      isSuccessor: !this.isEnding && free.some((id) => id === this.#lastLeader),
      uptimeMs: now - this.#startedAt,
    })
    return free.find((id) => {
      if (!this.#isLocal(id)) return false
      // A process that already votes adopts only slots that have a database. Slots that were never
      // used are left for processes that have yet to start.
      const isOrphan = ownVotes === 0 || exists(this.#slots.slot(id).path)
      const waitedMs = now - (this.#freeSince.get(id) ?? now)
      return isOrphan && waitedMs >= requiredMs && now >= (this.#notBefore.get(id) ?? 0)
    })
  }

  get #hasVote(): boolean {
    return this.#voterIds.includes(this.#ownId)
  }

  /**
   * True if a living process has the slot: its lock is held, or its replica is linked with this
   * one. The link counts because the lock can vanish while its owner lives (directory/probe.ts).
   */
  #isHeld(id: number): boolean {
    if (id === this.#ownId || this.#connected.includes(id)) return true
    return this.#isLocal(id) && isLocked(this.#slots.slot(id).lockPath)
  }

  async #adopt(id: number): Promise<void> {
    try {
      const slot = (this.#changing = new AdoptedSlot(this.#slots.dir, id))
      const isOpen = await slot.open(this.#adopter, () => {
        this.#adopted.delete(id)
        this.#notBefore.set(id, performance.now() + RETRY_MS)
      })
      // Another process is already adopting the slot.
      if (!isOpen) return
      log.debug('replica %d hosts slot %d', this.#ownId, id)
      this.#adopted.set(id, slot)
      // A process that still waits for a slot has missed this one while it was free, so that
      // process is assumed to hang. No slot is handed back to it.
      this.#waiterHadChance = isLocked(this.#slots.wantedPath)
      if (this.#leaderlessSince !== undefined) this.#leaderlessSince = performance.now()
    } catch (error) {
      const now = performance.now()
      // A dying process may close its sockets a moment after it has released its locks.
      const isDying = isTaken(error) || codeOf(error) === 'SLOT_TAKEN'
      const freeMs = isDying ? now - (this.#freeSince.get(id) ?? -Infinity) : Infinity
      this.#notBefore.set(id, now + Math.min(RETRY_MS, freeMs * BACKOFF_SHARE))
      log.failure(error, 'slot %d cannot be hosted', id)
    }
    this.#changed()
  }

  async #handBack(slot: AdoptedSlot): Promise<void> {
    log.debug('replica %d hands back slot %d', this.#ownId, slot.id)
    this.#waiterHadChance = true
    this.#handedBackAt.set(slot.id, performance.now())
    await this.#closeSlot(slot)
  }

  async #closeSlot(slot: AdoptedSlot): Promise<void> {
    this.#changing = slot
    this.#adopted.delete(slot.id)
    await slot.close()
    this.#changed()
  }
}
