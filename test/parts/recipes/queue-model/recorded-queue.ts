/** The real queue of one session. It records each call in the history. */
import type { Coordinator } from '../../../../lib/app/session/coordinator.js'
import { codeOf } from '../../../../lib/core/base/kind.js'
import { Queue } from '../../../../lib/recipes/index.js'
import type { CompletedItem, DeadLetter, ListedItem } from '../../../../lib/recipes/index.js'
import type { Job } from '../../../../lib/open/job.js'
import { OpenQueue } from '../../../../lib/recipes/queue/stored/open-queue.js'
import type { User } from '../property/frame.js'
import { partsOf } from './history.js'
import type { Call, History, Listed, Request } from './history.js'
import type { AnyState, NewJob, Outcome, PutOptions } from './model.js'
import { padded } from './large-jobs.js'

export const QUEUE = '/model/jobs'
/** The reason of an abort by the test. */
export const ENOUGH = 'enough'
/** A result that cannot be stored. */
export const UNSTORABLE: RegExp = /unstorable/

export class RecordedQueue {
  readonly user: User<Coordinator>
  readonly caller: number
  readonly queue: Queue<Coordinator>
  isPadded = false
  readonly #history: History

  constructor(user: User<Coordinator>, caller: number, history: History) {
    this.user = user
    this.caller = caller
    this.queue = new Queue(user.session, QUEUE)
    this.#history = history
    this.recordSession()
  }

  /** A session that resumes has several ids. */
  recordSession(): void {
    if (this.user.session.id !== 0)
      this.#history.callers.set(Number(this.user.session.id), this.caller)
  }

  /** The unfinished jobs that this session knows of. */
  get length(): number {
    const { jobs, dead, completed } = OpenQueue.of(this.user.session, QUEUE).copy.table
    return jobs.size - dead.size - completed.size
  }

  put(data: string, options: PutOptions, timeout?: number): Promise<unknown> {
    const put = (): Promise<unknown> =>
      this.queue
        .put(this.isPadded ? padded(data) : data, { ...realOptionsOf(options), timeout })
        .catch(asConflict)
    return this.#record({ name: 'put', data, options }, put)
  }

