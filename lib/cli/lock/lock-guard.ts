/**
 * The guard: a watchdog process between `vivarium lock` and the user's command. It starts the
 * command, and terminates it before the lease expires (the time until which the lock is certain to
 * be held). So the command does not outlive the lock even if `vivarium` is killed or suspended.
 * guarded-command.ts forks this file, and sends it each extension of the lease over IPC.
 */
import { spawn } from 'node:child_process'
import { constants } from 'node:os'
import { codeOf, reasonOf } from '../../core/base/kind.js'
import type { Moment } from '../../app/api/lease.js'
import type { GuardMessage, GuardReport, RunMessage } from './guarded-command.js'
import { ProcessTree } from './process-tree.js'
import { later, msUntil, now } from './lock-lease.js'

/** How often the lease is checked. This is well below the smallest safety margin of a lease. */
const CHECK_MS = 20
/** The interval at which the guard looks for processes that the command has left behind. */
const LINGER_CHECK_MS = 200

class Guard {
  readonly #processes: ProcessTree
  readonly #graceMs: number
  readonly #timer: NodeJS.Timeout = setInterval(() => this.#check(), CHECK_MS)
  #leaseEnd: Moment
  /** True once termination of the command has begun. The lease is not extended after that. */
  #isTerminating: boolean = false

  constructor(pid: number, { end, graceMs }: RunMessage) {
    this.#processes = new ProcessTree(pid)
    this.#leaseEnd = end
    this.#graceMs = graceMs
  }

  extend(end: Moment): void {
    if (!this.#isTerminating) this.#leaseEnd = end
  }

  signal(signal: NodeJS.Signals): void {
    // Check the lease first, so that SIGCONT cannot resume a suspended command after the lease has
    // expired.
    this.#check()
    this.#processes.signal(signal)
  }

  /** Sends SIGTERM now, and SIGKILL after the grace period or at the end of the lease. */
  stop(): void {
    if (this.#isTerminating) return
    this.#isTerminating = true
    if (msUntil(this.#leaseEnd) > this.#graceMs) this.#leaseEnd = later(now(), this.#graceMs)
    if (msUntil(this.#leaseEnd) > 0) this.#processes.signal('SIGTERM')
  }

  /**
   * Called when the command exits. Reports the outcome once the last of its processes has exited
   * too.
   */
  onExit(exitCode: number, isFirst: boolean = true): void {
    if (this.#processes.isRunning) {
      if (isFirst && !this.#isTerminating) report({ kind: 'lingering' })
      setTimeout(() => this.onExit(exitCode, false), LINGER_CHECK_MS)
      return
    }
    clearInterval(this.#timer)
    finish(this.#isTerminating ? { kind: 'lapsed' } : { kind: 'ended', exitCode })
  }

  #check(): void {
    const leftMs = msUntil(this.#leaseEnd)
    if (leftMs <= this.#graceMs) this.stop()
    if (leftMs <= 0) this.#processes.signal('SIGKILL')
  }
}

let guard: Guard | undefined

function run(order: RunMessage): void {
  if (msUntil(order.end) <= order.graceMs) return finish({ kind: 'lapsed' })
  const [file = '', ...args] = order.words
  const onError = (error: unknown): void => {
    finish({ kind: 'failed', code: codeOf(error) ?? 'FAILED', reason: reasonOf(error) })
  }
  try {
    const child = spawn(file, args, { env: order.env, stdio: 'inherit', detached: true })
    child.once('error', onError)
    if (child.pid === undefined) return
    report({ kind: 'started', pid: child.pid })
    guard = new Guard(child.pid, order)
    child.once('exit', (code, signal) => {
      guard?.onExit(signal === null ? (code ?? 1) : 128 + constants.signals[signal])
    })
  } catch (error) {
    onError(error)
  }
}

/**
 * Sends a message to `vivarium`. If that process has exited, the callback receives the error, so
 * the guard does not crash.
 */
function report(message: GuardReport, then: () => void = () => undefined): void {
  process.send?.(message, then)
}

function finish(message: GuardReport): void {
  report(message, () => process.exit())
}

// With this name, the guard survives when all processes named `node` or `vivarium` are killed.
process.title = 'lock-guard'
// A service manager sends such signals to all processes at once. The guard ignores them, because it
// must be the last to exit.
for (const signal of ['SIGHUP', 'SIGINT', 'SIGQUIT', 'SIGTERM', 'SIGUSR1', 'SIGUSR2']) {
  process.on(signal, () => undefined)
}
process.on('disconnect', () => guard?.stop())
process.on('message', (order: GuardMessage) => {
  if (order.kind === 'run') run(order)
  else if (order.kind === 'lease') guard?.extend(order.end)
  else guard?.signal(order.signal)
})
