/**
 * Inspects the replicas of a running simulation for the checkers (inside.ts). It reports the
 * entries and promises of each step with the disk's content at that moment, and samples the sizes
 * of queues. It changes nothing and uses no random numbers.
 */
import type { Zxid } from '../../../lib/core/protocol/zxid.js'
import type { LoadedReplica } from '../../../lib/core/replica/loaded-replica.js'
import type { Effect } from '../../../lib/core/replica/effect.js'
import type { Input } from '../../../lib/core/replica/input.js'
import type { ReplicaBounds } from '../../../lib/core/replica/options.js'
import type { Message, SessionReport } from '../../../lib/core/replica/message.js'
import type { ViewOutput } from '../../../lib/core/replica/view-message.js'
import type { Disk } from '../../../lib/testing/disk.js'
import type { Process } from '../../../lib/testing/process.js'
import type { ViewHost } from '../../../lib/testing/view-host.js'
import { originKey } from '../../../lib/core/tree/session-state.js'
import type { Tree } from '../../../lib/core/tree/tree.js'
import type { Txn } from '../../../lib/core/tree/txn.js'
import { History } from '../../../lib/core/zab/history.js'
import { Journal } from '../../../lib/core/zab/journal.js'
import { Leading } from '../../../lib/core/zab/leading.js'
import type { LinkNumber } from '../../../lib/core/zab/links.js'
import { isSame } from './checkers/order/prefix.js'
import { Gauges } from './gauges.js'
import type { Durables, Epochs, StartState } from './inside.js'
import type { Observation } from './observation.js'

/** The inspector's data about one process. */
interface Life {
  loaded: LoadedReplica | undefined
  memory: Epochs
  disk: Epochs
  /** The log on disk was compared with the one in memory up to here. */
  compared: Zxid
  /** The position of its state after its last step. */
  position: Zxid
  /** The number of sessions that it has expired. */
  expiries: number
}

const NO_EPOCHS: Epochs = { acceptedEpoch: 0, currentEpoch: 0 }
const NO_CLAIM: Durables = { lastZxid: 0, acceptedEpoch: 0, currentEpoch: 0, voter: false }
/** One in this many snapshots is replayed, because some runs take hundreds. */
const SNAPSHOTS_SAMPLED = 8
/** One in this many advances of a View is checked. The same applies to callbacks. */
const GLANCES_SAMPLED = 16

export class Inspector {
  /** Messages between members so far, by their kind. */
  readonly messages: Map<string, number> = new Map()
  readonly #observe: (observation: Observation) => void
  readonly #gauges: Gauges
  readonly #lives = new WeakMap<Process, Life>()
  readonly #disks = new WeakMap<Disk, number>()
  /** The epochs that have had an established leader. */
  readonly #ledEpochs = new Set<number>()
  /** The leaders whose choice of an epoch has been looked at. */
  readonly #seenLeaders = new WeakSet<object>()
  #diskCount = 0
  #snapshots = 0
  #advances = 0
  #callbacks = 0

  constructor(observe: (observation: Observation) => void, bounds: ReplicaBounds) {
    this.#observe = observe
    this.#gauges = new Gauges(observe, bounds)
  }

  /** A replica has taken an input; nothing of the effects has been executed yet. */
  stepped(process: Process, input: Input, effects: readonly Effect[]): void {
    // Requests are observed even while the replica loads its disk.
    if (input.kind === 'view' && input.output.kind === 'requests') this.#onAsked(input.output)
    const { loaded } = process.replica
    this.#gauges.stepped(process, loaded, input, effects)
    if (loaded === undefined) return
    const life = this.#lifeOf(process)
    if (life.loaded !== loaded) this.#onLoaded(process, life, loaded)
    if (input.kind === 'start' && input.recovered.warmStart !== undefined)
      this.#observe(warmStartOf(process, loaded))
    this.#lookAtPosition(process, life, loaded)
    this.#lookAtEpochs(process, life, loaded)
    this.#lookAtLeader(process, loaded)
    if (input.kind === 'view' && input.output.kind === 'heartbeat')
      this.#onHeartbeat(loaded, input.output)
    if (input.kind === 'timeout') this.#onTimeout(life, loaded)
    if (input.kind === 'message' && input.message.kind === 'report')
      this.#onReport(loaded, input.link, input.message.sessions)
    for (const effect of effects) {
      if (effect.kind === 'send') this.#onSend(process, life, loaded, effect)
      if (effect.kind !== 'persist') continue
      for (const write of effect.writes) {
        if (write.kind !== 'append') continue
        const { id: replica, incarnationKey } = process
        const { entries } = write
        this.#observe({ kind: 'appended', replica, incarnationKey, entries })
        // An undecided change of the voters may have made this replica a voter.
        const isObserver =
          !process.isVoter && process.replica.loaded?.zab.isConfiguredVoter === false
        if (isObserver) this.#observe({ kind: 'informed', replica, entries })
      }
    }
  }

