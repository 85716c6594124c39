/**
 * `vivarium serve` in processes of its own, as its users start it: one replica, or several that
 * share a directory.
 */
import '../../guard.js'
import { spawn } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { configurationText, fourLetterWord, SUPER_DIGEST } from './apache-zookeeper.js'
import type { Server } from './apache-zookeeper.js'
import { freePorts, rootPath } from '../../support.js'

const COMMAND = rootPath('dist/module/cli.js')
/** This limit only detects hangs. */
const START_TIMEOUT_MS = 60_000

/**
 * Starts a single replica with the same zoo.cfg as ZooKeeper. @param lines  Extra lines of zoo.cfg.
 */
export async function startVivarium(lines: readonly string[] = []): Promise<Server> {
  const directory = mkdtempSync(join(tmpdir(), 'vivarium-interop-'))
  const port = await freePorts(1)
  const configuration = join(directory, 'zoo.cfg')
  mkdirSync(join(directory, 'data'))
  const logins = join(directory, 'jaas.conf')
  const module = 'org.apache.zookeeper.server.auth.DigestLoginModule'
  writeFileSync(logins, `Server { ${module} required user_a="b"; };`, { mode: 0o600 })
  // ZooKeeper accepts any password for a required digest login, but Vivarium needs the users.
  const own = lines.includes('enforce.auth.schemes=digest') ? [`vivarium.loginFile=${logins}`] : []
  writeFileSync(configuration, configurationText(directory, port, [...lines, ...own]))
  const process = new ServeProcess(['serve', configuration], port)
  await process.serving()
  const stop = async (): Promise<void> => {
    await process.kill()
    rmSync(directory, { recursive: true, force: true })
  }
  return { name: 'vivarium', port, stop }
}

/** Three replicas, as one server with three ports. */
export async function startThree(): Promise<Server> {
  const ensemble = await VivariumEnsemble.start(3)
  const { ports } = ensemble
  return { name: 'vivarium', port: ports[0] ?? 0, ports, stop: () => ensemble.stop() }
}

/** Replicas that share a directory, each with a gateway. */
export class VivariumEnsemble {
  readonly ports: readonly number[]
  readonly #directory = mkdtempSync(join(tmpdir(), 'vivarium-interop-'))
  readonly #processes: ServeProcess[] = []

  private constructor(ports: readonly number[]) {
    this.ports = ports
  }

  static async start(size: number): Promise<VivariumEnsemble> {
    const first = await freePorts(size)
    const ports = Array.from({ length: size }, (_, index) => first + index)
    const ensemble = new VivariumEnsemble(ports)
    for (const index of ports.keys()) ensemble.#start(index)
    await Promise.all(ensemble.#processes.map((process) => process.serving()))
    return ensemble
  }

  /** `host:port,host:port`, for clients. */
  get servers(): string {
    return this.ports.map((port) => `127.0.0.1:${port}`).join(',')
  }

  /** Kills the process that serves this port, as a crash would. */
  async kill(index: number): Promise<void> {
    await this.#processes[index]?.kill()
  }

  /** Restarts the process with its data, and resolves when it serves. */
  async restart(index: number): Promise<void> {
    this.#start(index)
    await this.#processes[index]?.serving()
  }

  async stop(): Promise<void> {
    await Promise.all(this.#processes.map((process) => process.kill()))
    rmSync(this.#directory, { recursive: true, force: true })
  }

  #start(index: number): void {
    const port = this.ports[index] ?? 0
    const flags = ['--dir', this.#directory, '--size', `${this.ports.length}`]
    flags.push('--client-port', `${port}`, '--session-timeout', '1s-10m')
    flags.push('--four-letter-words', '*', '--super-digest', SUPER_DIGEST)
    this.#processes[index] = new ServeProcess(['serve', ...flags], port)
  }
}

/** One process; it ends with this one at the latest. */
class ServeProcess {
  readonly #child: ChildProcess
  readonly #port: number
  readonly #gone: Promise<void>
  #output = ''

  constructor(args: readonly string[], port: number) {
    this.#port = port
    this.#child = spawn(process.execPath, [COMMAND, ...args], { stdio: ['ignore', 'pipe', 'pipe'] })
    this.#child.stdout?.on('data', (text) => (this.#output += String(text)))
    this.#child.stderr?.on('data', (text) => (this.#output += String(text)))
    this.#gone = new Promise((resolve) => {
      this.#child.once('exit', () => resolve())
      this.#child.once('error', () => resolve())
    })
  }

  /**
   * Resolves when clients are served; rejects, with what it printed, if it ends or takes too long.
   */
  async serving(): Promise<void> {
    const end = performance.now() + START_TIMEOUT_MS
    for (;;) {
      if (this.#child.exitCode !== null || this.#child.signalCode !== null) {
        throw new Error(`vivarium ended with ${this.#child.exitCode}: ${this.#output}`)
      }
      const answer = await fourLetterWord(this.#port, 'srvr').catch(() => '')
      if (answer.includes('Mode: ')) return
      if (performance.now() > end) throw new Error(`vivarium does not serve: ${this.#output}`)
      await new Promise((resolve) => setTimeout(resolve, 20))
    }
  }

  async kill(): Promise<void> {
    this.#child.kill('SIGKILL')
    await this.#gone
  }
}
