/**
 * A member with consensus only: a `ZabMember` whose txns are names. The rest of a replica is
 * minimal. A snapshot is one message with its end, and a leader grants votes like a real replica.
 *
 * The requests `add 3` and `remove 1` change the voters by the replica's own rules, and are retried
 * while the member leads. A removed member does not stop, but observes.
 */
import { Random } from '../../../lib/core/base/random.js'
import type { Member } from '../../../lib/core/protocol/member.js'
import type { ReconfigureOperation } from '../../../lib/core/protocol/request.js'
import type { Zxid } from '../../../lib/core/protocol/zxid.js'
import { epochOf, counterOf } from '../../../lib/core/protocol/zxid.js'
import type { Entry } from '../../../lib/core/zab/entry.js'
import type { Overlay } from '../../../lib/core/tree/leader/overlay.js'
import type { Txn } from '../../../lib/core/tree/txn.js'
import type { ZabEffect } from '../../../lib/core/zab/effect.js'
import type { Leading } from '../../../lib/core/zab/leading.js'
import type { ZabMessage } from '../../../lib/core/zab/message.js'
import type { ZabOptions, ZabTiming } from '../../../lib/core/zab/options.js'
import type { ZabMember, ZabCounter } from '../../../lib/core/zab/member.js'
import type { Journal, ZabWrite } from '../../../lib/core/zab/journal.js'
import { canonical } from './canonical.js'
import { LAID_OPEN } from './library.js'
import type { Library } from './library.js'
import { MEMBER_IDS, VOTER_IDS, incarnationKeyOf } from './machine.js'
import type { AnyWrite, Carried, Facts, Image, Machine, MachineInput, Output } from './machine.js'
import type { MachineKind } from './machine.js'

/** As in production, except that a round ends before its votes are repeated. */
export const TIMING: ZabTiming = {
  tickMs: 100,
  silenceMs: 3000,
  initMs: 10_000,
  finalizeMs: 100,
  notificationMs: 200,
  notificationMaxMs: 3000,
}

interface SnapshotMessage extends Carried {
  readonly kind: 'snapshot'
  readonly end: Zxid
}

/** Refusals after which the client asks again. */
const PASSING: readonly string[] = ['NEW_CONFIG_NO_QUORUM', 'RECONFIG_IN_PROGRESS']
const OPERATOR = [{ scheme: 'super', id: '' }]
/** The voters are part of the log. Their addresses would be in the tree. */
const NO_TREE = { get: () => undefined } as unknown as Overlay

export function zabKind(library: Library, voterIds: readonly number[] = VOTER_IDS): MachineKind {
  return {
    open: (id, image) => {
      const machine = new ZabMachine(library, id, image, voterIds)
      return { machine, outputs: machine.start() }
    },
    write: writeLog,
  }
}

class ZabMachine implements Machine {
  readonly #library: Library
  readonly #id: number
  readonly #incarnation: number
  readonly #journal: Journal<ZabWrite<string>>
  readonly #zab: ZabMember<string>
  #now = 0
  #durable = 0
  #outputs: Output[] = []
  /** Link over which a snapshot is in flight. */
  #receiving: number | undefined
  /** The change of the voters that this member retries while it leads. */
  #change: ReconfigureOperation | undefined