  putAll(jobs: readonly NewJob[], maxLength: number | undefined): Promise<unknown> {
    const encoded = jobs.map(({ data, options }) => [data, realOptionsOf(options)] as const)
    const onError = (error: unknown): unknown =>
      String(error).includes("'maxLength'") ? 'full' : Promise.reject(error)
    return this.#record({ name: 'putAll', jobs, maxLength }, () =>
      this.queue.putAll(encoded, { maxLength }).then(() => 'added', onError),
    )
  }

  update(job: Job, update: string): Promise<unknown> {
    const value = `${partsOf(job.data).data}~${update}`
    return this.#record({ name: 'update', update }, () =>
      job.update(this.isPadded ? padded(value) : value),
    )
  }

  byId(name: 'cancel' | 'purge' | 'runNow', id: string): Promise<unknown> {
    return this.#record({ name, id }, () => this.queue[name](id))
  }

  cancelRunning(id: string): Promise<unknown> {
    const options = { running: true }
    return this.#record({ name: 'cancel', id, ...options }, () => this.queue.cancel(id, options))
  }

  result(id: string, timeout: number): Promise<unknown> {
    return this.#record({ name: 'result', id }, async (): Promise<Outcome> => {
      try {
        return { value: await this.queue.result(id, { timeout }) }
      } catch (error) {
        const code = codeOf(error)
        if (code === 'JOB_FAILED' || code === 'NO_RESULT') return code
        throw error
      }
    })
  }

  get(id: string): Promise<unknown> {
    return this.#record({ name: 'get', id }, async () => {
      const item = await this.queue.get(id)
      return item && listed(item)
    })
  }

  list(state: AnyState, jobName?: string): Promise<Listed[] | undefined> {
    return this.#record({ name: 'list', state, jobName }, async () => {
      const all: Listed[] = []
      for await (const item of this.queue.withResults().list(state, { name: jobName }))
        all.push(listed(item))
      return all
    })
  }

  counts(): Promise<Awaited<ReturnType<Queue['counts']>> | undefined> {
    return this.#record({ name: 'counts' }, () => this.queue.counts())
  }

  call(name: 'isPaused' | 'resume'): Promise<unknown> {
    return this.#record<unknown>({ name }, () => this.queue[name]())
  }

  pause(duration: number | undefined): Promise<unknown> {
    return this.#record({ name: 'pause', duration }, () =>
      this.queue.pause(duration === undefined ? {} : { duration }),
    )
  }

  /** @param state `undefined` calls `retryAll`, and a state calls `clear`. */
  changeAll(
    state: Exclude<AnyState, 'running'> | undefined,
    filter: ((data: string) => boolean) | undefined,
  ): Promise<unknown> {
    const options = {
      filter: filter && (({ data }: { data: Buffer }) => filter(partsOf(data).data)),
    }
    if (state === undefined)
      return this.#record({ name: 'retryAll', state: 'dead', filter }, () =>
        this.queue.retryAll(options),
      )
    return this.#record({ name: 'clear', state, filter }, () =>
      this.queue.withResults().clear(state, options),
    )
  }

  onLetter(name: 'retry' | 'delete', letter: DeadLetter): Promise<unknown> {
    const onError = (error: unknown): unknown => {
      const code = codeOf(error)
      return code === 'NO_NODE' || code === 'NODE_EXISTS' ? code : Promise.reject(error)
    }
    return this.#record({ name, data: partsOf(letter.data).data }, () =>
      letter[name]().catch(onError),
    )
  }

  take(signal: AbortSignal): Promise<string | undefined> {
    return this.#record(
      { name: 'take' },
      async () => partsOf(await this.queue.take({ signal })).data,
    )
  }

  close(): void {
    this.queue.close()
  }

  /** Resolves with `undefined` after a timeout or an abort. */
  async #record<T>(request: Request, run: () => Promise<T>): Promise<T | undefined> {
    const { user, caller } = this
    const times = { beganAt: user.now, endedAt: Infinity }
    const number = this.#history.events.length
    const call: Call = { ...request, ...times, number, caller, outcome: 'unknown' }
    this.#history.add({ kind: 'call', call })
    this.recordSession()
    try {
      const result = await run()
      Object.assign(call, { outcome: 'resolved', result, endedAt: user.now })
      return result
    } catch (error) {
      if (error === ENOUGH || isTimeout(error)) call.outcome = 'withdrawn'
      else if (!isTimeout((error as Error).cause)) throw error
      return undefined
    } finally {
      this.recordSession()
      this.#history.add({ kind: 'return', call })
    }
  }
}

function realOptionsOf({ id, delay, ...rest }: PutOptions) {
  return delay === undefined ? { ...rest, id } : { ...rest, id, delay }
}

function asConflict(error: unknown): 'conflict' {
  if (error instanceof TypeError && error.message.includes("'replace' cannot change"))
    return 'conflict'
  throw error
}

function isTimeout(error: unknown): boolean {
  return error instanceof DOMException && error.name === 'TimeoutError'
}

function listed(item: ListedItem | CompletedItem): Listed {
  const { data, name, id, key, priority, state, attempts, progress } = item
  const common = { ...partsOf(data), name, id, key, priority, state, attempts, progress }
  if (item.state !== 'completed')
    return { ...common, dueAt: item.dueAt?.getTime(), completion: undefined }
  const result = item.error === undefined ? item.result : UNSTORABLE
  const times = { startedAt: item.startedAt.getTime(), completedAt: item.completedAt.getTime() }
  return { ...common, dueAt: undefined, completion: { result, progress, attempts, ...times } }
}
