/**
 * Starts and ends instances as a container platform does. Each gets a network namespace, an address
 * and an empty directory.
 */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { plug, unplug } from '../../bridge.js'
import type { Ledger } from './ledger.js'
import type { Order, Status, Told } from './message.js'
import { ADDRESSES, Network, SERVICE } from './network.js'

const PROGRAM = fileURLToPath(new URL('./instance.js', import.meta.url))
const PATIENCE_MS = 60_000
/** The DNS still lists an instance for this long after its end. */
const STALE_MS = 2000

export interface Instance {
  readonly child: ChildProcess
  readonly address: string
  /** The last message of each kind. */
  readonly told: { [Kind in Told['kind']]?: (Told & { kind: Kind }) | undefined }
  /** A doomed instance may fail, and its pauses do not count. */
  fate: 'runs' | 'drains' | 'doomed'
  hasEnded: boolean
}

export class Platform {
  /** The oldest is first. */
  readonly running: Instance[] = []
  /** The longest time that one write has waited for its answer. */
  pauseMs = 0
  readonly #dir: string
  readonly #ledger: Ledger
  readonly #network: Network
  readonly #secret = randomBytes(32).toString('hex')
  readonly #free = [...ADDRESSES]

  constructor(dir: string, ledger: Ledger) {
    this.#dir = dir
    this.#ledger = ledger
    this.#network = new Network(dir)
  }

  /** Resolves when the instance is ready. */
  async start(): Promise<void> {
    await this.until('a free address', () => this.#free.length > 0)
    const address = this.#free.shift() ?? ''
    const dir = mkdtempSync(join(this.#dir, 'data-'))
    const env = {
      ...process.env,
      VIVARIUM_DIR: dir,
      VIVARIUM_DISCOVER: `${SERVICE}:2888`,
      VIVARIUM_SECRET: this.#secret,
      VIVARIUM_FOUNDERS: '1',
    }
    const child = spawn('unshare', ['-n', process.execPath, PROGRAM], {
      env,
      stdio: ['ignore', 'inherit', 'pipe', 'ipc'],
    })
    const instance: Instance = { child, address, told: {}, fate: 'runs', hasEnded: false }
    this.running.push(instance)
    if (child.stderr)
      createInterface(child.stderr).on('line', (line) => console.log(`  ${address}: ${line}`))
    child.on('message', (told: Told) => this.#onTold(instance, told))
    child.once('close', (code) => {
      assert.ok(
        instance.fate === 'doomed' || (instance.fate === 'drains' && code === 0),
        `${address} has ended with ${code}`,
      )
      instance.hasEnded = true
      this.running.splice(this.running.indexOf(instance), 1)
      rmSync(dir, { recursive: true })
      setTimeout(() => {
        this.#free.push(address)
        this.#publish()
      }, STALE_MS)
    })
    await this.until(`the process of ${address}`, () => instance.told.spawned)
    plug(child.pid ?? 0, address)
    this.#publish()
    this.order(instance, 'start')
    await this.until(`the readiness of ${address}`, () => instance.told.status?.isSettled)
  }

  async stop(instance: Instance, signal: 'SIGTERM' | 'SIGKILL' = 'SIGTERM'): Promise<void> {
    instance.fate = signal === 'SIGTERM' ? 'drains' : 'doomed'
    instance.child.kill(signal)
    await this.until(`the end of ${instance.address}`, () => instance.hasEnded)
  }

  /** The process goes on, so that it can tell how long it believes to hold the lock. */
  cutOff(instance: Instance): void {
    instance.fate = 'doomed'
    unplug(instance.child.pid ?? 0)
  }

  order(instance: Instance, order: Order): void {
    instance.child.send(order)
  }

  /** Waits for an instance that runs and has such a status. */
  find(what: string, fits: (status: Status) => boolean): Promise<Instance> {
    return this.until(what, () =>
      this.running.find(({ fate, told }) => fate === 'runs' && told.status && fits(told.status)),
    )
  }

  async until<T>(what: string, look: () => T | false | undefined): Promise<T> {
    for (const end = performance.now() + PATIENCE_MS; performance.now() < end; await delay(10)) {
      const found = look()
      if (found !== undefined && found !== false) return found
    }
    const states = this.running.map(
      ({ address, told }) => `${address} ${JSON.stringify(told.status)}`,
    )
    throw new Error([`the run has waited ${PATIENCE_MS} ms for ${what}`, ...states].join('\n'))
  }

  #publish(): void {
    this.#network.publish(ADDRESSES.filter((each) => !this.#free.includes(each)))
  }

  #onTold(instance: Instance, told: Told): void {
    Object.assign(instance.told, { [told.kind]: told })
    if (told.kind === 'hold') this.#ledger.holds.push(told)
    if (told.kind === 'write') this.#ledger.onWrite(told)
    if (instance.fate === 'doomed') return
    if (told.kind === 'write') this.pauseMs = Math.max(this.pauseMs, told.waitedMs)
    if (told.kind === 'failure')
      throw new Error(`a call of ${instance.address} has failed: ${told.error}`)
  }
}
