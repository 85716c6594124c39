/**
 * A simulated world: machines with disks and clocks, a network, and processes that run the real
 * replica and the real View. All share one time. All random choices come from one seed, so two
 * worlds with the same seed run in the same way.
 */
import { Random } from '../core/base/random.js'
import type { ProcessIdentity } from '../core/protocol/member.js'
import type { ReplicaBounds } from '../core/replica/options.js'
import type { ZabTiming } from '../core/zab/options.js'
import { SimulatedDirectLinks } from './direct-link.js'
import { Disk } from './disk.js'
import { Machine } from './machine.js'
import { Network } from './network.js'
import type { WorldListener } from './world-listener.js'
import { Process } from './process.js'
import { Scheduler } from './scheduler.js'
import type { Trace } from './trace.js'

export interface WorldOptions {
  readonly seed: number
  /** Number of voters. */
  readonly size: number
  /** Further machines, whose replicas follow without a vote. */
  readonly observers: number
  readonly timing: ZabTiming
  /** The timing of each replica, if they differ. */
  readonly timingOf?: ((id: number) => ZabTiming) | undefined
  /** True if an fsync blocks its replica's thread (blocking-writes.ts). */
  readonly blocksOnDisk?: boolean | undefined
  readonly bounds: ReplicaBounds
  readonly networkLatencyMs: number
  readonly diskLatencyMs: number
  readonly viewLatencyMs: number
  /** True if processes notice each other's deaths, because they run on the same machine. */
  readonly sameMachine: boolean
  /**
   * True if an ensemble's only voter publishes its last committed zxid, as in a shared directory. A
   * View that has applied that txn can answer a sync without a message.
   */
  readonly publishes: boolean
  /** True if the View of an observer connects to its leader, as in a shared directory. */
  readonly hasDirectLinks?: boolean | undefined
  readonly stateLimitBytes?: number | undefined
  /** True if messages are encoded to bytes and decoded again. */
  readonly throughWire: boolean
  /**
   * The maximum rate error of a machine's monotonic clock, as a fraction: 0.01 is 1 % fast or slow.
   */
  readonly drift: number
  readonly viewsPerProcess: number
  /**
   * True if the application reads nothing before its replica first has a leader, as in `join`
   * without `readWithoutLeader`.
   */
  readonly areViewsWaiting: boolean
  /** True if the voters can change. Observers then link to each other too. */
  readonly canVotersChange: boolean
}

export class World {
  readonly options: WorldOptions
  readonly listener: WorldListener
  readonly trace: Trace
  readonly scheduler: Scheduler
  readonly network: Network
  readonly directLinks: SimulatedDirectLinks = new SimulatedDirectLinks()
  /** The voters, then the observers. Ids count from 1. */
  readonly machines: readonly Machine[]
  readonly #random: Random

  /** @param scheduler  Runs the simulated events. The default scheduler uses virtual time. */
  constructor(
    options: WorldOptions,
    listener: WorldListener,
    trace: Trace,
    scheduler: Scheduler = new Scheduler(),
  ) {
    this.scheduler = scheduler
    this.options = options
    this.listener = listener
    this.trace = trace
    this.#random = new Random(options.seed).fork('world')
    const { networkLatencyMs: latencyMs, throughWire, canVotersChange } = options
    this.network = new Network(this.scheduler, this.#random.fork('network'), {
      latencyMs,
      throughWire,
      canVotersChange,
    })
    const { size, observers, drift } = options
    this.machines = Array.from({ length: size + observers }, (_, index) => {
      const random = this.#random.fork(`machine ${index + 1}`)
      return new Machine(index + 1, index < size, new Disk(random.fork('disk')), drift, random)
    })
  }

  get now(): number {
    return this.scheduler.now
  }

  get voters(): readonly Machine[] {
    return this.machines.filter(({ isVoter }) => isVoter)
  }

  get observers(): readonly Machine[] {
    return this.machines.filter(({ isVoter }) => !isVoter)
  }

  get voterIds(): number[] {
    return this.voters.map(({ id }) => id)
  }

  /** Called when a change of the voters is decided. */
  revote(voterIds: readonly number[]): void {
    for (const machine of this.machines) machine.isVoter = voterIds.includes(machine.id)
  }

  /** Ids of the initial voters. Every replica gets them as an option when it starts. */
  get firstVoterIds(): number[] {
    return this.machines.slice(0, this.options.size).map(({ id }) => id)
  }

  /**
   * The current process of each machine. A process that runs several replicas has one entry per
   * replica.
   */
  get processes(): Process[] {
    return this.machines.flatMap(({ process }) => (process === undefined ? [] : [process]))
  }

  /** Returns a separate stream of random numbers for each `name`. */
  random(name: string): Random {
    return this.#random.fork(name)
  }

  machine(id: number): Machine {
    const machine = this.machines[id - 1]
    if (machine === undefined) throw new Error(`the simulation has no machine with id ${id}`)
    return machine
  }

  /** Starts a process on a machine that has none. */
  start(machine: Machine): Process {
    return this.#open(machine, undefined, false)
  }

  /**
   * Lets the process `host` take over the replica of `machine`, a voter whose own process has
   * ended. The replica has no Views, and ends when `host` ends.
   *
   * @param isWarm False if the replica loads its disk even if it could start from the tree of
   *   `host`.
   */
  adopt(host: Process, machine: Machine, isWarm: boolean = true): Process {
    return this.#open(machine, host, isWarm)
  }

  /**
   * Kills the process of a machine, with all replicas in it. Their peers notice the end of the
   * links soon, or up to `silentMs` later, as after the failure of a whole machine. Returns false
   * if there is no process.
   */
  kill(machine: Machine, silentMs: number): boolean {
    const sharing = this.sharing(machine)
    for (const each of sharing) this.#end(each, silentMs)
    return sharing.length > 0
  }

  /**
   * Shuts down the machine's replica cleanly, so that another process can use its database. Other
   * replicas in the same process keep running.
   */
  close(machine: Machine): void {
    machine.process?.close()
    this.#end(machine, 1)
  }

  /**
   * All machines whose replicas run in the given machine's process, including that machine; empty
   * if it has no process.
   */
  sharing({ process }: Machine): readonly Machine[] {
    if (process === undefined) return []
    return this.machines.filter((each) => each.process?.host === process.host)
  }

  /** True if that process exists, even if its replicas have failed. */
  isRunning({ pid }: ProcessIdentity): boolean {
    return this.processes.some(({ isRunning, identity }) => isRunning && identity?.pid === pid)
  }

  #open(machine: Machine, host: Process | undefined, isWarm: boolean): Process {
    machine.lives += 1
    machine.published = undefined
    this.trace.add(this.now, 'started', [machine.id, host?.id ?? 0], () => {
      return host === undefined
        ? `*** process ${machine.id} starts`
        : `*** process ${host.id} adopts replica ${machine.id}`
    })
    const random = this.#random.fork(`life ${machine.lives} of ${machine.id}`)
    const process = new Process(this, machine, random, host, isWarm)
    machine.process = process
    this.network.add(process)
    this.scheduler.isTouched = true
    return process
  }

  #end(machine: Machine, silentMs: number): void {
    const { process } = machine
    if (process === undefined) return
    machine.process = undefined
    process.kill()
    this.network.remove(process, silentMs)
  }
}
