/**
 * One seeded day of a service: reloads, scalings, crashes, hangs, leaks and broken releases. It
 * ends with a sudden stop, or with a repair after which all workers must be healthy.
 */
import { codeOf } from '../../../lib/core/base/kind.js'
import { Random } from '../../../lib/core/base/random.js'
import { Invariants } from './invariants.js'
import { BROKEN_RELEASES, CONSUMER, PORTS } from './process.js'
import type { Release } from './process.js'
import { World } from './world.js'

const ACTIONS = 20
/** Only a call that will never end takes this long. */
const CALL_MS_MAX = 3_600_000

export interface Outcome {
  readonly violation: string | undefined
  readonly counts: ReadonlyMap<string, number>
}

/** `strict` has the flag `--same-ports`, which includes `--strict-ports`. */
export const MODES = ['default', 'strict'] as const
export type Mode = (typeof MODES)[number]

/** @param print Gets the story: each action, signal, message, exit and result. */
export async function simulate(
  seed: number,
  mode: Mode,
  print?: (line: string) => void,
): Promise<Outcome> {
  const day = new Day(new Random(seed), mode, print)
  await day.run().catch((error: unknown) => day.invariants.check('progress', false, String(error)))
  return day.invariants
}

function worldOf(random: Random, mode: Mode): World {
  const size = random.pick([1, 3, 3, 5])
  const options = {
    size,
    workers: size + random.range(0, 2),
    overlap: random.chance(0.75),
    minUptime: random.pick([undefined, 3000]),
    maxRestartDelay: random.pick([50, 30_000]),
    maxMemory: 2 ** 29,
    readyTimeout: 20_000,
    keepPortsOpen: random.chance(0.75),
  }
  const world = new World(random.fork('world'), options, {
    waitsForReady: random.chance(0.4),
    hasStrictPorts: mode === 'strict',
    needsSamePorts: mode === 'strict',
    drainMs: random.pick([0, 60_000]),
    hangMs: random.pick([Infinity, Infinity, 4000, 15_000, 40_000]),
  })
  if (random.chance(0.2)) world.memoryBytes = 0
  return world
}

class Day {
  readonly invariants: Invariants
  readonly #random: Random
  readonly #world: World
  readonly #print: (line: string) => void
  readonly #calls = new Set<Promise<unknown>>()
  /** The arguments of the pending scalings, and that of the last successful one. */
  readonly #targets: number[] = []
  /** The releases whose reload has succeeded. */
  readonly #deployed = new Set<Release>()
  #count: number

