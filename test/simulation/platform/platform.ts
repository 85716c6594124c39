/**
 * A simulated platform. It starts and kills instances, gives them addresses, and cuts the network
 * between them.
 */
import type { Random } from '../../../lib/core/base/random.js'
import { INSTANCE_ID_MIN } from '../../../lib/core/protocol/descriptor.js'
import { DEFAULT_BOUNDS, DEFAULT_REPLICA_TIMING } from '../../../lib/core/replica/options.js'
import { Disk } from '../../../lib/testing/disk.js'
import { Machine } from '../../../lib/testing/machine.js'
import { Trace } from '../../../lib/testing/trace.js'
import { SILENT } from '../../../lib/testing/world-listener.js'
import type { WorldListener } from '../../../lib/testing/world-listener.js'
import { World } from '../../../lib/testing/world.js'
import type { WorldOptions } from '../../../lib/testing/world.js'
import { Violation } from '../sim/observation.js'
import { FoundingCheck } from './founding-check.js'
import { InstanceHost } from './instance-host.js'
import { Ledger } from './ledger.js'
import { NameServer } from './name-server.js'
import { SimulatedArchive } from './simulated-archive.js'
import { Writers } from './writers.js'

export interface PlatformOptions {
  readonly seed: number
  readonly size: number
  readonly founders: number
  readonly zones: number
  readonly hasArchive?: boolean
}

export interface Start {
  /** The id and the disk of an instance that has ended. Default: new ones. */
  readonly machine?: Machine
  readonly service?: string
  /** False if `service` stands for a host name. Default: true. */
  readonly isNamed?: boolean
  readonly hasArchive?: boolean
  readonly founders?: number
  readonly zone?: string
  readonly address?: string
}

export const SERVICE = 'shop'
/** There are so few addresses that they are soon reused. */
const ADDRESSES = Array.from({ length: 20 }, (_, index) => `tcp://10.0.0.${index + 1}:2888`)
const POLL_MS = 50
/** The network of a container outlasts its process by this long. */
const TEARDOWN_MS = 500

export class Platform {
  readonly options: PlatformOptions
  readonly world: World
  readonly random: Random
  readonly names: NameServer
  readonly ledger: Ledger = new Ledger()
  readonly writers: Writers
  readonly archive: SimulatedArchive
  /** The wall clocks of new instances show this at time 0. */
  wall: number = Date.UTC(2026, 11, 28)
  readonly #foundings = new FoundingCheck()
  readonly #byAddress = new Map<string, InstanceHost>()
  readonly #refusesUntil = new Map<string, number>()
  readonly #held = new Set<string>()
  readonly #ids = new Set<number>()
  /**
   * During a partition, the side of each id. The sides -1 and 1 are cut off from each other, and 0
   * reaches both.
   */
  #sides = new Map<number, number>()

