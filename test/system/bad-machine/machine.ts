/** A machine on the bridge: it runs programs, and its packets can be lost and its disk slowed. */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, mkdirSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { BRIDGE_ADDRESS, ip, plug, SUBNET } from '../bridge.js'

/**
 * No device has this address, so packets to it vanish. A blackhole route would tell the sender,
 * whose `connect` would fail at once.
 */
const NOBODY = 'lladdr 02:00:00:00:00:ff nud permanent'

export class Machine {
  readonly id: number
  readonly address: string
  /** The data directory. `reset` empties it. */
  readonly dir: string
  /** A process in the machine's network namespace. */
  readonly #pid: number
  readonly #shim: string
  readonly #delayFile: string
  readonly #running = new Set<ChildProcess>()

  private constructor(id: number, pid: number, parentDir: string, shim: string) {
    this.id = id
    this.address = id === 0 ? BRIDGE_ADDRESS : `${SUBNET}.${id + 1}`
    this.dir = join(parentDir, String(id))
    this.#pid = pid
    this.#shim = shim
    this.#delayFile = `${this.dir}.delay`
    mkdirSync(this.dir)
  }

  /** Machine 0 is the namespace of the run itself. Each other one gets a new namespace. */
  static async create(id: number, parentDir: string, shim: string): Promise<Machine> {
    if (id === 0) return new Machine(id, process.pid, parentDir, shim)
    // `cat` keeps the namespace until this process ends.
    const { pid = 0, stdout } = spawn('unshare', ['-n', 'sh', '-c', 'echo && exec cat'])
    await once(stdout, 'data', { signal: AbortSignal.timeout(30_000) })
    const machine = new Machine(id, pid, parentDir, shim)
    plug(pid, machine.address)
    return machine
  }

  /** The run fails with the program's output if the program ends by itself. */
  start(command: readonly string[], channel: 'ipc' | 'ignore' = 'ignore'): ChildProcess {
    const logFile = `${this.dir}.log`
    const log = openSync(logFile, 'w')
    const child = spawn('nsenter', ['-n', '-t', String(this.#pid), ...command], {
      stdio: ['ignore', log, log, channel],
      env: {
        ...process.env,
        LD_PRELOAD: this.#shim,
        SYNC_IS_SLOW_WHILE: this.#delayFile,
        // A sync through io_uring would bypass the shim.
        UV_USE_IO_URING: '0',
      },
    })
    closeSync(log)
    this.#running.add(child)
    child.once('exit', (code, signal) => {
      if (!this.#running.delete(child)) return
      const output = readFileSync(logFile, 'utf8').slice(-2000)
      assert.fail(`a program of machine ${this.id} has ended with ${code ?? signal}:\n${output}`)
    })
    return child
  }

  /** Loses all packets from this machine to those, but not the ones in the other direction. */
  losePacketsTo(others: readonly Machine[]): void {
    const device = this.id === 0 ? 'bridge0' : 'eth0'
    ip(
      this.#pid,
      ...others.map(({ address }) => `neigh replace ${address} dev ${device} ${NOBODY}`),
    )
  }

  /** Delays each fsync and fdatasync, in all threads. */
  delaySyncs(delayMs: number): void {
    writeFileSync(this.#delayFile, `${delayMs}\n`)
  }

  /** The number of syncs that were delayed since `delaySyncs`. */
  countDelayedSyncs(): number {
    return readFileSync(this.#delayFile, 'utf8').split('.').length - 1
  }

  /** Ends all faults. A sync that waits continues at once. */
  repair(): void {
    ip(this.#pid, `neigh flush to ${SUBNET}.0/24 nud permanent`)
    rmSync(this.#delayFile, { force: true })
  }

  /** Kills the programs at once, and resolves when their data is deleted. */
  async reset(): Promise<void> {
    const children = [...this.#running]
    this.#running.clear()
    for (const child of children) child.kill('SIGKILL')
    await Promise.all(children.map((child) => once(child, 'exit')))
    rmSync(this.dir, { recursive: true })
    mkdirSync(this.dir)
  }
}
