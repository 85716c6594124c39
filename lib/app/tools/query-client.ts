/**
 * Sends queries to the running replicas of a directory. The process that asks need not be a member
 * (query-message.ts).
 */
import { readdirSync } from 'node:fs'
import type { Socket } from 'node:net'
import { join } from 'node:path'
import { reasonOf } from '../../core/base/kind.js'
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'
import type { StalledVoter } from '../../core/replica/view-message.js'
import { clearTimeout, setTimeout } from '../../shell/time/real-time.js'
import type { Timer } from '../../shell/time/real-time.js'
import { checkNoOlderProcess } from '../../shell/directory/format-upgrade.js'
import { querySocketNameOf } from '../../shell/directory/query-message.js'
import type { Answer, Query } from '../../shell/directory/query-message.js'
import { SharedDirectory } from '../../shell/directory/shared-directory.js'
import { lockPathOf } from '../../shell/directory/slots.js'
import { holderOf } from '../../shell/directory/slot-holder.js'
import { isStoppedByLock, probeError, showsNoPermission } from '../../shell/directory/probe.js'
import {
  connectTo,
  connectErrorOf,
  showsListener,
  showsNoListener,
} from '../../shell/platform/sockets.js'

/**
 * How long to wait for an answer. The time is long because a replica cannot answer while it writes
 * to its disk.
 */
export const TIMEOUT_MS_DEFAULT = 30_000
/** A wait is reported after this time. */
export const REPORT_AFTER_MS = 2000
const LINE_END = 0x0a

/** The options for waiting on a running replica. */
export interface Patience {
  /**
   * The time in ms to wait for a replica to answer or to catch up. After that, the call rejects
   * with `CONNECTION_LOSS`.
   *
   * @default 30000
   */
  readonly timeout?: number | undefined
  /** Called if a wait takes longer than 2 s, with a description of what is awaited. */
  readonly onWait?: ((what: string) => void) | undefined
}

/** The replicas of one directory that run and answer. Call `close` at the end. */
export class LiveDirectory {
  /** Ascending by id. */
  readonly replicas: readonly QueryClient[]
  readonly #directory: SharedDirectory

  private constructor(directory: SharedDirectory, clients: readonly QueryClient[]) {
    this.#directory = directory
    this.replicas = clients
  }

  /**
   * @param dir An absolute path without symbolic links.
   * @throws ZooKeeperError STORAGE if it is unknown whether any replica runs.
   * @throws ZooKeeperError INCOMPATIBLE_RELEASE if the replicas run an older release.
   */
  static async open(dir: string, waitOptions: Patience = {}): Promise<LiveDirectory> {
    const directory = new SharedDirectory(dir)
    const clients: QueryClient[] = []
    const live = new LiveDirectory(directory, clients)
    let unknown: ZooKeeperError | undefined
    try {
      const ids = readdirSync(dir).map((name) => Number(/^(\d+)\.ask$/.exec(name)?.[1]))
      for (const id of ids.filter(Number.isInteger).sort((a, b) => a - b)) {
        const path = join(directory.shortName, querySocketNameOf(id))
        const socket = connectTo(path)
        const refusal = await connectErrorOf(socket)
        if (showsNoListener(refusal) || isStoppedByLock(refusal, lockPathOf(dir, id))) continue
        if (!showsListener(refusal)) {
          unknown = probeError(join(dir, querySocketNameOf(id)), refusal)
          // The socket of another user must not hide the replicas that answer.
          if (showsNoPermission(refusal)) continue
          throw unknown
        }
        const client = new QueryClient(dir, id, path, socket, waitOptions)
        if (refusal !== undefined) client.onRefused(refusal)
        clients.push(client)
      }
      if (unknown !== undefined && clients.length === 0) throw unknown
      if (clients.length === 0) checkNoOlderProcess(dir)
      return live
    } catch (error) {
      live.close()
      throw error
    }
  }

  close(): void {
    for (const client of this.replicas) client.close()
    this.#directory.close()
  }
}

/** A connection to one replica. */
export class QueryClient {
  readonly id: number
  /** Set once the replica has left a query unanswered for the whole timeout. */
  silence: StalledVoter | undefined
  readonly #dir: string
  readonly #timeoutMs: number
  /** `undefined` after its first call. */
  #onWait: Patience['onWait']
  readonly #path: string
  readonly #socket: Socket
  /** The queries without an answer, oldest first. */
  readonly #waiting: { resolve: (answer: Answer) => void; reject: (error: Error) => void }[] = []
  readonly #timers: Timer[] = []
  #text: Buffer[] = []
  #failure: ZooKeeperError | undefined

