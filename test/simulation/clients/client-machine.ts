/**
 * A simulated process that is no replica: the clock, the random numbers and the network for the
 * real client, and their faults. The seed of the ensemble decides everything.
 *
 * Virtual time passes only while a test waits, and for some seconds after a client's call. `until`
 * of the ensemble waits longer.
 */
import type { Random } from '../../../lib/core/base/random.js'
import type { Clock, TimerHandle } from '../../../lib/app/session/lifecycle/port.js'
import type { Channel, ChannelListener, Network, Target } from '../../../lib/client/link/network.js'
import type { Client, ConnectOptions } from '../../../lib/client/index.js'
import { connectIn } from '../../../lib/client/session/connect.js'
import { Actor } from '../../../lib/testing/actor.js'
import type { Due, Scheduler } from '../../../lib/testing/scheduler.js'
import { GatewaySocket } from './gateway-socket.js'
import type { Gateways, RunningGateway } from './gateways.js'
import { Pipe } from './pipe.js'

const LATENCY_MS = 0.5
const WALL_MS = 1_700_000_000_000

interface SimulatedConnection {
  readonly server: number
  readonly up: Pipe
  readonly down: Pipe
}

export class ClientMachine implements Clock, Network {
  /** For the client. The faults have a stream of their own. */
  readonly random: Random
  /** Further time for each chunk that is sent from now on, to a server and from a server. */
  delayMs: { readonly up: number; readonly down: number } = { up: 0, down: 0 }
  /** Like `delayMs`, for both directions. `heal` does not end it. */
  distanceMs = 0
  /** Called with each chunk for a server, before `delayMs` is read. */
  beforeWrite: ((bytes: Uint8Array) => void) | undefined
  /** Called with each chunk that is in flight. It may cause a fault. */
  onWrite: ((direction: 'up' | 'down', bytes: Uint8Array) => void) | undefined
  /** The time by which this machine's wall clock is ahead. */
  wallOffsetMs = 0
  /** The time for which this machine's monotonic clock has stood still. */
  sleptMs = 0
  readonly #gateways: Gateways
  readonly #scheduler: Scheduler
  readonly #dice: Random
  readonly #offsetMs: number
  readonly #actor = new Actor()
  readonly #connections = new Set<SimulatedConnection>()
  readonly #lostServers = new Set<number>()
  #isIsolated = false
  #isPaused = false
  /**
   * The times of this machine's latest event and latest timer. Calls of the test keep time running,
   * but heartbeats must not, or an idle ensemble would never rest.
   */
  #eventAt = -1
  #timerAt = -1

  /** @param name Each machine of an ensemble needs another one. */
  constructor(gateways: Gateways, name: string) {
    const { world } = gateways.inside
    this.#gateways = gateways
    this.#scheduler = world.scheduler
    this.random = world.random(`client ${name}`)
    this.#dice = world.random(`network of client ${name}`)
    this.#offsetMs = this.#dice.integer(1_000_000)
    gateways.inside.wake()
  }

