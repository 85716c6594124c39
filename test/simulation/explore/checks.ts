/**
 * The invariants of every reachable state, named as in the paper and in Zab.tla: leadership, prefix
 * consistency, integrity, total order, primary order, leader log completeness and committed log
 * durability. Also, epochs never decrease, and messages claim only durable state.
 */
import { epochOf, formatZxid } from '../../../lib/core/protocol/zxid.js'
import type { Zxid } from '../../../lib/core/protocol/zxid.js'
import { compareHistories, majorityOf } from '../../../lib/core/zab/election.js'
import type { Entry, VoterChange } from '../../../lib/core/zab/entry.js'
import { isVoterChange } from '../../../lib/core/zab/registry-log.js'
import type { Carried, Image, Output } from './machine.js'
import { IMAGE, MEMBERS, NO_IMAGE, at } from './row.js'
import type { Row, WorldOptions } from './row.js'
import { Memo, Table } from './table.js'
import { Violation } from './violation.js'

/** The part of the history that later checks need. */
export interface Past {
  /** Numbers of the entries that were delivered anywhere, in their order. */
  readonly decided: readonly number[]
  /** Established leaders: epoch and member. */
  readonly reigns: readonly (readonly [epoch: number, id: number])[]
}

/** The durable state that a message claims for its sender. */
interface Claim {
  readonly zxid: Zxid
  readonly acceptedEpoch: number
  readonly currentEpoch: number
  readonly voter: boolean
}

/** The durable state of a voter. */
interface Voter {
  readonly id: number
  readonly voterIds: readonly number[]
  readonly currentEpoch: number
  readonly lastZxid: Zxid
}

export class Checks {
  readonly #pasts = new Table<Past>()
  readonly #entries = new Table<Entry<unknown>>()
  readonly #holds = new Memo<boolean>()
  readonly #voters = new Memo<Voter | undefined>()
  readonly #true = new Memo<true>()
  readonly #proposedOnce: (entry: Entry<unknown>) => string | undefined
  readonly #voterIds: readonly number[]

  constructor({ proposedOnce, voterIds }: Pick<WorldOptions, 'proposedOnce' | 'voterIds'>) {
    this.#proposedOnce = proposedOnce
    this.#voterIds = voterIds
  }

  begin(decided: readonly Entry<unknown>[]): number {
    return this.#put({ decided: decided.map((entry) => this.#entries.putData(entry)), reigns: [] })
  }

  past(number: number): Past {
    return this.#pasts.at(number)
  }