  constructor(options: PlatformOptions, trace: Trace = new Trace()) {
    this.options = options
    this.world = new World(worldOptionsOf(options.seed), this.#listener(), trace)
    this.random = this.world.random('platform')
    this.names = new NameServer(this.world.scheduler, this.world.random('names'))
    this.writers = new Writers(this)
    this.archive = new SimulatedArchive(this)
  }

  get now(): number {
    return this.world.now
  }

  /** The running instances of `SERVICE`, oldest first. */
  get instances(): InstanceHost[] {
    return this.instancesOf(SERVICE)
  }

  instancesOf(service: string): InstanceHost[] {
    return [...this.#byAddress.values()].filter(({ options }) => options.service === service)
  }

  at(address: string): InstanceHost | undefined {
    return this.#byAddress.get(address)
  }

  /** True if the address has a machine, but no process that listens. */
  refuses(address: string): boolean {
    if (this.#held.has(address)) return true
    return !this.#byAddress.has(address) && this.now < (this.#refusesUntil.get(address) ?? 0)
  }

  start(start: Start = {}): InstanceHost {
    const { random } = this
    const { size, zones } = this.options
    const {
      machine = this.#newMachine(),
      service = machine.instance?.service ?? SERVICE,
      zone = machine.instance?.zone ?? `zone ${random.integer(zones)}`,
      address = random.pick(
        ADDRESSES.filter((each) => !this.#byAddress.has(each) && !this.#held.has(each)),
      ),
      isNamed = true,
      founders = this.options.founders,
      hasArchive = service === SERVICE && this.options.hasArchive,
    } = start
    this.note(`${machine.id} of ${service} starts at ${address} in ${zone}`)
    const options = {
      service,
      isNamed,
      hasArchive,
      address,
      zone,
      size,
      founders,
      mainId: machine.id,
    }
    const host = new InstanceHost(this, machine, options)
    if (hasArchive === true) this.archive.onStart(host)
    this.#byAddress.set(address, host)
    this.names.add(service, address)
    if (this.#sides.size > 0) this.#place(host.id, random.pick([-1, 1]))
    return host
  }

  /** Its peers notice the end of their links up to `silentMs` later. */
  kill(host: InstanceHost, silentMs = 0): void {
    if (!host.process.isAlive) return
    this.note(`${host.id} ends`)
    host.process.kill()
    this.world.network.remove(host.process, silentMs)
    this.#byAddress.delete(host.options.address)
    this.#refusesUntil.set(host.options.address, silentMs === 0 ? this.now + TEARDOWN_MS : 0)
    this.names.remove(host.options.address)
  }

  /**
   * Keeps the address of a crashed instance listed and unused, as while its container waits for a
   * restart.
   */
  hold(address: string): void {
    this.#held.add(address)
    this.names.add(SERVICE, address)
  }

  release(address: string): void {
    this.#held.delete(address)
    this.names.remove(address)
  }

  partition(sideOf: (host: InstanceHost) => number): void {
    this.heal()
    for (const host of this.#byAddress.values()) this.#place(host.id, sideOf(host))
  }

  heal(): void {
    if (this.#sides.size > 0) this.note('the partition ends')
    this.#sides = new Map()
    this.world.network.unblockAll()
  }

  isCut(one: number, other: number): boolean {
    return (this.#sides.get(one) ?? 0) * (this.#sides.get(other) ?? 0) < 0
  }

  async pass(ms: number): Promise<void> {
    await this.world.scheduler.runUntil(this.now + ms)
  }

  /** Lets time pass until the condition holds, for `ms` at most. Returns the condition. */
  async until(ms: number, condition: () => boolean): Promise<boolean> {
    const end = this.now + ms
    while (!condition() && this.now < end) await this.pass(POLL_MS)
    return condition()
  }

  note(text: string): void {
    this.world.trace.add(this.now, 'note', [], () => `*** ${text}`)
  }

  #place(id: number, side: number): void {
    if (this.#sides.has(id)) return
    this.note(`${id} is on side ${side}`)
    this.#sides.set(id, side)
    for (const other of this.#sides.keys()) {
      if (!this.isCut(id, other)) continue
      this.world.network.block(id, other)
      this.world.network.block(other, id)
    }
  }

  #newMachine(): Machine {
    const id = INSTANCE_ID_MIN + 256 * this.random.integer(100_000)
    if (this.#ids.has(id)) return this.#newMachine()
    this.#ids.add(id)
    const random = this.world.random(`machine ${id}`)
    const machine = new Machine(id, false, new Disk(random.fork('disk')), 0.01, random)
    machine.wallOffset = this.wall + random.integer(1000)
    return machine
  }

  #listener(): WorldListener {
    return {
      ...SILENT,
      stepped: (process, input, effects) => {
        const address = process.machine.instance?.address ?? ''
        this.#foundings.stepped(this.now, process, input)
        this.ledger.stepped(process)
        if (effects.every(({ kind }) => kind === 'send' || kind === 'view')) return
        // The first step of a process comes before its host is known.
        this.world.scheduler.after(0, () => {
          const host = this.at(address)
          if (host?.process === process) for (const effect of effects) host.execute(effect)
        })
      },
      applied: (process, after, entry) => this.ledger.applied(process, after, entry),
      established: (process, epoch) => this.ledger.established(process, epoch),
      failed: (what, message) => {
        throw new Violation(what, message)
      },
    }
  }
}

/**
 * The times are those of production. In half of the worlds the log is so short that newcomers get
 * snapshots.
 */
function worldOptionsOf(seed: number): WorldOptions {
  const short = { logBytesBeforeSnapshot: 20_000, logBytesRetained: 2000 }
  return {
    seed,
    size: 0,
    observers: 0,
    timing: DEFAULT_REPLICA_TIMING,
    bounds: { ...DEFAULT_BOUNDS, ...(seed % 2 === 0 ? short : {}) },
    networkLatencyMs: seed % 3 === 0 ? 5 : 0.5,
    diskLatencyMs: seed % 5 === 0 ? 10 : 1,
    viewLatencyMs: 0.1,
    sameMachine: false,
    publishes: false,
    throughWire: seed % 7 === 0,
    drift: 0,
    viewsPerProcess: 1,
    areViewsWaiting: true,
    canVotersChange: true,
  }
}
