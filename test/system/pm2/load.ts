/** Sends requests at a fixed rate, however slowly they are answered, and records their failures. */
import { Agent, get } from 'node:http'
import type { IncomingMessage } from 'node:http'
import { json } from 'node:stream/consumers'

const TICK_MS = 50
const TICKS_PER_JOB = 5
const TIMEOUT_MS = 5000

interface Answer {
  readonly version: string
  readonly pid: number
}

/** A port on loopback, or the path of a Unix socket. */
type Address = number | string

/** One request, without a retry. Without an agent, it opens a new connection. */
export async function ask(
  address: Address,
  path = '/',
  agent: Agent | false = false,
): Promise<Answer> {
  const target =
    typeof address === 'string' ? { socketPath: address } : { host: '127.0.0.1', port: address }
  const signal = AbortSignal.timeout(TIMEOUT_MS)
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    get({ ...target, path, agent, signal }, resolve).on('error', reject)
  })
  if (response.statusCode === 200) return (await json(response)) as Answer
  response.resume()
  throw new Error(`status ${response.statusCode}`)
}

export class Load {
  refused = 0
  /** The cause of each other failure. */
  readonly failures: string[] = []
  readonly #requests: Promise<unknown>[] = []
  readonly #agent = new Agent({ keepAlive: true, scheduling: 'fifo', timeout: TIMEOUT_MS })
  readonly #timer: NodeJS.Timeout

  constructor(address: Address) {
    let tick = 0
    this.#timer = setInterval(() => {
      tick += 1
      this.#track('new', ask(address, tick % TICKS_PER_JOB === 0 ? `/jobs/${tick}` : '/'))
      this.#track('keep-alive', ask(address, '/', this.#agent))
    }, TICK_MS)
  }

  get sent(): number {
    return this.#requests.length
  }

  /** Resolves when every request has its answer or has failed. */
  async stop(): Promise<void> {
    clearInterval(this.#timer)
    await Promise.all(this.#requests)
    this.#agent.destroy()
  }

  #track(client: string, request: Promise<Answer>): void {
    const settled = request.catch(({ code, message }: NodeJS.ErrnoException) => {
      const cause = code === 'ABORT_ERR' ? 'unanswered' : (code ?? message)
      if (code === 'ECONNREFUSED') this.refused += 1
      else this.failures.push(`${cause} (${client})`)
    })
    this.#requests.push(settled)
  }
}