  decidedOf(past: number): readonly Entry<unknown>[] {
    return this.past(past).decided.map((number) => this.#entries.at(number))
  }

  /** Prefix consistency, integrity, total order and primary order. */
  deliver(past: number, after: Zxid, entries: readonly Entry<unknown>[]): number {
    const { decided, reigns } = this.past(past)
    const zxids = decided.map((number) => this.#entries.at(number).zxid)
    let index = after === 0 ? 0 : zxids.indexOf(after) + 1
    if (after !== 0 && index === 0)
      throw new Violation(`delivered after ${formatZxid(after)}, which is not decided`)
    const next = [...decided]
    for (const entry of entries) {
      const number = this.#entries.putData(entry)
      if (next[index] === undefined) next[index] = this.#decide(next, reigns, entry, number)
      else if (next[index] !== number) {
        throw new Violation(
          `prefix consistency: ${name(entry)} is delivered where another member has delivered ${name(this.#entries.at(next[index] ?? 0))}`,
        )
      }
      index += 1
    }
    return next.length === decided.length ? past : this.#put({ decided: next, reigns })
  }

  /** A snapshot contains exactly the decided txns. */
  jump(past: number, zxid: Zxid): void {
    if (this.#isDecided(this.past(past).decided, zxid)) return
    throw new Violation(
      `prefix consistency: a snapshot ends at ${formatZxid(zxid)}, which is not decided`,
    )
  }

  #decide(
    decided: readonly number[],
    reigns: Past['reigns'],
    entry: Entry<unknown>,
    number: number,
  ): number {
    const last = decided.at(-1)
    if (last !== undefined && this.#entries.at(last).zxid >= entry.zxid)
      throw new Violation(`total order: ${name(entry)} is delivered late`)
    const proposal = this.#proposedOnce(entry)
    const isTwice = decided.some((each) => this.#proposedOnce(this.#entries.at(each)) === proposal)
    if (proposal !== undefined && isTwice)
      throw new Violation(`integrity: ${proposal} is decided twice`)
    const later = reigns.find(([epoch]) => epoch > epochOf(entry.zxid))
    if (later !== undefined) {
      throw new Violation(
        `leader completeness: ${name(entry)} is decided, and the leader of epoch ${later[0]} has begun without it`,
      )
    }
    return number
  }

  /**
   * Checks that an epoch has one leader, and that its log, fully delivered by now, equals the
   * decided txns.
   */
  establish(past: number, id: number, output: Output & { kind: 'established' }): number {
    const { decided, reigns } = this.past(past)
    const { epoch, base, entries } = output
    if (reigns.some((reign) => reign[0] === epoch))
      throw new Violation(`leadership: epoch ${epoch} has two established leaders`)
    const log = entries.map((entry) => this.#entries.putData(entry))
    const wanted = decided.filter((number) => this.#entries.at(number).zxid > base)
    const isWhole =
      wanted.length === log.length && wanted.every((each, index) => each === log[index])
    if (!isWhole || (base > 0 && !this.#isDecided(decided, base))) {
      throw new Violation(
        `leader completeness: the leader of epoch ${epoch} begins with another log than what is decided`,
      )
    }
    const next = [...reigns, [epoch, id] as const].sort((a, b) => a[0] - b[0])
    return this.#put({ decided, reigns: next })
  }

  /**
   * Committed log durability: a majority of the voters has every decided txn on disk. After a
   * reconfiguration, members may have different lists of voters. Then the check is that no member
   * whose disk lacks a decided txn could be elected: each member counts by the list in its own log,
   * and elects no member with an older log.
   */
  durable(past: number, row: Row, imageOf: (number: number) => Image): void {
    if (this.past(past).decided.length === 0) return
    const voters: Voter[] = []
    const lacking: Voter[] = []
    for (let member = 0; member < MEMBERS; member += 1) {
      const image = at(row, IMAGE + member)
      if (image === NO_IMAGE) continue
      const voter = this.#voters.get(member, image, () => this.#voterOf(member + 1, imageOf(image)))
      if (voter === undefined) continue
      voters.push(voter)
      if (!this.#holds.get(past, image, () => this.#isHeld(past, imageOf(image))))
        lacking.push(voter)
    }
    const holding = voters.length - lacking.length
    const isUnchanged = voters.every(({ voterIds }) => voterIds === this.#voterIds)
    if (isUnchanged && holding < majorityOf(this.#voterIds.length))
      throw new Violation(`durability: what is decided is on ${holding} disk(s) that vote`)
    for (const candidate of lacking) {
      const { id, voterIds } = candidate
      const electors = voters.filter((each) => {
        return voterIds.includes(each.id) && compareHistories(each, candidate) <= 0
      })
      if (voterIds.includes(id) && electors.length >= majorityOf(voterIds.length)) {
        const names = electors.map((each) => each.id).join(' and ')
        throw new Violation(`durability: ${id} lacks what is decided, and ${names} could elect it`)
      }
    }
  }

  /** Checks that the sender's disk contains the state that a message claims. */
  said(number: number, image: Image, item: number, message: Carried): void {
    this.#true.get(item, number, () => this.#check(image, message))
  }

  #check(image: Image, message: Carried): true {
    const claim = claimOf(message)
    if (claim === undefined) return true
    const { meta, base, entries } = image
    const isHeld = claim.zxid <= base || entries.some(({ zxid }) => zxid === claim.zxid)
    if (!isHeld)
      throw new Violation(
        `acked ⇒ durable: ${message.kind} of ${formatZxid(claim.zxid)}, which is not on the disk`,
      )
    if (claim.acceptedEpoch > meta.acceptedEpoch)
      throw new Violation(
        `${message.kind}: epoch ${claim.acceptedEpoch} is not promised on the disk`,
      )
    if (claim.currentEpoch > meta.currentEpoch)
      throw new Violation(`${message.kind}: epoch ${claim.currentEpoch} is not adopted on the disk`)
    if (claim.voter && !meta.voter)
      throw new Violation(`${message.kind}: a vote that is not on the disk`)
    return true
  }

  /** Returns `undefined` if the member's database has no vote. */
  #voterOf(id: number, { meta, base, entries }: Image): Voter | undefined {
    if (!meta.voter) return undefined
    const change = entries.findLast(({ zxid, registration }) => {
      return zxid > meta.registry.asOf && registration !== undefined && isVoterChange(registration)
    })?.registration as VoterChange | undefined
    const voterIds = change?.voterIds ?? meta.registry.voterIds ?? this.#voterIds
    return { id, voterIds, currentEpoch: meta.currentEpoch, lastZxid: entries.at(-1)?.zxid ?? base }
  }

  #isHeld(past: number, image: Image): boolean {
    const { decided } = this.past(past)
    const held = new Set(image.entries.map((entry) => this.#entries.putData(entry)))
    return decided.every((number) => {
      return held.has(number) || this.#entries.at(number).zxid <= image.base
    })
  }

  #isDecided(decided: readonly number[], zxid: Zxid): boolean {
    return decided.some((number) => this.#entries.at(number).zxid === zxid)
  }

  #put(past: Past): number {
    const key = `${past.decided.join()}/${past.reigns.map((reign) => reign.join(':')).join()}`
    return this.#pasts.put(key, () => past)
  }
}

function name({ zxid, txn }: Entry<unknown>): string {
  return `${formatZxid(zxid)} (${typeof txn === 'string' ? txn : JSON.stringify(txn)})`
}

function claimOf(message: Carried): Claim | undefined {
  const said = message as Carried & Record<string, unknown>
  const number = (key: string): number => (typeof said[key] === 'number' ? said[key] : 0)
  const nothing = { zxid: 0, acceptedEpoch: 0, currentEpoch: 0, voter: said['voter'] === true }
  switch (message.kind) {
    case 'notification':
      return nothing
    case 'followerInfo':
      return nothing
    case 'ackEpoch':
      // Only a new promise counts. All earlier writes are durable before it.
      if (said['fresh'] !== true) return nothing
      return {
        ...nothing,
        acceptedEpoch: number('epoch'),
        currentEpoch: number('currentEpoch'),
        zxid: number('lastZxid'),
      }
    case 'leaderInfo':
      return { ...nothing, acceptedEpoch: number('epoch') }
    case 'ackNewLeader':
      return { ...nothing, currentEpoch: number('epoch'), zxid: number('lastZxid') }
    case 'ack':
      return { ...nothing, zxid: number('zxid') }
    case 'upToDate':
      return { ...nothing, currentEpoch: number('epoch') }
    default:
      return undefined
  }
}