  constructor(random: Random, mode: Mode, print: ((line: string) => void) | undefined) {
    const world = worldOf(random, mode)
    this.#random = random
    this.#world = world
    this.#print = (line) => print?.(`${Math.round(world.now())} ${line}`)
    this.#count = world.settings.workers
    this.invariants = world.observer = new Invariants(world)
    this.invariants.keptWorkers = () => Math.min(this.#count, ...this.#targets)
    world.supervisor.onNotice(({ text }) => this.#print(text))
    if (print !== undefined) world.record(this.#print)
    print?.(JSON.stringify(world.settings))
  }

  async run(): Promise<void> {
    const [world, random] = [this.#world, this.#random]
    await world.finish(world.supervisor.start())
    await world.advance(1000)
    for (let left = ACTIONS; left > 0 && this.invariants.violation === undefined; left -= 1) {
      this.#print(this.#act())
      await world.advance(random.range(0, random.pick([0, 500, 4000, 15_000])))
    }
    if (random.chance(0.6)) await this.#repair()
    await this.#close()
    this.#deployed.delete('good')
    for (const release of this.#deployed) await this.#startFromNothing(release)
  }

  /** As after a reboot. */
  async #startFromNothing(release: Release): Promise<void> {
    const { settings, votes } = this.#world
    const world = new World(this.#random.fork('reboot'), { size: votes.slots.length }, settings)
    world.release = release
    const serves = (): boolean => world.processes.some(({ ports }) => ports.length === PORTS.length)
    const started = world.supervisor.start().catch(() => undefined)
    const hasServed = await world.advance(2 * settings.readyMs, serves)
    const isKilled = world.notices.some(({ text }) => text.includes('is killed'))
    this.invariants.count('reboots')
    this.invariants.check(
      'restartable',
      hasServed && !isKilled,
      `a release that ${release} was deployed`,
    )
    await world.finish(Promise.allSettled([started, world.supervisor.close()]))
  }

  #act(): string {
    const [world, random] = [this.#world, this.#random]
    const action = random.pick(['reload', 'reload', 'scale', 'jobs', 'jobs', 'fault', 'fault'])
    if (action === 'reload') {
      world.release = random.chance(0.6)
        ? random.pick(['good', 'good', 'warms up'])
        : random.pick(BROKEN_RELEASES)
      // The result is unused. Without this draw, the seeds that regression tests and planted bugs
      // name would run other scenarios.
      random.chance(0.9)
      this.#call('reloads', () => this.#reload())
      return `reloads a release: ${world.release}`
    }
    if (action === 'scale') {
      const count = random.range(1, 6)
      this.#call('scalings', () => this.#scale(count))
      return `scales to ${count}`
    }
    if (action === 'jobs' || world.processes.length === 0) {
      for (const child of world.processes.filter((each) => each.takesWork && random.chance(0.5)))
        child.jobEnd = world.now() + random.pick([3000, 20_000, 50_000, 90_000])
      return 'starts jobs'
    }
    const child = random.pick(world.processes)
    const fault = random.pick([
      'crashes',
      'leaks',
      'blocks',
      'is suspended',
      'closes a port',
      'disconnects',
    ])
    if (fault === 'crashes') child.crash()
    else if (fault === 'leaks') child.leaks = true
    else if (fault === 'closes a port') child.closePort()
    else if (fault === 'disconnects') child.disconnect()
    else child.block(random.pick([2000, 14_000, Infinity]), fault === 'is suspended')
    return `process ${child.pid} ${fault}`
  }

  #call(name: string, run: () => Promise<void>): void {
    const { invariants } = this
    const drainMs = this.#random.chance(0.1) ? this.#random.pick([0, 30_000]) : undefined
    invariants.drainMs = Math.min(invariants.drainMs, drainMs ?? Infinity)
    const onFailure = (error: unknown): void => {
      this.#print(String(error))
      invariants.count(`failed ${name}`)
      invariants.check('progress', codeOf(error) === 'WORKER_FAILED', String(error))
    }
    const call = this.#world.supervisor
      .withDrain(drainMs, run)
      .then(() => {
        this.#print(`one of the ${name} succeeds`)
        invariants.count(name)
      }, onFailure)
      .finally(() => this.#calls.delete(call))
    this.#calls.add(call)
  }

  async #reload(): Promise<void> {
    const { processes: before, release, notices } = this.#world
    const hadConsumer = before.some(({ reported }) => reported?.work?.includes(CONSUMER))
    const noticeCount = notices.length
    await this.#world.supervisor.restart()
    if (hadConsumer && !this.#world.processes.some(({ hasConsumer }) => hasConsumer)) {
      const isNamed = notices.slice(noticeCount).some(({ text }) => text.includes(CONSUMER))
      this.invariants.count('lost queues')
      this.invariants.check('queues', isNamed, 'a queue has lost its workers in silence')
    }
    const old = this.#world.processes.find((each) => before.includes(each))
    this.invariants.check('replaced', old === undefined, `process ${old?.pid} survives a reload`)
    this.invariants.onReloaded()
    if (this.#world.processes.every((each) => each.release === release)) this.#deployed.add(release)
  }

  async #scale(count: number): Promise<void> {
    this.#targets.push(count)
    try {
      await this.#world.supervisor.scale(count)
      this.#count = count
    } finally {
      this.#targets.shift()
    }
  }

  /** Whatever has happened before, a reload with a good release must heal the service. */
  async #repair(): Promise<void> {
    const [world, { invariants }] = [this.#world, this]
    this.#print('repairs')
    world.release = 'good'
    for (const { blocked } of world.processes) if (blocked?.isSuspended) blocked.until = 0
    await world.finish(Promise.all(this.#calls), CALL_MS_MAX)
    await world.finish(this.#reload(), CALL_MS_MAX)
    const victim = this.#random.pick(world.processes)
    const restartsOf = (): number | undefined =>
      world.supervisor.health()[victim.number - 1]?.restarts
    const before = restartsOf() ?? NaN
    victim.crash()
    await world.advance(6000)
    const numbers = world.processes.map(({ number }) => number).sort((a, b) => a - b)
    const isComplete =
      numbers.length === this.#count && numbers.every((each, at) => each === at + 1)
    invariants.check('count', isComplete, `${numbers.join()} run instead of ${this.#count} workers`)
    invariants.check('health', restartsOf() === before + 1, 'a crash is not counted')
    for (const { worker, problem } of world.supervisor.health())
      invariants.check('health', problem === null, `worker ${worker} is called sick: ${problem}`)
  }

  async #close(): Promise<void> {
    const [world, { invariants }] = [this.#world, this]
    this.#print('closes')
    invariants.isClosing = true
    const [start, closed] = [world.now(), world.supervisor.close()]
    const groups = this.#random.pick([1, 3])
    if (groups === 1) world.supervisor.stopAll()
    await world.finish(closed)
    const isInTime = world.now() - start <= groups * (world.settings.program.stopMs + 200)
    invariants.check('close', isInTime, 'the close takes longer than its timeouts')
    await world.finish(Promise.all(this.#calls), 1000)
    invariants.check('close', world.processes.length + world.timers.size === 0, 'something is left')
  }
}
