/**
 * An ensemble of three Apache servers, which a run kills and starts again. They end at the latest
 * with this process.
 */
import '../../../guard.js'
import { spawn } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { eventually, freePorts } from '../../../support.js'
import { configurationText, fourLetterWord, QUORUM_COMMAND } from '../apache-zookeeper.js'

const SIZE = 3
const START_MS = 100_000
/** Containers vanish while they are in use, as they do once a minute by default. */
const CONTAINER_OPTION = '-Dznode.container.checkIntervalMs=2000'
/** Apache's defaults, apart from the limits for a busy machine. */
const SETTINGS = ['initLimit=40', 'syncLimit=20', 'extendedTypesEnabled=false']

export class Quorum {
  /** The client ports. A server's index is its place here. */
  readonly ports: readonly number[]
  readonly #directory = mkdtempSync(join(tmpdir(), 'vivarium-quorum-'))
  readonly #running = new Map<number, ChildProcess>()

  private constructor(first: number) {
    this.ports = Array.from({ length: SIZE }, (_, index) => first + index)
    const servers = this.ports.map(
      (port, index) => `server.${index + 1}=127.0.0.1:${port + SIZE}:${port + 2 * SIZE}`,
    )
    for (const [index, port] of this.ports.entries()) {
      const own = join(this.#directory, String(index))
      mkdirSync(join(own, 'data'), { recursive: true })
      writeFileSync(join(own, 'data', 'myid'), String(index + 1))
      writeFileSync(join(own, 'zoo.cfg'), configurationText(own, port, [...SETTINGS, ...servers]))
      this.start(index)
    }
  }

  static async create(): Promise<Quorum> {
    return new Quorum(await freePorts(3 * SIZE))
  }

  start(index: number): void {
    const [program = '', ...words] = QUORUM_COMMAND
    // The last of two equal options counts.
    words.splice(-1, 0, CONTAINER_OPTION)
    words.push(join(this.#directory, String(index), 'zoo.cfg'))
    this.#running.set(index, spawn(program, words, { stdio: 'ignore' }))
  }

  async kill(index: number): Promise<void> {
    const child = this.#running.get(index)
    this.#running.delete(index)
    if (child === undefined || child.exitCode !== null || child.signalCode !== null) return
    child.kill('SIGKILL')
    await once(child, 'exit')
  }

  signal(index: number, signal: 'SIGSTOP' | 'SIGCONT'): void {
    this.#running.get(index)?.kill(signal)
  }

  /** Resolves with the leader's index when all servers serve. */
  async whenWhole(): Promise<number> {
    let modes: (string | undefined)[] = []
    const areServing = async (): Promise<boolean> => {
      modes = await this.#ask('srvr', /Mode: (\w+)/)
      return modes.every((mode) => mode !== undefined) && modes.includes('leader')
    }
    await eventually('three servers serve', areServing, START_MS)
    return modes.indexOf('leader')
  }

  /** The watches of all clients; `NaN` if a server does not serve. */
  async countWatches(): Promise<number> {
    const counts = await this.#ask('mntr', /zk_watch_count\s+(\d+)/)
    return counts.reduce((sum, count) => sum + Number(count), 0)
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#running.keys()].map((index) => this.kill(index)))
    rmSync(this.#directory, { recursive: true, force: true })
  }

  #ask(word: string, pattern: RegExp): Promise<(string | undefined)[]> {
    const ask = async (port: number): Promise<string | undefined> =>
      pattern.exec(await fourLetterWord(port, word).catch(() => ''))?.[1]
    return Promise.all(this.ports.map(ask))
  }
}
