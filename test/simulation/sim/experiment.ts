/**
 * The run of one seed: a simulated world, a workload, the decided history and the checkers. This
 * file only connects them. The behaviour is in lib/testing, clients/ and faults/.
 */
import type { Random } from '../../../lib/core/base/random.js'
import type { SessionId } from '../../../lib/core/protocol/request.js'
import type { Effect } from '../../../lib/core/replica/effect.js'
import type { Input } from '../../../lib/core/replica/input.js'
import type { Zxid } from '../../../lib/core/protocol/zxid.js'
import { epochOf, formatZxid } from '../../../lib/core/protocol/zxid.js'
import type { ViewInput } from '../../../lib/core/replica/view-message.js'
import type { WorldListener } from '../../../lib/testing/world-listener.js'
import type { Process } from '../../../lib/testing/process.js'
import type { Scheduler } from '../../../lib/testing/scheduler.js'
import type { Trace } from '../../../lib/testing/trace.js'
import type { ViewHost } from '../../../lib/testing/view-host.js'
import { World } from '../../../lib/testing/world.js'
import type { SnapshotTail } from '../../../lib/core/tree/record.js'
import type { Tree } from '../../../lib/core/tree/tree.js'
import type { Txn } from '../../../lib/core/tree/txn.js'
import { majorityOf } from '../../../lib/core/zab/election.js'
import type { Entry } from '../../../lib/core/zab/entry.js'
import { Checkers } from './checkers/all.js'
import { isSame } from './checkers/order/prefix.js'
import { Client } from './clients/client.js'
import { compareDisks, listOn } from './electorates.js'
import { RemoteUser } from './clients/remote-client.js'
import { Decided } from './decided.js'
import type { Ambush } from './faults/ambush.js'
import { Marks } from './marks/marks.js'
import { Inspector } from './inspector.js'
import { Violation } from './observation.js'
import type { Observation } from './observation.js'
import type { SimOptions } from './options.js'
import { ZnodeHistory } from './znode-history.js'

/** The leases of ended sessions are checked once in this many steps. */
const STEPS_PER_LEASE = 16
/** The delay before a replica restarts that was removed from the voters. */
const RESTART_MS = 50
const WRITES: ReadonlySet<string> = new Set(['create', 'delete', 'setData', 'multi'])

export class Experiment implements WorldListener {
  readonly options: SimOptions
  readonly trace: Trace
  readonly world: World
  readonly decided: Decided = new Decided()
  readonly znodes: ZnodeHistory = new ZnodeHistory()
  readonly inspector: Inspector
  readonly marks: Marks
  /** How often each rare thing happened. */
  readonly counts: Map<string, number> = new Map()
  /** Faults that wait for a certain message. */
  readonly ambushes: Set<Ambush> = new Set()
  /** True if the workload makes no new requests. */
  isIdle = false
  violation: Error | undefined
  readonly #clients = new Map<ViewHost, Client>()
  readonly #remotes: readonly RemoteUser[]
  readonly #checkers: Checkers
  #numbers = 0
  #steps = 0

