/** Opens a queue with one build, and makes the calls that job-outcomes.slow.test.ts sends. */
import { EventEmitter, once } from 'node:events'
import type * as Library from '../../../lib/index.js'
import { entryPointOf } from './entry-point.js'

/** A `flaky` job fails at its first attempt. A `held` job waits for `release`, and then fails. */
export type Job = 'plain' | 'flaky' | 'held'

/** An attempt that has reached its end. */
export interface Run {
  readonly id: string
  readonly pid: number
  readonly attempt: number
  readonly isAborted: boolean
}

export type Message = { run: Run } | { call: number; result?: unknown }

const [library, dir] = process.argv.slice(2)
const { open } = (await import(entryPointOf(library!))) as typeof Library
const shared = await open({ dir: dir!, timeout: Infinity, onError: () => undefined })
const queue = shared.queue<Job>('jobs')
const hasOutcomes = typeof queue.result === 'function'
const events = new EventEmitter()
const send = (message: Message): void => void process.send!(message)
let worker: Library.Running | undefined

function work({ count = 10_000, delayMs = 50, concurrency = 4 } = {}): void {
  const options = hasOutcomes
    ? { keepCompleted: { count }, retryDelay: () => delayMs }
    : { retryDelay: 1 }
  worker = queue.work(
    async (job, item) => {
      const { id, signal, attempt } = item
      if (hasOutcomes) item.progress(attempt)
      if (job === 'held') await once(events, 'release')
      send({ run: { id: id!, pid: process.pid, attempt, isAborted: signal.aborted } })
      if (job === 'held' || (job === 'flaky' && attempt === 1)) throw new Error('no luck')
      return process.pid
    },
    { ...options, concurrency },
  )
}

/** The calls that are not methods of the queue. */
const own = {
  work,
  stop: () => worker?.stop(),
  isHolding: () => events.listenerCount('release') > 0,
  release: () => events.emit('release'),
  record: async (id: string) =>
    String((await shared.zk.getData(`${queue.path}/schedules/${id}`)).data),
  drain: () => shared.drain(),
}

process.on('disconnect', () => process.exit())
process.on('message', ([call, method, args]: [number, string, unknown[]]) => {
  const target = method in own ? own : queue
  void Promise.resolve(Reflect.apply(Reflect.get(target, method), target, args))
    .catch((error: { code: string }) => error.code)
    .then((result) => send({ call, result }))
})
send({ call: 0 })