  constructor(dir: string, id: number, path: string, socket: Socket, waitOptions: Patience) {
    this.id = id
    this.#dir = dir
    this.#timeoutMs = waitOptions.timeout ?? TIMEOUT_MS_DEFAULT
    this.#onWait = waitOptions.onWait
    this.#path = path
    this.#socket = socket
    socket.on('data', (bytes: Buffer) => this.#onData(bytes))
    socket.on('error', (error) => this.#fail(error.message))
    socket.once('close', () => this.#fail('the replica has closed the connection'))
  }

  /** Why the connection has ended. No query gets an answer then. */
  get failure(): ZooKeeperError | undefined {
    return this.#failure
  }

  /**
   * @throws ZooKeeperError CONNECTION_LOSS if the connection ends, or the replica stays silent or
   *   refuses.
   */
  async ask(query: Query): Promise<Answer> {
    if (this.#failure !== undefined) throw this.#failure
    const answer = await new Promise<Answer>((resolve, reject) => {
      if (this.#waiting.push({ resolve, reject }) === 1) this.#restartTimers()
      this.#socket.write(`${JSON.stringify(query)}\n`)
    })
    if ('error' in answer) throw this.#lost(answer.error)
    return answer
  }

  /**
   * Streams the bytes of a backup as they arrive, over a separate connection.
   *
   * @throws ZooKeeperError CONNECTION_LOSS if the replica does not listen, times out, or refuses
   *   the backup.
   */
  async *backup(): AsyncGenerator<Uint8Array> {
    const socket = connectTo(this.#path)
    const refusal = await connectErrorOf(socket)
    if (showsNoListener(refusal))
      throw this.#lost('the replica has ended before the backup could start')
    if (refusal !== undefined) throw this.#lost(`connecting failed with ${refusal}`)
    socket.setTimeout(this.#timeoutMs, () => socket.destroy(this.#lost(this.#silent())))
    socket.write(`${JSON.stringify({ ask: 'backup' } satisfies Query)}\n`)
    let head: Buffer | undefined = Buffer.alloc(0)
    for await (const chunk of this.#chunksOf(socket)) {
      if (head === undefined) {
        yield chunk
        continue
      }
      head = Buffer.concat([head, chunk])
      const end = head.indexOf(LINE_END)
      if (end < 0) continue
      const answer = JSON.parse(head.toString('utf8', 0, end)) as Answer
      if ('error' in answer) throw this.#lost(answer.error)
      yield head.subarray(end + 1)
      head = undefined
    }
  }

  close(): void {
    this.#socket.destroy()
  }

  /** Records that the replica runs but accepts no connection, as when its backlog is full. */
  onRefused(code: string): void {
    const { pid, text } = this.#holder()
    const reason = `connecting failed with ${code} (${text})`
    this.silence = { id: this.id, pid, reason: this.#lost(reason).message }
    this.#fail(reason)
  }

  /** Restarts the timeout and the timer for `onWait`, if a query is waiting for its answer. */
  #restartTimers(): void {
    for (const timer of this.#timers.splice(0)) clearTimeout(timer)
    if (this.#waiting.length === 0) return
    this.#timers.push(setTimeout(() => this.#fail(this.#silent()), this.#timeoutMs))
    if (this.#onWait === undefined) return
    const report = (): void => {
      this.#onWait?.(`an answer of replica ${this.id} (${this.#holder().text})`)
      this.#onWait = undefined
    }
    this.#timers.push(setTimeout(report, REPORT_AFTER_MS))
  }

  /** Records that the replica does not answer, and returns the reason for an error. */
  #silent(): string {
    const { pid, text } = this.#holder()
    const reason = `no answer within ${this.#timeoutMs} ms (${text})`
    this.silence = { id: this.id, pid, reason: this.#lost(reason).message }
    return reason
  }

  #holder(): { readonly pid: number | undefined; readonly text: string } {
    const { pid, name, isStopped } = holderOf({ lockPath: join(this.#dir, `${this.id}.lock`) })
    return { pid, text: isStopped ? `${name}, which is stopped` : name }
  }

  async *#chunksOf(socket: Socket): AsyncGenerator<Buffer> {
    try {
      yield* socket as AsyncIterable<Buffer>
    } catch (error) {
      throw error instanceof ZooKeeperError ? error : this.#lost(reasonOf(error))
    }
  }

  #onData(bytes: Buffer): void {
    let from = 0
    for (let end; (end = bytes.indexOf(LINE_END, from)) >= 0; from = end + 1) {
      const line = Buffer.concat([...this.#text.splice(0), bytes.subarray(from, end)])
      this.#waiting.shift()?.resolve(JSON.parse(line.toString()) as Answer)
    }
    if (from < bytes.length) this.#text.push(bytes.subarray(from))
    this.#restartTimers()
  }

  #fail(reason: string): void {
    this.#failure ??= this.#lost(reason)
    for (const { reject } of this.#waiting.splice(0)) reject(this.#failure)
    this.#restartTimers()
    this.#socket.destroy()
  }

  #lost(reason: string): ZooKeeperError {
    return new ZooKeeperError('CONNECTION_LOSS', `replica ${this.id} in ${this.#dir}: ${reason}`)
  }
}
