/** Compares what the supervisor does and says with what has really happened to its processes. */
import type { Offers } from '../../../lib/cluster/offers.js'
import type { WorkerStatus } from '../../../lib/cluster/worker-status.js'
import type { SimulatedProcess as Child } from './process.js'
import type { Observer, Signal, World } from './world.js'

export type Invariant =
  /**
   * After a successful reload, each worker has one process, which has taken over since the call.
   */
  | 'replaced'
  /**
   * A process that takes over has called `ready()`, and offers all that its worker did. The
   * exceptions are those of `force`, and the memory limit of a program without that call.
   */
  | 'offers'
  /** After a successful reload, each process runs the release to which the link led at the call. */
  | 'release'
  /**
   * After a successful reload, each process has run with a leader and with all its offers, at least
   * `minUptime` after the last predecessor's exit.
   */
  | 'answers'
  /**
   * Without `force`, a reload is refused at once exactly if an established worker has never called
   * `ready()`.
   */
  | 'refusal'
  /**
   * Outside of a close, a worker's process stops only if it is surplus, or beside a successor that
   * has run for `minUptime` and whose change is still running.
   */
  | 'takeover'
  /**
   * A call that has done its work succeeds exactly if every process that it has stopped has ended
   * well.
   */
  | 'stops'
  /** A process is killed only as docs/internals/workers.md says, and then soon. */
  | 'kill'
  /**
   * A worker is listed as sick exactly if it is not ready in time, was restarted three times in
   * five minutes, is blocked or has no leader for 10 s, or lacks an offer.
   */
  | 'health'
  /**
   * At most one extra process runs, none gets SIGTERM twice, and each worker ends with one process.
   */
  | 'count'
  /**
   * Every call ends once no process is suspended, and a forced reload of a good release heals every
   * state.
   */
  | 'progress'
  /** A close starts nothing, waits for no drain, and leaves no process and no timer. */
  | 'close'
  /**
   * A replacement stops no voter that the majority needs while another one lags, as far as the
   * leader can still report that. Changes stop one voter at a time.
   */
  | 'majority'
  /**
   * Jobs get the time that the call has asked for, and only a later call or a close shortens it.
   * Only the memory limit counts as their crash.
   */
  | 'drain'
  /** Each stop that loses a job names it, and no clean one does. */
  | 'cut-off'

/** The supervisor may notice something this much after its limit. */
const NOTICE_MS = 2500
const SICK_MS = 10_000
const CRASHES_MS = 300_000
const SAVE_SILENCE_MS = 30_000

/** A reload or a scaling. */
export interface Call {
  /** The number of workers that a scaling asks for. */
  readonly count?: number
  readonly force?: boolean
  readonly drainMs: number | undefined
  readonly release: string
  readonly before: readonly Child[]
  readonly stopped: Child[]
}

interface Slot {
  /** What its processes have offered at `ready`. */
  offers?: Offers | undefined
  /** A process that is to replace the present one. */
  successor?: Child | undefined
  restarts: number[]
}

/** What is known about a process that was started as a successor. */
interface Succession {
  /** `undefined` for the memory limit. */
  readonly reload: Call | undefined
  /** What its predecessor offered then. That counts if the program has not called `ready`. */
  readonly seen: Offers | undefined
}

export class Invariants implements Observer {
  violation: string | undefined
  /** How often the checks have met their situations. */
  readonly counts: Map<string, number> = new Map()
  /** The latest reload, while it runs. */
  reload: Call | undefined
  readonly pending: Call[] = []
  /** The number of workers after the last complete scaling. */
  workers: number
  closedAt: number = Infinity
  readonly #world: World
  readonly #slots: Slot[] = []
  readonly #successions = new Map<Child, Succession>()
  readonly #stops = new Map<Child, { at: number; dueAt: number; isReplaced: boolean }>()
  readonly #surplus = new Map<Child, Signal>()
  readonly #killed = new Set<Child>()
  /** When the last replaced process has exited. */
  #handedOverAt = 0
  #steps = 0

  constructor(world: World) {
    this.#world = world
    this.workers = world.settings.workers
  }

  check(invariant: Invariant, isTrue: boolean, what: string): void {
    if (!isTrue) this.violation ??= `${invariant}: ${what}, at ${this.#world.now()} ms`
  }

  count(name: string): void {
    this.counts.set(name, (this.counts.get(name) ?? 0) + 1)
  }

