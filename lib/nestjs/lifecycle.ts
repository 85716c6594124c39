/**
 * The provider whose hooks start the decorated methods, and run the phases of a graceful shutdown
 * inside Nest's `app.close()`.
 */
import { Server } from 'node:net'
import { Deferred } from '../app/api/deferred.js'
import type { Coordinator } from '../app/session/coordinator.js'
import { serviceOf } from '../app/session/service.js'
import { finishWork } from '../app/shutdown/phases.js'
import { Requests } from '../app/shutdown/requests.js'

/** Nest's `HttpAdapterHost`. An application context and a testing module have no adapter. */
interface AdapterHost {
  readonly httpAdapter?: { getHttpServer(): unknown } | null
}

export interface ShutdownPlan {
  readonly delayMs: number
  readonly timeoutMs: number
  readonly closesServer: boolean
}

export class Lifecycle {
  /** `undefined` if a test has replaced the provider with a mock. */
  readonly #session: Coordinator | undefined
  readonly #host: AdapterHost
  readonly #plan: ShutdownPlan
  readonly #drained = new Deferred<void>()
  /** `undefined` once it has been called. A testing module and its application share providers. */
  #start: (() => void) | undefined
  #requests: Requests[] = []
  /** True while the server is left to Nest, which closes it before `onApplicationShutdown`. */
  #isServing: boolean

  constructor(shared: unknown, host: AdapterHost, plan: ShutdownPlan, start: () => void) {
    this.#start = start
    this.#session = serviceOf(shared)?.session
    this.#host = host
    this.#plan = plan
    this.#isServing = !plan.closesServer
  }

  onModuleInit(): void {
    const server = this.#host.httpAdapter?.getHttpServer()
    // A third-party adapter may have another kind of server, which only Nest can close.
    if (server instanceof Server && this.#plan.closesServer)
      this.#requests = [new Requests(server, { closesSockets: true })]
  }

  /** The last hook of the start, so a job finds all other providers ready. */
  async onApplicationBootstrap(): Promise<void> {
    const start = this.#start
    this.#start = undefined
    if (this.#session === undefined) return
    try {
      start?.()
    } catch (error) {
      // After a failed start, `close()` of an application context rejects without running a hook.
      await this.#drain(this.#plan.timeoutMs)
      throw error
    }
  }

  /**
   * The first hook of `app.close()`. The session stays open for the hooks of other providers,
   * unless a job must be aborted.
   */
  async onModuleDestroy(): Promise<void> {
    const session = this.#session
    // After `gracefulShutdown` the session is closed. A job that has outlasted that shutdown must
    // not delay the other hooks.
    const jobs = session === undefined || session.state === 'closed' ? [] : [session.jobs]
    const { delayMs, timeoutMs, closesServer } = this.#plan
    const { isFinished, restMs } = await finishWork({
      servers: () => this.#requests.splice(0),
      jobs: () => jobs,
      delayMs: jobs.length === 0 ? 0 : delayMs,
      timeoutMs,
      // An early drain would close the shared state under the requests that Nest still serves.
      ...(closesServer ? {} : { limitMs: timeoutMs }),
      isServing: () => this.#isServing,
      drained: this.#drained.promise,
      onError: () => undefined,
    })
    if (!isFinished && jobs.some(({ size }) => size > 0)) await this.#drain(restMs())
  }

  onApplicationShutdown(): Promise<void> {
    return this.#drain(this.#plan.timeoutMs)
  }

  async #drain(timeoutMs: number): Promise<void> {
    this.#isServing = false
    try {
      await this.#session?.drain({ timeout: timeoutMs })
    } finally {
      this.#drained.resolve()
    }
  }
}
