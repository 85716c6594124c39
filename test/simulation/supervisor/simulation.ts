/**
 * One seeded day of a service: reloads, scalings, crashes, hangs, leaks and broken releases. It
 * ends with a sudden stop, or with a repair after which all workers must be healthy.
 */
import { FailedStops } from '../../../lib/cluster/supervisor/change.js'
import { codeOf } from '../../../lib/core/base/kind.js'
import { Random } from '../../../lib/core/base/random.js'
import { hasEndedWell, Invariants } from './invariants.js'
import type { Call } from './invariants.js'
import { BROKEN_RELEASES, MANNERS, PORT, QUEUE, SOUND_RELEASES } from './process.js'
import type { SimulatedProcess } from './process.js'
import { World } from './world.js'

const ACTIONS = 14
const ABORTED = new Error('aborted')

const FAULTS: Record<string, (child: SimulatedProcess, random: Random) => void> = {
  crashes: (child) => child.exit(1),
  leaks: (child) => (child.says = { residentBytes: 2 ** 30 }),
  blocks: (child, random) => child.block(random.pick([2000, 14_000, Infinity])),
  'is suspended': (child, random) => child.block(random.pick([2000, 14_000, Infinity]), true),
  'loses an offer': (child, random) => child.announced && child.lose(random.pick([PORT, QUEUE])),
  disconnects: (child) => (child.isConnected = false),
}

export interface Outcome {
  readonly violation: string | undefined
  readonly counts: ReadonlyMap<string, number>
}

/** `print` gets the story: each action, order, message, exit and result. */
export async function simulate(
  seed: number,
  { print }: { readonly print?: ((line: string) => void) | undefined } = {},
): Promise<Outcome> {
  const random = new Random(seed)
  const size = random.pick([1, 1, 3, 3, 5])
  const options = {
    size,
    workers: size + random.range(0, size === 5 ? 0 : 1),
    minUptime: random.pick([0, 1000, 3000]),
    maxRestartDelay: random.pick([50, 30_000]),
    maxMemory: 2 ** 29,
    readyTimeout: 15_000,
    stopTimeout: random.pick([4100, 10_000]),
    drainTimeout: random.pick([undefined, 0, 30_000]),
    stallTimeout: random.pick([5000, Infinity]),
    hangTimeout: random.pick([Infinity, 4000, 30_000]),
  }
  const world = new World(random.fork('world'), options)
  print?.(JSON.stringify(options))
  world.print = print && ((line) => print(`${world.now()} ${line}`))
  const day = new Day(world, random)
  await day.run().catch((error: unknown) => day.invariants.check('progress', false, String(error)))
  return day.invariants
}

class Day {
  readonly invariants: Invariants
  readonly #random: Random
  readonly #world: World
  readonly #calls = new Set<Promise<unknown>>()
  /** Aborts the latest reload. */
  #controller = new AbortController()

  constructor(world: World, random: Random) {
    this.#random = random
    this.#world = world
    this.invariants = world.observer = new Invariants(world)
  }

  async run(): Promise<void> {
    const [world, random] = [this.#world, this.#random]
    const { pending } = this.invariants
    if (random.chance(0.1)) world.link = 'lacks ready()'
    await world.finish(world.supervisor.start())
    for (let left = ACTIONS; left > 0 && this.invariants.violation === undefined; left -= 1) {
      await this.#act()
      if (random.chance(0.25)) await world.advance(40_000, () => pending.length === 0)
      else await world.advance(random.range(0, random.pick([0, 1000, 8000, 20_000])))
    }
    if (random.chance(0.5)) await this.#repair()
    await this.#close()
  }

  async #act(): Promise<void> {
    const [world, random] = [this.#world, this.#random]
    const action = random.integer(20)
    const drainMs = random.chance(0.15) ? random.pick([0, 5000]) : undefined
    if (action < 7) {
      world.link = random.pick(random.chance(0.55) ? SOUND_RELEASES : BROKEN_RELEASES)
      world.print?.(`the link leads to a release: ${world.link}`)
      if (action > 0) await this.#reload(random.chance(0.3), drainMs)
    } else if (action < 8) {
      world.print?.('aborts')
      this.#controller.abort(ABORTED)
    } else if (action < 10) {
      const count = random.range(1, 5)
      void this.#call({ count, drainMs }, () => world.supervisor.scale(count, { drainMs }))
    } else if (action < 14) {
      for (const child of world.processes) if (random.chance(0.5)) this.#giveWork(child)
    } else if (world.processes.length > 0) {
      const leader = random.chance(0.4) ? world.votes.leader?.holder : undefined
      const child = leader ?? random.pick(world.processes)
      const fault = random.pick(Object.keys(FAULTS))
      world.print?.(`process ${child.pid} ${fault}`)
      FAULTS[fault]!(child, random)
    }
  }

  #giveWork(child: SimulatedProcess): void {
    const [now, random] = [this.#world.now(), this.#random]
    if (child.announced === undefined || child.isShuttingDown || child.death) return
    child.jobEnd = now + random.pick([0, 15_000, 90_000])
    child.requestEnd = now + random.pick([0, 0, 10_000, 60_000])
    if (random.chance(0.4)) child.manner = random.pick(MANNERS)
    if (random.chance(0.4))
      child.save = { ms: random.pick([500, 40_000]), fails: random.chance(0.3) }
    const { manner, jobEnd, requestEnd, save } = child
    this.#world.print?.(
      `process ${child.pid} has ${JSON.stringify({ manner, jobEnd, requestEnd, save })}`,
    )
  }

