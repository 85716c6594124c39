/**
 * Compares what the supervisor does and says with what has really happened to its processes.
 * docs/internals/workers.md explains each invariant.
 */
import { PORTS } from './process.js'
import type { SimulatedProcess } from './process.js'
import type { Observer, Signal, World } from './world.js'

export type Invariant =
  | 'replaced'
  | 'count'
  | 'progress'
  | 'close'
  | 'majority'
  | 'takeover'
  | 'readiness'
  | 'cut-off'
  | 'drain'
  | 'hang'
  | 'health'
  | 'ports'
  | 'memory'
  | 'reachable'
  | 'restartable'
  | 'queues'

/** A hang must be noticed this long after its limit. */
const NOTICE_MS = 2500
const HUNG_MS = 10_000

export class Invariants implements Observer {
  violation: string | undefined
  /** How often the checks have met their situations. */
  readonly counts: Map<string, number> = new Map()
  /** No scaling may remove the workers up to this number. */
  keptWorkers: () => number = () => 0
  /** The shortest time for jobs that was ever in force. */
  drainMs: number
  isClosing = false
  readonly #world: World
  /** When each process was told to stop, and whether it was a successor that is given up. */
  readonly #stops = new Map<
    SimulatedProcess,
    { at: number; isSuccessor: boolean; wasConnected: boolean }
  >()
  readonly #closing = new Map<SimulatedProcess, number>()
  /** Nothing shows that a program will listen on a port, until it has done so once. */
  readonly #openedPorts = new Set<string>()
  readonly #wasReady = new Set<number | undefined>()