  /** The ids of the replicas to which this machine has connections. */
  get servers(): number[] {
    return [...this.#connections].map(({ server }) => server)
  }

  /**
   * Opens a session of the real client at the gateways. Each call makes a further client in this
   * process.
   */
  connect(options?: ConnectOptions, chroot = ''): Promise<Client> {
    const surroundings = { clock: this, network: this, random: this.random }
    return connectIn(surroundings, this.#gateways.connectString + chroot, options)
  }

  /**
   * Breaks all connections. Each direction loses a random suffix of its bytes, and then both ends
   * are told.
   */
  cut(): void {
    for (const { up, down } of this.#connections) for (const pipe of [up, down]) pipe.cut()
    this.#gateways.inside.wake()
  }

  /**
   * Like `cut`, but nobody is told. With a direction, the other one still works. New connections
   * work too.
   */
  silence(direction?: 'up' | 'down'): void {
    for (const { up, down } of this.#connections) {
      if (direction !== 'down') up.lose()
      if (direction !== 'up') down.lose()
    }
    this.#gateways.inside.wake()
  }

  /** Loses all later bytes to or from one server. New connections to it hang. */
  loseServer(id: number, direction: 'up' | 'down'): void {
    this.#lostServers.add(id)
    for (const connection of this.#connections)
      if (connection.server === id) connection[direction].lose()
  }

  /** Silences all connections, and lets new ones hang, until `heal`. */
  isolate(): void {
    this.#isIsolated = true
    this.silence()
  }

  heal(): void {
    this.#isIsolated = false
    this.delayMs = { up: 0, down: 0 }
    this.#gateways.inside.wake()
  }

  /** Like SIGSTOP: timers, input and output wait. */
  pause(): void {
    this.#isPaused = true
    this.#actor.pause()
  }

  /** As in Node.js, the timers that came due run before the sockets are read. */
  resume(): void {
    this.#isPaused = false
    this.#actor.sort('timersFirst')
    this.#handleNextInput()
    this.#gateways.inside.wake()
  }

  /**
   * For the servers this is `kill -9`. The client's timers still run, so that the test can end the
   * waiting calls with `close({ timeout: 0 })`. Do not heal the machine afterwards.
   */
  kill(): void {
    this.#isIsolated = true
    this.cut()
    this.resume()
  }

  mono(): number {
    return this.#scheduler.now + this.#offsetMs - this.sleptMs
  }

  uptimeMs(): number {
    return this.mono() + this.sleptMs
  }

  wall(): number {
    return Math.floor(this.#scheduler.now) + WALL_MS + this.wallOffsetMs
  }

  setTimer(delayMs: number, fire: () => void): TimerHandle {
    if (this.#eventAt !== this.#scheduler.now) this.#gateways.inside.wake()
    const due: Due = this.#scheduler.after(delayMs, () => {
      this.#deliver(() => (due.isCancelled ? undefined : fire()), true)
    })
    return due
  }

  afterTurn(run: () => void): void {
    this.setTimer(0, run)
  }

  clearTimer(timer: TimerHandle): void {
    if (timer !== undefined) (timer as Due).isCancelled = true
  }

  resolve(host: string, done: (found: readonly string[]) => void): void {
    done([host])
  }

  dial({ port }: Target, listener: ChannelListener): Channel {
    let connection: SimulatedConnection | undefined
    let isDestroyed = false
    this.#scheduler.after(2 * (LATENCY_MS + this.distanceMs), () => {
      if (this.#isIsolated || isDestroyed || this.#lostServers.has(port)) return
      const running = this.#gateways.at(port)
      if (running === undefined)
        return this.#deliver(() => listener.onClose(new Error('connect ECONNREFUSED')))
      connection = this.#connect(port, running, listener)
      this.#deliver(() => listener.onOpen())
    })
    return {
      write: (bytes) => {
        if (this.#timerAt !== this.#scheduler.now) this.#gateways.inside.wake()
        this.#actor.deliver(() => {
          this.beforeWrite?.(bytes)
          connection?.up.write(bytes)
          this.onWrite?.('up', bytes)
        })
      },
      destroy: () => {
        isDestroyed = true
        if (connection !== undefined) this.#connections.delete(connection)
        this.#actor.deliver(() => connection?.up.end())
      },
    }
  }

  #connect(
    server: number,
    { gateway, thread }: RunningGateway,
    listener: ChannelListener,
  ): SimulatedConnection {
    const scheduler = this.#scheduler
    const inThread = (run: () => void): void => {
      scheduler.isTouched = true
      thread.actor.deliver(run)
    }
    const down = this.#pipe('down', (chunk) => {
      this.#deliver(() => (chunk === undefined ? listener.onClose(chunk) : listener.onData(chunk)))
    })
    const socket = new GatewaySocket(
      {
        write: (bytes) => {
          if (thread.actor.isDead) return
          down.write(bytes)
          this.onWrite?.('down', bytes)
        },
        end: () => down.end(),
      },
      (run) => scheduler.after(0, () => inThread(run)),
    )
    const up = this.#pipe('up', (chunk) => {
      if (thread.actor.isDead) down.end()
      else inThread(() => socket.receive(chunk))
    })
    inThread(() => gateway.acceptLocal(socket.asSocket))
    const connection = { server, up, down }
    this.#connections.add(connection)
    return connection
  }

  #pipe(direction: 'up' | 'down', receive: (chunk: Uint8Array | undefined) => void): Pipe {
    const random = this.#dice
    const delayMs = (): number =>
      LATENCY_MS * (0.5 + random.next()) + this.distanceMs + this.delayMs[direction]
    return new Pipe({ scheduler: this.#scheduler, random, delayMs, receive })
  }

  #deliver(run: () => void, isTimer = false): void {
    this.#actor.deliver(() => {
      this.#eventAt = this.#scheduler.now
      if (isTimer) this.#timerAt = this.#eventAt
      this.#scheduler.isTouched = true
      run()
    }, isTimer)
  }

  /** Handles the inputs that arrived during a pause, each in a tick of its own. */
  #handleNextInput(): void {
    this.#scheduler.after(0, () => {
      if (this.#isPaused) return
      if (this.#actor.handleOldest()) this.#handleNextInput()
      else this.#actor.resume()
    })
  }
}