  constructor(options: SimOptions, trace: Trace) {
    this.options = options
    this.trace = trace
    const { drift } = options
    this.#checkers = new Checkers(this.decided, this.znodes, { now: () => this.now, drift })
    this.inspector = new Inspector((observation) => this.observe(observation), options.bounds)
    this.world = new World(options, this, trace)
    this.marks = new Marks(this.world, this.decided)
    this.#remotes = Array.from({ length: options.remotes.count }, (_, index) => {
      return new RemoteUser(this, this.world.random(`remote client ${index}`))
    })
  }

  stepped(process: Process, input: Input, effects: readonly Effect[]): void {
    this.#steps += 1
    if (this.#steps % STEPS_PER_LEASE === 0)
      for (const client of this.#clients.values()) client.checkLeases()
    this.#restartIfRemoved(process, effects)
    this.marks.stepped(process, input, effects)
    this.inspector.stepped(process, input, effects)
    for (const ambush of this.ambushes) ambush(process, input)
  }

  get now(): number {
    return this.world.now
  }

  get scheduler(): Scheduler {
    return this.world.scheduler
  }

  /** The workloads of all Views that live. */
  get clients(): Client[] {
    return [...this.#clients.values()]
  }

  get remotes(): readonly RemoteUser[] {
    return this.#remotes
  }

  /** Sessions that are connected. */
  get liveSessions(): SessionId[] {
    const remote = this.#remotes.flatMap(({ liveSession }) => liveSession ?? [])
    return [...this.clients.flatMap(({ liveSessions }) => liveSessions), ...remote]
  }

  nextNumber(): number {
    this.#numbers += 1
    return this.#numbers
  }

  viewStarted(view: ViewHost, random: Random): void {
    this.#clients.set(view, new Client(this, view, random.fork('client')))
  }

  /** Reports the positions that the View will skip by snapshots among these inputs. */
  viewTaking(view: ViewHost, inputs: readonly ViewInput[]): void {
    const client = this.#clients.get(view)
    if (client === undefined) return
    let from = view.position
    for (const input of inputs) {
      if (input.kind === 'txns') from = Math.max(from, input.entries.at(-1)?.zxid ?? 0)
      // A View ignores a snapshot that its direct link has overtaken.
      if (input.kind !== 'snapshotEnd' || (view.mayDial && input.tail.end < from)) continue
      const { end: to } = input.tail
      this.observe({ kind: 'jumping', view: client.number, from, to })
      from = to
    }
  }

  viewAdvanced(view: ViewHost): void {
    this.#clients.get(view)?.checkLeases()
    this.inspector.viewAdvanced(view)
    this.marks.viewAdvanced(view)
  }

  /** Shuts the View's application down gracefully. Never resolves if its process dies first. */
  quit(view: ViewHost, timeoutMs: number): Promise<void> {
    return new Promise((resolve) => {
      view.actor.deliver(() => void this.#clients.get(view)?.quit(timeoutMs).then(resolve))
    })
  }

  viewEnded(view: ViewHost): void {
    this.#clients.get(view)?.abandon()
    this.#clients.delete(view)
    for (const remote of this.#remotes) remote.viewEnded(view)
  }

  processEnded(process: Process): void {
    this.#tally(process.replica.status?.counters)
    this.marks.processEnded(process)
  }

  /** Adds the counters of the running replicas. */
  tallyLiving(): void {
    this.count('steps', this.#steps)
    for (const [name, count] of this.#checkers.counts) this.count(name, count)
    for (const { replica } of this.world.processes) this.#tally(replica.status?.counters)
  }

  observe(observation: Observation): void {
    if (this.violation !== undefined) return
    this.marks.observed(observation)
    try {
      this.#checkers.observe(observation)
    } catch (error) {
      this.#fail(error)
    }
  }

  /** Reports a violation that needs no checker. */
  failed(what: string, message: string): void {
    this.#fail(new Violation(what, message))
  }

  #fail(error: unknown): void {
    if (this.violation !== undefined) return
    this.violation = error instanceof Error ? error : new Error(String(error))
    this.trace.add(this.now, 'violation', [], () => `!!! ${this.violation?.message ?? ''}`)
  }

  count(what: string, by: number): void {
    if (by > 0) this.counts.set(what, (this.counts.get(what) ?? 0) + by)
  }

  #tally(counters: Readonly<Record<string, number>> | undefined): void {
    for (const [name, value] of Object.entries(counters ?? {})) this.count(name, value)
  }

  /** A replica has applied a decided txn. */
  applied(process: Process, after: Zxid, entry: Entry<Txn>): void {
    this.observe({ kind: 'applied', replica: process.id, after, entry })
    if (this.violation !== undefined || this.decided.at(entry.zxid) !== undefined) return
    this.decided.append(entry)
    this.trace.add(this.now, 'decided', [entry.zxid, entry.txn.digest], () => {
      return `=== decided ${formatZxid(entry.zxid)} ${entry.txn.body.kind}`
    })
    this.count('decided', 1)
    if (WRITES.has(entry.txn.body.kind)) this.count('writes', 1)
    this.marks.decided(entry)
    const { body } = entry.txn
    if (body.kind === 'reconfigure') this.#reconfigured(body.voterIds)
    this.observe({ kind: 'decided', entry, ...this.#lacking(entry) })
    this.#hand(entry)
    if (body.kind === 'closeSession') this.#sessionEnded(body.session)
    if (body.kind === 'register') for (const { session } of body.closed) this.#sessionEnded(session)
  }

  /** Called when a disk has dropped entries. Enough copies of each decided txn must remain. */
  logTruncated(process: Process): void {
    this.inspector.logTruncated(process)
    const { last } = this.decided
    if (last === undefined) return
    this.observe({ kind: 'logTruncated', zxid: last.zxid, ...this.#lacking(last) })
  }

  state(where: string, { lastZxid: zxid, digest }: Tree): void {
    this.observe({ kind: 'state', where, zxid, digest })
  }

  snapshotTaken(process: Process, tail: SnapshotTail): void {
    const { end, digest } = tail
    this.marks.snapshotTaken(process, tail)
    this.inspector.snapshotTaken(process)
    this.observe({ kind: 'state', where: `snapshot of ${process.id}`, zxid: end, digest })
  }

  established(process: Process, epoch: number): void {
    const { id, incarnationKey, replica } = process
    // A paused leader may become established after later epochs have begun. It need not have their
    // txns.
    const last = this.decided.entries.findLast(({ zxid }) => epochOf(zxid) <= epoch)
    const holdsAllDecided = last === undefined || replica.loaded?.history.has(last.zxid) === true
    this.count('epochs', 1)
    this.marks.established(process, epoch)
    this.observe({ kind: 'established', replica: id, epoch, incarnationKey, holdsAllDecided })
    this.inspector.established(process)
  }

  /** A request ended with OUTCOME_UNKNOWN. */
  onUnknown(isExcused: boolean): void {
    this.count('outcomesUnknown', 1)
    if (!isExcused) this.failed('unknown', 'a request has no outcome for no good reason')
  }

  /**
   * Counts the voting databases that lack the txn, and the votes that one of them needs to be
   * elected. While the voters change, each counts by the list in its own log, and only members
   * without a newer log elect it. Returns the counts of the one that is closest to a majority.
   */
  #lacking({ zxid, txn }: Entry<Txn>): { readonly lacking: number; readonly majority: number } {
    const machines = this.world.machines.filter(({ disk, hasVote }) => {
      if (!hasVote || disk.base >= zxid) return false
      const found = disk.entries.findLast((each) => each.zxid <= zxid)
      return found === undefined || !isSame(found, { zxid, txn })
    })
    const { voterIds } = this.world
    if (this.options.voterChanges === 0) {
      const lacking = machines.filter(({ id }) => voterIds.includes(id)).length
      return { lacking, majority: majorityOf(voterIds.length) }
    }
    const counts = machines.map((candidate) => {
      const list = listOn(candidate.disk, this.world)
      const electors = machines.filter((each) => {
        return list.includes(each.id) && compareDisks(each.disk, candidate.disk) <= 0
      })
      return { lacking: electors.length, majority: majorityOf(list.length) }
    })
    const closest = counts.sort((a, b) => b.lacking - b.majority - (a.lacking - a.majority))[0]
    return closest ?? { lacking: 0, majority: 1 }
  }

  #reconfigured(voterIds: readonly number[]): void {
    this.count('voterChanges', 1)
    this.world.revote(voterIds)
  }

  /** A removed replica stops. Its process ends, and another one starts and observes. */
  #restartIfRemoved(process: Process, effects: readonly Effect[]): void {
    const isRemoved = effects.some((effect) => {
      return effect.kind === 'failed' && effect.code === 'MEMBER_REMOVED'
    })
    if (!isRemoved) return
    this.count('removed', 1)
    const { machine } = process
    this.scheduler.after(RESTART_MS, () => {
      if (machine.process !== process) return
      const closed = process.isAdopted ? [machine] : this.world.sharing(machine)
      for (const each of closed) this.world.close(each)
      for (const each of closed) this.world.start(each)
      this.scheduler.isTouched = true
    })
  }

  /** The creator of an ephemeral owns it; former owners of the path must know that they do not. */
  #hand({ txn: { body } }: Entry<Txn>): void {
    const operations = body.kind === 'multi' ? body.operations : [body]
    for (const operation of operations) {
      if (operation.kind !== 'create' || operation.owner === 0) continue
      const { path, owner } = operation
      const earlier = this.znodes.earlierOwner(path)
      if (earlier === undefined) continue
      const sessions = this.clients.flatMap((client) => client.sessions)
      const isEarlierAlive = sessions.some((each) => each.id === earlier && each.alive)
      this.observe({ kind: 'handed', path, owner, earlier, isEarlierAlive })
    }
  }

  #sessionEnded(session: SessionId): void {
    for (const client of this.clients) client.onEnded(session)
  }
}