  /** Reports the attach requests of a View. */
  #onAsked({ requests }: Extract<ViewOutput, { readonly kind: 'requests' }>): void {
    for (const request of requests) {
      if (request.kind !== 'createSession' || request.attach === undefined) continue
      const { session, from } = request.attach
      this.#observe({ kind: 'wanted', origin: originKey(request.origin), session, from })
    }
  }

  /** Reports the heartbeats that a leader gets from its own Views. */
  #onHeartbeat(
    loaded: LoadedReplica,
    { sessions }: Extract<ViewOutput, { readonly kind: 'heartbeat' }>,
  ): void {
    const { role } = loaded.zab
    if (!(role instanceof Leading) || !role.isEstablished) return
    for (const session of sessions) this.#observe({ kind: 'heardOf', epoch: role.epoch, session })
  }

  #onTimeout(life: Life, loaded: LoadedReplica): void {
    const { role } = loaded.zab
    if (!(role instanceof Leading) || !role.isEstablished) return
    const expiries = loaded.status().counters['expiries'] ?? 0
    if (expiries > life.expiries) this.#observe({ kind: 'expiring', epoch: role.epoch })
    life.expiries = expiries
  }

  #onReport(loaded: LoadedReplica, link: LinkNumber, sessions: SessionReport): void {
    const { role } = loaded.zab
    if (!(role instanceof Leading) || !role.isEstablished || !role.isServing(link)) return
    for (const [session] of sessions) this.#observe({ kind: 'heardOf', epoch: role.epoch, session })
  }

  /** Called when a disk has dropped entries. The log must then be compared again. */
  logTruncated(process: Process): void {
    this.#lifeOf(process).compared = 0
  }

  /**
   * The history of a leader is decided when it is established. Its proposals in the same step are
   * not.
   */
  established({ id, replica }: Process): void {
    const { loaded } = replica
    if (loaded === undefined) return
    const { base, committed, meta } = loaded.history
    this.#ledEpochs.add(meta.currentEpoch)
    const entries = loaded.history.between(base, committed)
    this.#observe({ kind: 'log', where: `the log of leader ${id}`, base, entries })
  }

  snapshotTaken({ id, machine: { disk } }: Process): void {
    const { snapshot } = disk
    this.#snapshots += 1
    if (snapshot === undefined || this.#snapshots % SNAPSHOTS_SAMPLED !== 1) return
    const { start, end, sessions } = snapshot.tail
    this.#observe({
      kind: 'snapshot',
      where: `snapshot ${snapshot.number} of ${id}`,
      start,
      end,
      znodes: snapshot.nodes.flat(),
      sessions: sessions.map((session) => session.id),
      log: disk.entries,
    })
  }

  viewAdvanced(view: ViewHost): void {
    this.#advances += 1
    if (this.#advances % GLANCES_SAMPLED === 0) this.#glance(view)
  }

  /**
   * In a watch callback, the View must have applied the whole txn of the event, and no later one.
   */
  glanceInCallback(view: ViewHost): void {
    this.#callbacks += 1
    if (this.#callbacks % GLANCES_SAMPLED === 0) this.#glance(view)
  }

  #glance({ name: where, view }: ViewHost): void {
    const { tree } = view.localState
    this.#observe({
      kind: 'glanced',
      where,
      position: tree.lastZxid,
      znodes: [...tree.znodes].map(([path, stat]) => ({ path, stat })),
    })
  }

  /** Called when the ensemble is at rest. Then all logs must be decided, in memory and on disk. */
  rested(processes: readonly Process[]): void {
    for (const { id, replica, machine, views } of processes) {
      const { loaded } = replica
      if (loaded === undefined) continue
      const { base, lastZxid } = loaded.history
      const entries = loaded.history.between(base, lastZxid)
      this.#observe({ kind: 'log', where: `the log of replica ${id}`, base, entries })
      const { disk } = machine
      const { base: from, entries: logged } = disk
      this.#observe({
        kind: 'log',
        where: `the disk of replica ${id}`,
        base: from,
        entries: logged,
      })
      this.#takeCensus(`replica ${id}`, loaded.tree)
      for (const { name, view } of views) this.#takeCensus(name, view.localState.tree)
    }
  }

  #takeCensus(where: string, tree: Tree, isLoaded = false): void {
    const ephemerals = [...tree.znodes].filter(([, { owner }]) => owner !== 0)
    this.#observe({
      kind: 'census',
      where,
      ...(isLoaded ? { isLoaded } : {}),
      position: tree.lastZxid,
      sessions: [...tree.sessions.keys()],
      ephemerals: ephemerals.map(([path, { owner }]) => [path, owner]),
      listed: [...tree.sessions.values()].flatMap((session) => {
        return [...session.ephemerals].map((path) => [path, session.id] as const)
      }),
    })
  }

  #onLoaded({ id: replica }: Process, life: Life, loaded: LoadedReplica): void {
    life.loaded = loaded
    life.compared = 0
    life.position = 0
    life.memory = NO_EPOCHS
    life.expiries = 0
    this.#observe({ kind: 'loaded', replica, position: loaded.history.committed })
    this.#takeCensus(`replica ${replica}`, loaded.tree, true)
  }

  #lookAtPosition({ id: replica }: Process, life: Life, { tree, history }: LoadedReplica): void {
    // A replica that is behind a shared tree may exchange it for a leader's snapshot of a slightly
    // older state.
    const to = Math.min(tree.lastZxid, history.committed)
    const from = life.position
    life.position = to
    if (to < from) this.#observe({ kind: 'wentBack', replica, from, to })
  }

  #lookAtEpochs({ machine }: Process, life: Life, loaded: LoadedReplica): void {
    const memory = loaded.history.meta
    const disk = machine.disk.meta
    if (isSameEpochs(memory, life.memory) && isSameEpochs(disk, life.disk)) return
    life.memory = memory
    life.disk = disk
    const { lastZxid: lastLogged, incarnation } = machine.disk
    const database = this.#nameOf(machine.disk)
    this.#observe({ kind: 'epochs', database, incarnation, memory, disk, lastLogged })
  }

  #lookAtLeader({ id: replica, incarnationKey }: Process, { zab, history }: LoadedReplica): void {
    const { role } = zab
    if (!(role instanceof Leading) || this.#seenLeaders.has(role)) return
    // Two candidates may propose the same epoch, but only one of them can adopt it.
    if (role.epoch === 0 || role.epoch !== history.meta.currentEpoch) return
    this.#seenLeaders.add(role)
    if (!this.#ledEpochs.has(role.epoch)) return
    const { lastZxid } = history
    this.#observe({ kind: 'epochKept', replica, incarnationKey, epoch: role.epoch, lastZxid })
  }

  #onSend(
    process: Process,
    life: Life,
    loaded: LoadedReplica,
    { link, message }: Extract<Effect, { kind: 'send' }>,
  ): void {
    this.messages.set(message.kind, (this.messages.get(message.kind) ?? 0) + 1)
    const claim = claimOf(message)
    if (claim === undefined) return
    const { disk } = process.machine
    const lastZxid =
      claim.lastZxid === 0 ? 0 : comparedUpTo(disk, loaded, claim.lastZxid, life.compared)
    if (claim.lastZxid !== 0) life.compared = lastZxid
    const { acceptedEpoch, currentEpoch, voter } = disk.meta
    this.#observe({
      kind: 'claimed',
      replica: process.id,
      message: message.kind,
      claim,
      disk: { lastZxid, acceptedEpoch, currentEpoch, voter },
    })
    if (message.kind !== 'ackEpoch' || !message.fresh) return
    const member = loaded.zab.links.get(link)?.member
    if (member === undefined) return
    const leader = `${member.replicaId} (${member.incarnationKey})`
    const database = this.#nameOf(disk)
    this.#observe({ kind: 'promised', database, epoch: message.epoch, leader })
  }

  #lifeOf(process: Process): Life {
    const known = this.#lives.get(process)
    if (known !== undefined) return known
    const life = {
      loaded: undefined,
      memory: NO_EPOCHS,
      disk: NO_EPOCHS,
      compared: 0,
      position: 0,
      expiries: 0,
    }
    this.#lives.set(process, life)
    return life
  }

  /** Returns a name that distinguishes a database from its copies, which have the same id. */
  #nameOf(disk: Disk): string {
    let number = this.#disks.get(disk)
    if (number === undefined) {
      this.#diskCount += 1
      number = this.#diskCount
      this.#disks.set(disk, number)
    }
    return `${disk.meta.databaseId.slice(0, 8)} on disk ${number}`
  }
}

