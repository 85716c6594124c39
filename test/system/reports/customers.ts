/** Uses the service of `examples/reports/` over HTTP, and remembers what it has answered. */
import { eventually, pause } from '../../support.js'

export const PERIOD_MS = 5000
export const STUCK_MS = 120_000

interface Answer {
  readonly status: number
  readonly text: string
}

const pathOf = (id: string): string => id.replace('@', '/reports/')

export class Customers {
  /** The ids of the jobs that must get an outcome. */
  readonly expected: Set<string> = new Set()
  readonly downloads: Map<string, string> = new Map()
  /** The time at which each cancellation was confirmed. */
  readonly cancelledAt: Map<string, number> = new Map()
  repeatedRequests = 0
  readonly #port: number

  constructor(port: number) {
    this.#port = port
  }

  /** Resolves with the job's id. */
  async export(customer: string): Promise<string> {
    const { name } = await this.#json<{ name: string }>('POST', `${customer}/reports`)
    const id = `${customer}@${name}`
    this.expected.add(id)
    return id
  }

  async download(id: string): Promise<void> {
    const { status, text } = await this.#send('GET', `${pathOf(id)}/csv`)
    this.downloads.set(id, status === 200 ? text : String(status))
  }

  async cancel(id: string): Promise<void> {
    const { isCancelled } = await this.#json<{ isCancelled: boolean }>('DELETE', pathOf(id))
    // `false` can also mean that an earlier request has succeeded, and its answer was lost.
    if (!isCancelled && (await this.#status(id)).state !== 'gone') return
    this.expected.delete(id)
    this.cancelledAt.set(id, Date.now())
  }

  untilProgress(id: string): Promise<void> {
    const hasProgress = async (): Promise<boolean> => {
      await pause(100)
      const { state, progress } = await this.#status(id)
      return progress > 0 || state === 'dead'
    }
    return eventually(`${id} shows progress`, hasProgress, STUCK_MS)
  }

  /** Keeps a schedule until `end` resolves, and expects a job for each time in between. */
  async subscribe(customer: string, end: Promise<unknown>): Promise<void> {
    const path = `${customer}/schedule`
    await this.#json('PUT', path, { when: '*/5 * * * * *' })
    const first = Math.ceil(Date.now() / PERIOD_MS) * PERIOD_MS
    await end
    for (let time = first; time < Date.now() - PERIOD_MS; time += PERIOD_MS)
      this.expected.add(`${customer}@${new Date(time).toISOString()}`)
    await this.#json('DELETE', path)
  }

  #status(id: string): Promise<{ state: string; progress: number }> {
    return this.#json('GET', pathOf(id))
  }

  async #json<T>(method: string, path: string, body?: object): Promise<T> {
    const { status, text } = await this.#send(method, path, body)
    if (status >= 300) throw new Error(`${method} ${path} is answered with ${status}: ${text}`)
    return JSON.parse(text) as T
  }

  /** Repeats the request while its connection breaks or the service is unavailable. */
  async #send(method: string, path: string, body?: object): Promise<Answer> {
    for (const end = Date.now() + STUCK_MS; Date.now() < end; await pause(100)) {
      const answer = await fetch(`http://127.0.0.1:${this.#port}/customers/${path}`, {
        method,
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify(body),
        signal: AbortSignal.timeout(10_000),
      })
        .then(async (response) => ({ status: response.status, text: await response.text() }))
        .catch(() => undefined)
      if (answer !== undefined && answer.status !== 503) return answer
      this.repeatedRequests += 1
    }
    throw new Error(`${method} ${path} is stuck`)
  }
}