  /** Resolves when the reload has begun. Its `outcome` is its error, or else `undefined`. */
  async #reload(force: boolean, drainMs?: number): Promise<{ outcome: Promise<unknown> }> {
    const [world, { invariants }] = [this.#world, this]
    const mustRefuse = !force && invariants.hasSilentWorker
    if (!mustRefuse) this.#controller = new AbortController()
    const signal = mustRefuse ? undefined : this.#controller.signal
    const outcome = this.#call({ force, drainMs }, (call) => {
      if (!mustRefuse) invariants.reload = call
      return world.supervisor.restart({ force, drainMs, signal })
    })
    let isRefused = false
    void outcome.then((error) => (isRefused = String(error).includes('Add the line')))
    await world.advance(0)
    if (mustRefuse) invariants.count('refusals')
    invariants.check('refusal', isRefused === mustRefuse, `is refused at once: ${isRefused}`)
    return { outcome }
  }

  async #call(
    given: Pick<Call, 'count' | 'force' | 'drainMs'>,
    run: (call: Call) => Promise<void>,
  ): Promise<unknown> {
    const [world, { invariants }] = [this.#world, this]
    const call: Call = { ...given, release: world.link, before: world.processes, stopped: [] }
    const name = call.count === undefined ? 'reloads' : 'scalings'
    world.print?.(`begins one of the ${name} with ${JSON.stringify(given)}`)
    invariants.pending.push(call)
    const outcome = run(call).catch((error: unknown) => error)
    this.#calls.add(outcome)
    const error = await outcome
    world.print?.(`one of the ${name} ends: ${error instanceof Error ? error.message : 'success'}`)
    invariants.pending.splice(invariants.pending.indexOf(call), 1)
    const isLatest = invariants.reload === call
    if (isLatest) invariants.reload = undefined
    const isExpected = error === undefined || error === ABORTED || codeOf(error) === 'WORKER_FAILED'
    invariants.check('progress', isExpected, String(error))
    const isComplete = error === undefined || error instanceof FailedStops
    invariants.count(error ? `${name} ${isComplete ? 'with a bad stop' : 'that fail'}` : name)
    if (call.count !== undefined) invariants.onScaled(call, isComplete)
    else if (isComplete) invariants.onReloaded(call)
    if (!isComplete) return error
    // A reload that was overtaken also fails for the processes that the later one has stopped.
    if (error === undefined || isLatest || call.count !== undefined)
      this.#checkStops(call.stopped, error, false)
    return error
  }

  #checkStops(stopped: readonly SimulatedProcess[], error: unknown, isLast: boolean): void {
    const bad = stopped.find((child) => !hasEndedWell(child, isLast))
    const what = bad ? `process ${bad.pid} has not ended well` : `untrue: ${String(error)}`
    this.invariants.check('stops', (bad === undefined) === (error === undefined), what)
  }

  /** Whatever has happened before, a forced reload of a good release must heal the service. */
  async #repair(): Promise<void> {
    const [world, { invariants }] = [this.#world, this]
    world.print?.('repairs')
    world.link = 'good'
    for (const { blocked } of world.processes) if (blocked?.isSuspended) blocked.until = 0
    await world.finish(Promise.all(this.#calls))
    const error = await world.finish((await this.#reload(true)).outcome)
    invariants.check('progress', !error || error instanceof FailedStops, String(error))
    this.#random.pick(world.processes).exit(1)
    await world.advance(6000)
    const { length } = world.processes.filter(({ announced }) => announced)
    invariants.check('count', length === invariants.workers, `${length} workers are ready`)
    for (const { worker, problem } of world.supervisor.health())
      invariants.check('health', problem === null, `worker ${worker} is called sick: ${problem}`)
  }

  async #close(): Promise<void> {
    const [world, { invariants }] = [this.#world, this]
    const { processes } = world
    world.print?.('closes')
    invariants.closedAt = world.now()
    const error = await world.finish(world.supervisor.close().catch((each: unknown) => each))
    invariants.count(error ? 'closes with a bad stop' : 'closes')
    this.#checkStops(processes, error, true)
    await world.finish(Promise.all(this.#calls), 1000)
    invariants.check('close', world.processes.length + world.timers.size === 0, 'something is left')
  }
}