function warmStartOf(
  { id, machine: { disk } }: Process,
  { history, tree, zab }: LoadedReplica,
): Observation {
  // The only voter is elected in the step of its start, and commits its log up to the tree.
  const applied = zab.role instanceof Leading ? tree.lastZxid : 0
  const committed = Math.max(disk.decided, disk.snapshot?.tail.end ?? 0, applied)
  const loaded = new History(disk.reload(0), committed, new Journal(), () => 0)
  return { kind: 'warmStart', replica: id, memory: stateOf(history), disk: stateOf(loaded) }
}

function stateOf(history: History<Txn>): StartState {
  const { base, lastZxid, committed, registry } = history
  const { voters, voterIds } = registry.snapshot(lastZxid)
  const log = history.between(base, lastZxid).map(({ zxid, txn }) => `${zxid} ${txn.digest}`)
  return { voters, voterIds, committed, log }
}

function isSameEpochs(left: Epochs, right: Epochs): boolean {
  return left.acceptedEpoch === right.acceptedEpoch && left.currentEpoch === right.currentEpoch
}

/** Returns the durable state that the message claims, if any. */
function claimOf(message: Message): Durables | undefined {
  switch (message.kind) {
    case 'ack':
      return { ...NO_CLAIM, lastZxid: message.zxid, voter: message.voter }
    case 'ackNewLeader': {
      const { epoch, lastZxid, voter } = message
      return { lastZxid, acceptedEpoch: epoch, currentEpoch: epoch, voter }
    }
    case 'ackEpoch': {
      const { epoch, fresh, currentEpoch, lastZxid, voter } = message
      // The repeated promise of an epoch does not count.
      if (!fresh) return { ...NO_CLAIM, voter }
      return { lastZxid, acceptedEpoch: epoch, currentEpoch, voter }
    }
    case 'leaderInfo':
      return { ...NO_CLAIM, acceptedEpoch: message.epoch }
    case 'upToDate':
      return { ...NO_CLAIM, acceptedEpoch: message.epoch, currentEpoch: message.epoch }
    case 'notification':
    case 'followerInfo':
      return message.voter ? { ...NO_CLAIM, voter: true } : undefined
    default:
      return undefined
  }
}

/**
 * Returns the position, at most `zxid`, up to which the logs on disk and in memory are equal.
 *
 * @param from  They are known to be equal up to here.
 */
function comparedUpTo(disk: Disk, { history }: LoadedReplica, zxid: Zxid, from: Zxid): Zxid {
  let same = Math.max(from, history.base, disk.base)
  if (same >= zxid) return same
  let index = disk.entries.length
  while (index > 0 && (disk.entries[index - 1]?.zxid ?? 0) > same) index -= 1
  for (const entry of history.between(same, zxid)) {
    const stored = disk.entries[index]
    if (stored === undefined || !isSame(stored, entry)) break
    same = entry.zxid
    index += 1
  }
  return same
}
