/** The supervisor under virtual time, with processes that do exactly what a test tells them. */
import { FakeProcess } from '../../fake-process.js'
import type { Heartbeat, Order } from '../../../lib/cluster/messages.js'
import { checkWorkersOptions } from '../../../lib/cluster/options.js'
import type { CheckedWorkers, WorkersOptions } from '../../../lib/cluster/options.js'
import { realMachine } from '../../../lib/cluster/real-machine.js'
import { NO_REPLICA } from '../../../lib/cluster/report.js'
import type { Report } from '../../../lib/cluster/report.js'
import type {
  Machine,
  ProcessEvents,
  WorkerProcess,
} from '../../../lib/cluster/supervisor/machine.js'
import { Supervisor } from '../../../lib/cluster/supervisor/supervisor.js'
import type { WorkerStatus } from '../../../lib/cluster/worker-status.js'
import type { Scope } from '../../support.js'

export class ScriptedProcess implements WorkerProcess {
  readonly pid: number
  readonly events: ProcessEvents
  readonly release = '/a.js'
  /** The orders and signals so far, such as `drain 500`. */
  readonly received: string[] = []
  ports: string[] = []
  isConnected = true
  /** False if it ignores SIGTERM. */
  obeys = true

  constructor(pid: number, events: ProcessEvents) {
    this.pid = pid
    this.events = events
  }

  get portCount(): number {
    return this.ports.length
  }

  send(order: Order): void {
    this.received.push(Object.values(order).join(' '))
  }

  terminate(): void {
    this.received.push('SIGTERM')
    if (this.obeys) queueMicrotask(() => this.exit(0))
  }

  kill(): void {
    this.received.push('SIGKILL')
    queueMicrotask(() => this.exit(null, 'SIGKILL'))
  }

  /** By default, it is in sync without a vote. */
  say(report: Partial<Report> = {}): this {
    this.events.onReport({ ...NO_REPLICA, replica: this.pid, inSync: true, ...report })
    return this
  }

  beat(heartbeat: Partial<Heartbeat> = {}): this {
    this.events.onHeartbeat({ delayMs: 0, ...heartbeat })
    return this
  }

  listen(port = `port ${this.portCount + 1}`): this {
    this.ports.push(port)
    this.events.onListening()
    return this
  }

  exit(code: number | null, signal: string | null = null): void {
    this.events.onExit({ code, signal })
  }
}

export class ScriptedWorkers extends FakeProcess {
  readonly supervisor: Supervisor
  readonly machine: Machine
  readonly children: ScriptedProcess[] = []
  readonly notices: string[] = []
  readonly statuses: WorkerStatus[] = []
  /** What each new process does first. */
  program: ((child: ScriptedProcess) => unknown) | undefined = (child) => child.say()

  constructor(
    scope: Scope,
    options: Partial<WorkersOptions> = {},
    flags: Partial<CheckedWorkers> = {},
  ) {
    super(scope)
    const launch = (_: number, events: ProcessEvents): ScriptedProcess => {
      const child = new ScriptedProcess(this.children.length + 1, events)
      this.children.push(child)
      queueMicrotask(() => this.program?.(child))
      return child
    }
    this.machine = {
      ...realMachine({ launch } as never),
      randomBetween: (_, max) => max,
      stoppedAmong: () => [],
      overlapWarning: () => undefined,
    }
    const settings = { ...checkWorkersOptions({ exec: '/a.js', size: 1, ...options }), ...flags }
    this.supervisor = new Supervisor(this.machine, settings, (status) => this.statuses.push(status))
    this.supervisor.onNotice(({ kind, text }) => this.notices.push(`${kind}: ${text}`))
  }

  /** Starts the workers, and lets them run for a second. */
  async started(): Promise<this> {
    await this.msOf(this.supervisor.start())
    await this.advance(1000)
    return this
  }

  /** Pids count from 1. The default is the newest process. */
  child(pid: number = this.children.length): ScriptedProcess {
    return this.children[pid - 1]!
  }

  /** The pids of the processes that were told to stop, in that order. */
  get stopped(): unknown[] {
    return [
      ...new Set(this.statuses.flatMap(({ state, pid }) => (state === 'stopping' ? pid : []))),
    ]
  }

  get awaited(): string {
    return this.supervisor.awaited(0).join('; ')
  }
}