  constructor(library: Library, id: number, image: Image, voterIds: readonly number[]) {
    this.#library = library
    this.#id = id
    this.#incarnation = image.incarnation
    const incarnationKey = incarnationKeyOf(id, image.incarnation)
    const options: ZabOptions<string> = {
      id,
      voterIds,
      incarnation: { incarnation: image.incarnation, incarnationKey },
      sizeOf: () => 1,
      timing: TIMING,
      counterMax: 1000,
      windowBytes: 1000,
    }
    this.#journal = new library.Journal()
    const recovered = {
      meta: image.meta,
      incarnation: image.incarnation,
      incarnationKey,
      base: image.base,
      entries: image.entries as { zxid: number; txn: string }[],
      damage: undefined,
      needsSnapshot: image.needsSnapshot === true,
    }
    const history = new library.History(recovered, image.base, this.#journal, options.sizeOf)
    const random = new Random(incarnationKey)
    this.#zab = new library.ZabMember(options, history, this.#journal, random)
  }

  start(): readonly Output[] {
    this.#zab.start(0)
    return this.#finish()
  }

  step(input: MachineInput): readonly Output[] {
    this.#take(input)
    return this.#finish()
  }

  canonical(): string {
    const now = { ms: this.#now, durable: this.#durable }
    const text = canonical(this.#zab, now)
    const change = JSON.stringify(this.#change)
    return `${this.#id}.${this.#incarnation} ${this.#receiving ?? ''} ${change} ${text}`
  }

  facts(): Facts {
    const { role, history, deadline } = this.#zab
    const { Leading, Following } = this.#library
    const dueMs = deadline - this.#now
    const established = role instanceof Leading && role.isEstablished
    const serving = established || (role instanceof Following && role.isServing)
    const leader = role instanceof Following ? role.leader : undefined
    const place = (role as unknown as Record<string, { kind: string } | undefined>)[
      `${LAID_OPEN}phase`
    ]
    return {
      role: role.state,
      stage: place?.kind ?? '',
      epoch: role instanceof Leading ? role.epoch : history.meta.currentEpoch,
      established,
      serving,
      leader: role instanceof Leading ? this.#id : leader,
      voter: history.isVoter,
      voterIds: this.#zab.voterIds,
      empty: history.isEmpty,
      lastZxid: history.lastZxid,
      committed: history.committed,
      dueMs,
      finalizing: role.state === 'looking' && dueMs <= TIMING.finalizeMs,
      canAsk: established && this.#change === undefined,
      links: MEMBER_IDS.map((other) => this.#zab.links.of(other)?.link ?? 0),
      pending: 0,
    }
  }

  counters(): ReadonlyMap<ZabCounter, number> {
    return this.#zab.counters
  }

  #take(input: MachineInput): void {
    const zab = this.#zab
    switch (input.kind) {
      case 'up':
        return zab.onLinkUp(this.#now, input.link, input.member)
      case 'down':
        return zab.onLinkDown(this.#now, input.link)
      case 'message':
        return this.#onMessage(input.link, input.message)
      case 'persisted':
        this.#durable += 1
        this.#journal.persisted(this.#durable)
        return zab.onPersisted(this.#now, this.#durable)
      case 'pass':
        this.#now += input.ms
        return
      case 'timeout':
        this.#now = Math.max(this.#now, zab.deadline)
        return zab.onTimeout(this.#now)
      case 'stall':
        this.#now = Math.max(this.#now + TIMING.initMs, zab.deadline)
        return zab.onTimeout(this.#now)
      case 'lead':
        return zab.lead(new Map())
      case 'follow': {
        const link = zab.links.get(input.link)
        if (link !== undefined) zab.follow(link)
        return
      }
      case 'ask':
        this.#change = changeOf(input.request)
        if (this.#change === undefined) this.#propose(input.request, undefined)
    }
  }

  #onMessage(link: number, message: Carried): void {
    if (message.kind !== 'snapshot') {
      return this.#zab.onMessage(this.#now, link, message as ZabMessage<string>)
    }
    this.#zab.onHeard(this.#now, link)
    const { role } = this.#zab
    if (this.#receiving !== link || !(role instanceof this.#library.Following)) return
    role.snapshotReceived((message as SnapshotMessage).end)
  }

  /** Proposals and grants cause further effects, which are handled after the current ones. */
  #finish(): readonly Output[] {
    this.#drain()
    this.#tryChange()
    this.#drain()
    this.#zab.flush()
    this.#drain()
    const batch = this.#journal.take()
    if (batch !== undefined) this.#outputs.push({ kind: 'persist', writes: batch.writes })
    const outputs = this.#outputs
    this.#outputs = []
    return outputs
  }

  #drain(): void {
    for (let effects = this.#zab.take(); effects.length > 0; effects = this.#zab.take()) {
      for (const effect of effects) this.#onEffect(effect)
    }
  }

  #onEffect(effect: ZabEffect<string>): void {
    switch (effect.kind) {
      case 'send':
        this.#outputs.push({ kind: 'send', link: effect.link, message: effect.message })
        return
      case 'closeLink':
        this.#outputs.push({ kind: 'close', link: effect.link })
        return
      case 'deliver':
        this.#outputs.push(effect)
        return
      case 'serving':
        return this.#onServing()
      case 'learnerServing':
        return this.#grant(effect.link)
      case 'snapshotWanted':
        return this.#sendSnapshot(effect.link, effect.start)
      case 'snapshotBegins':
        this.#receiving = effect.link
        return
      case 'snapshotInstalled':
      case 'snapshotVoid':
        this.#receiving = undefined
        return
      default:
    }
  }

  #onServing(): void {
    const { role, history } = this.#zab
    if (!(role instanceof this.#library.Leading)) return
    const entries = history.between(history.base, history.lastZxid)
    this.#outputs.push({ kind: 'established', epoch: role.epoch, base: history.base, entries })
  }

  /** Acts like a `Proposer` whose client keeps repeating the change. */
  #tryChange(): void {
    const { role } = this.#zab
    if (!(role instanceof this.#library.Leading)) this.#change = undefined
    if (this.#change === undefined) return
    const leading = role as unknown as Leading<Txn>
    const zab = this.#zab as unknown as ZabMember<Txn>
    const changes = new this.#library.VoterChanges(zab, leading, {})
    const verdict = changes.judge(NO_TREE, this.#change, OPERATOR, leading.nextZxid)
    if (verdict.kind === 'refuse' && verdict.grant !== undefined) this.#giveVote(verdict.grant)
    if (verdict.kind === 'refuse' && !PASSING.includes(verdict.code))
      throw new Error(`the voters cannot change: ${verdict.code}`)
    // A refusal is a txn. Only the first of an epoch is proposed here, because a hand-over waits
    // for it.
    const isOwnRemoval = this.#change.remove === this.#zab.options.id
    if (verdict.kind === 'refuse' && isOwnRemoval && counterOf(leading.nextZxid) === 1)
      this.#propose('refusal', undefined)
    if (verdict.kind === 'refuse' || verdict.kind === 'wait') return
    this.#change = undefined
    if (verdict.kind === 'handOver')
      return leading.handOver('this leader is being removed from the voters')
    const { voterIds, removed } = verdict.txn
    this.#propose(`voters ${voterIds.join()}`, { voterIds, removed })
  }

  /** Grants a vote to a voter that has none, like `LeaderState.learnerServing`. */
  #grant(link: number): void {
    const state = this.#zab.links.get(link)
    const { role } = this.#zab
    if (state === undefined || !(role instanceof this.#library.Leading)) return
    const learner = role.learners.find((each) => each.link.link === link)
    const isVoter = this.#zab.voterIds.includes(state.member.replicaId)
    if (isVoter && learner?.voter === false) this.#giveVote(state.member)
  }

  #giveVote({ replicaId: replica, databaseId, incarnation, incarnationKey }: Member): void {
    const registration = { replica, databaseId, incarnation, incarnationKey, vote: true }
    this.#propose(`vote of ${databaseId}`, registration)
  }

  #propose(txn: string, registration: Entry<string>['registration']): void {
    const role = this.#zab.role as Leading<string>
    role.propose(role.nextZxid, txn, registration)
  }

  #sendSnapshot(link: number, start: Zxid): void {
    const { role, history } = this.#zab
    if (!(role instanceof this.#library.Leading)) return
    const message: SnapshotMessage = { kind: 'snapshot', end: history.committed }
    this.#outputs.push({ kind: 'send', link, message })
    role.snapshotSent(link, start)
  }
}

/** `undefined` if that request changes no voters. */
function changeOf(request: string): ReconfigureOperation | undefined {
  const [verb, word] = request.split(' ')
  const id = Number(word)
  if (verb === 'add')
    return { kind: 'reconfigure', add: { id, address: `tcp://host:${id}` }, version: -1 }
  return verb === 'remove' ? { kind: 'reconfigure', remove: id, version: -1 } : undefined
}

/** A disk that holds a log; it checks what it is asked to store. */
export function writeLog(image: Image, writes: readonly AnyWrite[]): Image {
  let { meta, base, entries, needsSnapshot } = image
  for (const write of writes) {
    switch (write.kind) {
      case 'meta':
        if (write.meta.acceptedEpoch < meta.acceptedEpoch)
          throw new Error('an accepted epoch goes back')
        if (write.meta.currentEpoch < meta.currentEpoch)
          throw new Error('an adopted epoch goes back')
        meta = write.meta
        break
      case 'append':
        for (const entry of write.entries) {
          if (!isNext(entries.at(-1)?.zxid ?? base, entry.zxid)) throw new Error('a gap in a log')
          entries = [...entries, entry]
        }
        break
      case 'truncate':
        if (write.after < base) throw new Error('a truncation below the log')
        entries = entries.filter(({ zxid }) => zxid <= write.after)
        break
      case 'resetLog':
        base = write.base
        entries = []
        needsSnapshot = undefined
        break
      case 'trim':
        base = Math.max(base, write.upTo)
        entries = entries.filter(({ zxid }) => zxid > write.upTo)
        break
      default:
    }
  }
  if (epochOf(entries.at(-1)?.zxid ?? base) > meta.currentEpoch)
    throw new Error('a log is of an epoch that was never adopted')
  return { ...image, meta, base, entries, needsSnapshot }
}

function isNext(last: Zxid, next: Zxid): boolean {
  return next === last + 1 || (epochOf(next) > epochOf(last) && counterOf(next) === 1)
}
