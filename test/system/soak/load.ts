/** Sends requests at a steady rate, each over a new connection. It never repeats a request. */
import { get } from 'node:http'
import { codeOf } from '../../../lib/core/base/kind.js'
import { nowMs } from './journal.js'
import { ROUTES } from './routes.js'

const NAMES = Object.keys(ROUTES)
const ANSWER_TIMEOUT_MS = 60_000

export interface Failure {
  readonly route: string
  readonly key: string
  /** The code of the connection's error, or of the service's. */
  readonly cause: string
  readonly text: string
  readonly fromMs: number
  readonly toMs: number
}

export class Load {
  readonly failures: Failure[] = []
  sent = 0
  readonly #port: number
  readonly #timer: NodeJS.Timeout
  readonly #open = new Set<Promise<void>>()

  /** @param pick Returns a random integer below its argument. */
  constructor(port: number, perSecond: number, pick: (count: number) => number) {
    this.#port = port
    let round: string[] = []
    this.#timer = setInterval(() => {
      if (round.length === 0) round = [...NAMES]
      const [route = ''] = round.splice(pick(round.length), 1)
      const request = this.#send(route).then((): void => void this.#open.delete(request))
      this.#open.add(request)
    }, 1000 / perSecond)
  }

  /** Resolves when every request has its answer or has failed. */
  async stop(): Promise<void> {
    clearInterval(this.#timer)
    await Promise.all(this.#open)
  }

  async #send(route: string): Promise<void> {
    const key = String((this.sent += 1))
    const fromMs = nowMs()
    const text = await this.#errorOf(`/${route}/${key}`)
    if (text === undefined) return
    const [cause = ''] = text.split(' ')
    this.failures.push({ route, key, cause, text, fromMs, toMs: nowMs() })
  }

  /**
   * Resolves with a text that begins with the code of the error; with `undefined` if the request
   * succeeds.
   */
  #errorOf(path: string): Promise<string | undefined> {
    return new Promise((resolve) => {
      const onError = (error: unknown): void => resolve(`${codeOf(error)} ${String(error)}`)
      const address = { host: '127.0.0.1', port: this.#port, path }
      const request = get({ ...address, agent: false, timeout: ANSWER_TIMEOUT_MS }, (response) => {
        let body = ''
        response.on('data', (chunk: Buffer) => (body += chunk.toString()))
        response.on('end', () => resolve(response.statusCode === 200 ? undefined : body))
        response.on('error', onError)
      })
      request.on('error', onError).on('timeout', () => {
        resolve('NO_ANSWER')
        request.destroy()
      })
    })
  }
}
