/** A customer of the shop of `examples/shop/`, who remembers what the shop has acknowledged. */
import { request } from 'node:http'

export interface Answer {
  readonly route: string
  /** 0 if the connection broke, or if the request hung. */
  readonly status: number
  readonly body: string
  readonly cookie: string
  readonly sentAt: number
  /** The time until the last byte. */
  readonly ms: number
}

const HANG_MS = 30_000

/**
 * Each request has a new connection, so the workers of one port take turns. @param route Such as
 * `GET /me`.
 */
export function send(port: number, route: string, cookie = '', form?: string): Promise<Answer> {
  const [method, path] = route.split(' ')
  const headers = { cookie, 'content-type': 'application/x-www-form-urlencoded' }
  const options = { host: '127.0.0.1', port, method, path, headers, agent: false, timeout: HANG_MS }
  const sentAt = performance.now()
  return new Promise((resolve) => {
    const end = (status: number, body: string, given = ''): void =>
      resolve({ route, status, body, cookie: given, sentAt, ms: performance.now() - sentAt })
    const sent = request(options, (response) => {
      let body = ''
      response.on('data', (chunk: Buffer) => (body += chunk.toString()))
      response.on('error', (error) => end(0, error.message))
      response.on('end', () =>
        end(response.statusCode ?? 0, body, response.headers['set-cookie']?.[0]?.split(';')[0]),
      )
    })
    sent.on('timeout', () => sent.destroy())
    sent.on('error', (error) => end(0, error.message)).end(form)
  })
}

let customers = 0

export class Customer {
  readonly name: string = `user-${(customers += 1)}`
  /** Empty until a login was acknowledged. */
  cookie = ''
  readonly #ports: readonly number[]
  readonly #answers: Answer[] | undefined
  readonly #ordered: string[] = []
  #requestCount = 0

  /**
   * @param ports The requests go to them in turn.
   * @param answers Gets every answer.
   */
  constructor(ports: readonly number[], answers?: Answer[]) {
    this.#ports = ports
    this.#answers = answers
  }

  async send(route: string, form?: string): Promise<Answer> {
    const port = this.#ports[this.#requestCount++ % this.#ports.length]!
    const answer = await send(port, route, this.cookie, form)
    this.#answers?.push(answer)
    return answer
  }

  async logIn(): Promise<this> {
    const { status, cookie } = await this.send('POST /login', `name=${this.name}`)
    if (status === 200) this.cookie = cookie
    return this
  }

  async order(product: string): Promise<Answer> {
    const answer = await this.send(`PUT /orders/${product}`)
    if (answer.status === 202) this.#ordered.push(product)
    return answer
  }

  /**
   * True if the login holds at that port, and if all acknowledged orders have arrived in their
   * order.
   */
  async isServed(port: number): Promise<boolean> {
    const { status, body } = await send(port, 'GET /orders', this.cookie)
    if (status !== 200) return false
    // An order that has failed may have arrived too.
    const arrived = (JSON.parse(body) as string[]).filter((each) => this.#ordered.includes(each))
    return arrived.join() === this.#ordered.join()
  }
}