  get hasSilentWorker(): boolean {
    return this.#slots.slice(0, this.workers).some(({ offers }) => offers === undefined)
  }

  onLaunch(number: number, child: Child | undefined, isRestart: boolean): void {
    const { processes, supervisor } = this.#world
    const extra = processes.length - new Set(processes.map((each) => each.number)).size
    this.check('count', extra <= 1, `${extra} extra processes run`)
    this.check('close', this.closedAt === Infinity, 'a process starts after the close')
    const isKnown = supervisor.status().some((it) => it.number === number && (it.pid ?? it.death))
    if (!isKnown) this.#slots[number - 1] = { restarts: [] }
    const slot = this.#slots[number - 1]!
    if (isRestart || !isKnown) return void (child ?? slot.restarts.push(this.#world.now()))
    if (child === undefined) return
    slot.successor = child
    const seen = processes.find((it) => it.number === number && it !== child)?.offers
    this.#successions.set(child, { reload: this.reload, seen })
  }

  /** A process that was restarted after a crash may add to the offers, but takes none away. */
  onReady(child: Child): void {
    const slot = this.#slots[child.number - 1]!
    if (slot.successor !== child && covers(child.announced, slot.offers))
      slot.offers = child.announced
  }

  /** If the predecessor has crashed, only the listing shows the handover. */
  onStatus({ number }: WorkerStatus): void {
    const { successor } = this.#slots[number - 1] ?? {}
    if (successor === undefined || this.#stops.has(successor)) return
    const listed = this.#world.supervisor.status().filter((each) => each.number === number)
    if (listed.length === 1 && listed[0]!.pid === successor.pid) this.#promote(successor)
  }

  onOrder(child: Child, order: Signal): void {
    if (order.act === 'SIGKILL') return this.#onKill(child)
    if (order.act !== 'stop' && order.act !== 'SIGTERM') return
    const [now, { settings }] = [this.#world.now(), this.#world]
    const drainMs = order.act === 'stop' ? order.drainMs : undefined
    const dueAt = now + (drainMs ?? 0) + settings.stopMs
    const earlier = this.#stops.get(child)
    if (earlier !== undefined) {
      const isAsked = now >= this.closedAt || this.pending.at(-1)?.drainMs === drainMs
      this.check('count', order.act === 'stop', `process ${child.pid} gets a second SIGTERM`)
      this.check('drain', isAsked, `the drain of process ${child.pid} is shortened unasked`)
      return void (earlier.dueAt = Math.min(earlier.dueAt, dueAt))
    }
    const { successor } = this.#slots[child.number - 1]!
    const isPlanned = now < this.closedAt && child !== successor
    const voter = this.#world.processes.find((each) => this.#stops.has(each) && hasVote(each))
    this.#stops.set(child, { at: now, dueAt, isReplaced: isPlanned && successor !== undefined })
    if (!isPlanned) return
    this.check('majority', !(voter && hasVote(child)), `voters ${voter?.pid} and ${child.pid} stop`)
    if (successor === undefined) {
      const isScaling = this.pending.some(({ count }) => count !== undefined)
      this.check('takeover', isScaling, `process ${child.pid} stops without a successor`)
      return void (this.#killed.has(child) || this.#surplus.set(child, order))
    }
    const reload = this.#takeOver(child, successor)
    if (!this.#killed.has(child)) reload?.stopped.push(child)
    this.#checkDrain(order, reload)
  }

  /** A scaling has ended. The next one may have begun, but none of its processes has exited. */
  onScaled(call: Call, isComplete: boolean): void {
    if (!isComplete && this.closedAt !== Infinity) return
    if (isComplete) this.workers = call.count!
    for (const [child, order] of this.#surplus) {
      if (this.#world.processes.includes(child)) continue
      this.#surplus.delete(child)
      call.stopped.push(child)
      this.check('takeover', child.number > this.workers, `process ${child.pid} was not surplus`)
      if (isComplete) this.#checkDrain(order, call)
    }
  }

  #checkDrain(order: Signal, call: Call | undefined): void {
    if (order.act !== 'stop') return
    const [{ drainMs }, { settings }] = [order, this.#world]
    const meantMs = call?.drainMs ?? settings.drainMs ?? (call ? 20_000 : 0)
    this.check('drain', drainMs === meantMs, `jobs get ${drainMs} ms, not ${meantMs}`)
    this.check('drain', order.blamesJobs === !call, `only the memory limit counts as a crash`)
  }

  onExit(child: Child): void {
    const [slot, stop] = [this.#slots[child.number - 1]!, this.#stops.get(child)]
    if (slot.successor === child) slot.successor = undefined
    else if (stop === undefined) slot.restarts.push(this.#world.now())
    if (stop?.isReplaced === true) this.#handedOverAt = this.#world.now()
    if (stop === undefined || !child.isConnected || !child.isShuttingDown) return
    const job = `job ${child.pid}`
    const said = this.#world.notices.findLast(({ text }) => text.includes(`cut off ${job}`))
    const isNamed = said?.text.startsWith(`process ${child.pid} `) === true
    if (child.lost.job) this.count('jobs cut off')
    // A process that is killed may have finished its job since its last report.
    const isTrue = isNamed === child.lost.job || (isNamed && this.#killed.has(child))
    this.check('cut-off', isTrue, isNamed ? `${job} was not cut off` : `${job} is lost in silence`)
  }

  /** A reload has succeeded, or has failed only because of the processes that it stopped. */
  onReloaded({ before, release }: Call): void {
    const { processes, settings } = this.#world
    // A scaling that has waited for its turn may have begun already.
    const all = processes.filter(({ startedAt }) => startedAt < this.#world.now())
    const since = this.#handedOverAt + settings.uptimeMsMin
    this.check('replaced', all.length === this.workers, `${all.length} processes run`)
    for (const child of all) {
      const { pid, wholeAt, ledAt } = child
      const hasTakenOver = this.#successions.has(child) && !this.#slots[child.number - 1]!.successor
      const isNew = hasTakenOver && !before.includes(child)
      this.check('replaced', isNew, `process ${pid} was not started by the reload`)
      this.check('release', child.release === release, `${pid} runs the release: ${child.release}`)
      this.check('answers', Math.min(wholeAt, ledAt) >= since, `${pid} has not worked to the end`)
    }
  }

  onStep(): void {
    if ((this.#steps += 1) % 5 !== 0) return
    const [now, { processes, supervisor, settings }] = [this.#world.now(), this.#world]
    const health = supervisor.health()
    for (const child of processes.filter(({ death }) => death === undefined)) {
      const { pid, isConnected } = child
      const stop = this.#stops.get(child)
      const isHung = this.#isSilent(child, settings.hangMs + NOTICE_MS, NOTICE_MS)
      this.check('kill', !isHung, `process ${pid} hangs, and is not killed`)
      const dueAt = Math.min(stop?.dueAt ?? Infinity, this.closedAt + settings.stopMs)
      const isOverdue = now > Math.max(dueAt, child.allowedUntil) + NOTICE_MS
      const isLate = isOverdue && isConnected && child.lastSave !== 'running'
      this.check(now < this.closedAt ? 'kill' : 'close', !isLate, `process ${pid} is overdue`)
      if (stop !== undefined) continue
      const { problem } = health.find((each) => each.pid === pid)!
      const sickness = this.#sicknessOf(child, problem === null ? NOTICE_MS : -NOTICE_MS)
      if (problem !== null && sickness !== undefined) this.count(`sick: ${sickness}`)
      const isTrue = (problem === null) === (sickness === undefined)
      this.check(
        'health',
        isTrue,
        `process ${pid} has ${sickness ?? 'no fault'}; listed: ${problem}`,
      )
    }
  }

  /** @param slackMs Is added to each limit. */
  #sicknessOf(child: Child, slackMs: number): string | undefined {
    const [now, { readyMs }] = [this.#world.now(), this.#world.settings]
    const { restarts, offers, successor } = this.#slots[child.number - 1]!
    const { announced, isConnected } = child
    if (!announced && now - child.startedAt >= readyMs + slackMs) return 'no ready()'
    if (restarts.filter((at) => now - at < CRASHES_MS - slackMs).length >= 3) return 'crashes'
    if (this.#isSilent(child, SICK_MS + slackMs, slackMs)) return 'a block'
    // Without its channel, a process cannot say whether it has a leader.
    if (!isConnected) return announced || slackMs < 0 ? 'no channel' : undefined
    if (now - child.leaderlessSince >= SICK_MS + slackMs) return 'no leader'
    const isLost = announced !== child.actual && child.ranAt - child.wholeAt > slackMs
    const isShort = child !== successor && !covers(announced, offers)
    return announced && (isLost || isShort) ? 'a loss' : undefined
  }

  #isSilent(child: Child, forMs: number, slackMs: number): boolean {
    const ageMs = this.#world.now() - child.startedAt
    const isLoading = !child.announced && ageMs < this.#world.settings.readyMs + slackMs
    return child.isConnected && !isLoading && child.blockedMs >= forMs
  }

  #onKill(child: Child): void {
    const [now, { settings, processes }] = [this.#world.now(), this.#world]
    const { blocked, blockedMs, isConnected } = child
    const { at = Infinity, dueAt = Infinity } = this.#stops.get(child) ?? {}
    const isSaving = isConnected && child.lastSave === 'running' && blockedMs < SAVE_SILENCE_MS
    const endAt = isConnected ? Math.max(dueAt, child.allowedUntil) : at + settings.stopMs
    const isNeeded = processes.some(
      (each) => !each.blocked?.isSuspended && each.reported?.inSync !== true,
    )
    const reason =
      (this.#isSilent(child, settings.hangMs, -250) && 'a hang') ||
      (blocked?.isSuspended && now - blocked.since >= settings.stallMs && isNeeded && 'a stall') ||
      (now >= endAt && !isSaving && 'a timeout')
    this.#killed.add(child)
    this.count(`kills for ${reason}`)
    this.check('kill', reason !== false, `process ${child.pid} is neither silent nor overdue`)
  }

  #takeOver(old: Child, child: Child): Call | undefined {
    const { reload } = this.#successions.get(child)!
    const since = child.announced ? child.announcedAt : child.startedAt
    const hasRun = child.wholeAt >= since + this.#world.settings.uptimeMsMin
    const isWanted = reload ? reload === this.reload : old.says.residentBytes !== undefined
    this.count(reload ? 'takeovers' : 'takeovers for memory')
    this.check('takeover', hasRun, `process ${child.pid} takes over without its minimum uptime`)
    this.check('takeover', isWanted || old.startedAt >= child.startedAt, `${old.pid} stops unasked`)
    this.check('takeover', !reload || child.release === reload.release, 'another release runs')
    this.#promote(child)
    this.#checkMajority(old)
    return reload
  }

  #promote(child: Child): void {
    const { pid, number, announced } = child
    const [slot, { reload, seen }] = [this.#slots[number - 1]!, this.#successions.get(child)!]
    const isForced = reload?.force === true
    const isComplete = covers(announced ?? child.offers, slot.offers ?? seen)
    this.check('offers', !reload || isForced || !!announced, `${pid} has not called ready()`)
    this.check('offers', isComplete || (isForced && !!announced), `process ${pid} offers less`)
    const restarts = reload ? [] : [...slot.restarts, this.#world.now()]
    this.#slots[number - 1] = { offers: announced, restarts }
  }

  /** The supervisor knows only what was reported, so stale reports excuse it. */
  #checkMajority(child: Child): void {
    const { votes, processes } = this.#world
    const leader = votes.leader?.holder
    if (leader?.reported?.votersInSync === undefined || leader.blocked || leader.death) return
    if (!leader.isConnected) return
    if (processes.some((each) => (each.reported?.votes.join() ?? '') !== votes.of(each).join()))
      return
    if (votes.slots.every((slot) => !slot.holder || votes.inSync.includes(slot))) return
    this.count('stops beside a lagging voter')
    const left = votes.inSync.filter(({ holder }) => holder !== child).length
    this.check('majority', left > votes.slots.length / 2, `the stop of ${child.pid} leaves ${left}`)
  }
}

/** @param isLast True if no other worker stays that could make the last backup. */
export function hasEndedWell(child: Child, isLast: boolean): boolean {
  const { death, lost, lastSave, save, manner } = child
  const isUnsaved = isLast && save !== undefined && manner === 'exits at once'
  const isClean = death?.code === 0 || death?.signal === 'SIGTERM'
  return isClean && !lost.request && lastSave === undefined && !isUnsaved
}

function covers(found: Offers | undefined, owed: Offers | undefined): boolean {
  const all = ({ names = [], data = [] }: Partial<Offers> = {}): string[] => [
    ...names,
    ...data.map(({ place }) => place),
  ]
  return found === owed || all(owed).every((each) => all(found).includes(each))
}

function hasVote({ reported }: Child): boolean {
  return (reported?.votes.length ?? 0) > 0
}