  constructor(world: World) {
    this.#world = world
    this.drainMs = world.settings.drainMs
    world.supervisor.onNotice(({ text }) => {
      const [, pid, ms] = /process (\d+) has been blocked for (\d+)/.exec(text) ?? []
      const child = world.processes.find((each) => each.pid === Number(pid))
      if (child === undefined || child.death !== undefined) return
      this.count('hangs')
      this.check('hang', this.#blockedMs(child) >= Number(ms), `untrue: ${text}`)
    })
  }

  check(invariant: Invariant, isTrue: boolean, what: string): void {
    if (!isTrue) this.violation ??= `${invariant}: ${what}, at ${Math.round(this.#world.now())} ms`
  }

  count(name: string): void {
    this.counts.set(name, (this.counts.get(name) ?? 0) + 1)
  }

  onLaunch(child: SimulatedProcess): void {
    const { processes, settings, memoryBytes } = this.#world
    const extra = processes.length - new Set(processes.map(({ number }) => number)).size
    this.check('count', extra <= Number(settings.overlaps), `${extra} extra processes run`)
    this.check('close', !this.isClosing, `process ${child.pid} starts after the close`)
    if (extra > 0 && memoryBytes === 0)
      this.check('memory', this.#hasSaid('does not fit'), 'an overlap begins without a warning')
  }

  onOrder(child: SimulatedProcess, order: Signal): void {
    if (order.act === 'closing') return this.#onClosing(child, order.keepsPorts)
    if (order.act !== 'terminate' && order.act !== 'drain') return
    const { supervisor, processes, settings } = this.#world
    const [, second] = supervisor.status().filter(({ number }) => number === child.number)
    const isSuccessor = second?.pid === child.pid
    this.check('count', !this.#stops.has(child), `process ${child.pid} gets a second SIGTERM`)
    const voter = processes.find((each) => this.#stops.has(each) && hasVote(each))
    this.#stops.set(child, { at: this.#world.now(), isSuccessor, wasConnected: child.isConnected })
    if (this.isClosing || isSuccessor) return
    this.check('majority', !(voter && hasVote(child)), `voters ${voter?.pid} and ${child.pid} stop`)
    if (child.number > this.keptWorkers()) return
    this.#checkMajority(child)
    const successor = processes.find(({ pid }) => pid === second?.pid)
    const isOlder = child.startedAt < (successor?.startedAt ?? Infinity)
    if (settings.overlaps && child.hasAnnounced && isOlder) this.#checkTakeover(child, successor)
  }

  onExit(child: SimulatedProcess): void {
    const stop = this.#stops.get(child)
    if (stop === undefined) return
    const { pid, job, death, isConnected } = child
    const said = this.#world.notices.find(
      ({ kind, text }) => kind === 'cutOff' && text.startsWith(`process ${pid} `),
    )
    if (!isConnected)
      return this.check(
        'cut-off',
        stop.wasConnected || said !== undefined,
        `${pid} ends in silence`,
      )
    if (job === undefined) {
      const wasIdle = death?.code === 0 && child.jobEnd < this.#world.now() - 200
      return this.check('cut-off', !(wasIdle && said), `untrue: ${said?.text}`)
    }
    this.count('jobs cut off')
    const isNamed = said !== undefined && (death?.code !== 0 || said.text.includes(job))
    this.check('cut-off', isNamed, `${job} is lost in silence`)
    const isExcused = this.isClosing || stop.isSuccessor || child.blocked || death?.code === 1
    if (isExcused) return
    this.check('drain', child.jobEnd > stop.at + this.drainMs, `${job} did not get its time`)
  }

  onReloaded(): void {
    const { processes, settings } = this.#world
    const hung = processes.find((each) => this.#blockedMs(each) > HUNG_MS + NOTICE_MS)
    this.check(
      'replaced',
      !(settings.hangMs !== Infinity && hung),
      `a reload succeeds while ${hung?.pid} hangs`,
    )
  }

  onStep(): void {
    const { processes, supervisor, settings } = this.#world
    if (this.isClosing) return
    this.#checkReachable()
    if (processes.some(({ pid }) => !this.#wasReady.has(pid))) {
      for (const { pid, state } of supervisor.status())
        if (state === 'ready') this.#wasReady.add(pid)
    }
    for (const child of processes) {
      const { pid, death, isConnected } = child
      if (!isConnected || death !== undefined || !this.#wasReady.has(pid)) continue
      const ms = this.#blockedMs(child) - NOTICE_MS
      const isLoading =
        !child.hasAnnounced && this.#world.now() - child.startedAt < settings.readyMs + NOTICE_MS
      this.check(
        'hang',
        ms < settings.hangMs || isLoading,
        `process ${pid} hangs, and is not killed`,
      )
      if (ms < HUNG_MS || ms > HUNG_MS + 200) continue
      this.check('hang', this.#hasSaid(`process ${pid} has been blocked`), `no warning of ${pid}`)
      const health = supervisor.health().find((each) => each.pid === pid)
      const isShown = health?.state === 'hung' && health.problem !== null
      this.check('health', isShown, `process ${pid} hangs, and is listed as healthy`)
    }
  }

  /**
   * `vivarium workers` exits with 0 if the start has ended, and no worker has a problem. By
   * default, a process that answers at one port may have closed the other on purpose.
   */
  #checkReachable(): void {
    const { processes, supervisor, settings } = this.#world
    const answers = (child: SimulatedProcess): boolean =>
      this.#blockedMs(child) < HUNG_MS + NOTICE_MS
    const isExcused =
      !settings.hasStrictPorts && processes.some((each) => each.portCount > 0 && answers(each))
    const listeners = (port: string) => processes.filter(({ ports }) => ports.includes(port))
    for (const port of PORTS) {
      if (listeners(port).length > 0) this.#openedPorts.add(port)
      else if (processes.some(({ droppedPorts }) => droppedPorts.includes(port)))
        this.#openedPorts.delete(port)
      if (isExcused || !this.#openedPorts.has(port) || listeners(port).some(answers)) continue
      this.count('steps without an answer')
      // No command can run between the exit of a replaced process and the start of the next.
      const isShown =
        supervisor.isStarting ||
        supervisor.health().some(({ state, problem }) => problem !== null || state === 'stopped')
      this.check('reachable', isShown, `nobody answers at ${port}, and no worker is sick`)
    }
  }

  /** The supervisor knows only what was reported, so stale reports excuse it. */
  #checkMajority(child: SimulatedProcess): void {
    const { votes, processes } = this.#world
    const leader = votes.leader?.holder
    if (leader?.reported?.votersInSync === undefined || leader.blocked || leader.death) return
    if (!leader.isConnected) return
    if (processes.some((each) => `${each.reported?.votes.join() ?? ''}` !== votes.of(each).join()))
      return
    if (votes.slots.every((slot) => !slot.holder || votes.inSync.includes(slot))) return
    this.count('stops beside a lagging voter')
    const left = votes.inSync.filter(({ holder }) => holder !== child).length
    this.check('majority', left > votes.slots.length / 2, `the stop of ${child.pid} leaves ${left}`)
  }

  #checkTakeover({ pid, number }: SimulatedProcess, successor: SimulatedProcess | undefined): void {
    this.count('takeovers')
    const { release = 'is missing', hasAnnounced = false } = successor ?? {}
    const isSound =
      ['good', 'never announces', 'takes no jobs'].includes(release) ||
      release.startsWith('warms up')
    this.check('takeover', isSound, `process ${pid} stops, but its successor ${release}`)
    if (hasAnnounced) return
    const isWarned = this.#hasSaid(`worker ${number}: the old process had announced`)
    const isAllowed = isWarned && !this.#world.settings.waitsForReady
    this.check('readiness', isAllowed, `process ${pid} gives way to one that is not ready`)
  }

  #onClosing(child: SimulatedProcess, keepsPorts: boolean): void {
    if (!this.#world.settings.keepsPorts)
      return this.check('ports', !keepsPorts, `process ${child.pid} keeps its ports unasked`)
    const now = this.#world.now()
    const isEarlier = (each: SimulatedProcess): boolean =>
      (this.#closing.get(each) ?? now) < now - 1
    const runsJob = this.#world.processes.some((each) => isEarlier(each) && each.hasReportedJob)
    this.#closing.set(child, now)
    if (runsJob) this.count('ports kept open')
    this.check('ports', keepsPorts || !runsJob, `process ${child.pid} closes its ports too early`)
  }

  #blockedMs({ blocked }: SimulatedProcess): number {
    return blocked === undefined ? 0 : this.#world.now() - blocked.since
  }

  #hasSaid(part: string): boolean {
    return this.#world.notices.some(({ text }) => text.includes(part))
  }
}

function hasVote({ reported }: SimulatedProcess): boolean {
  return (reported?.votes.length ?? 0) > 0
}
