/**
 * Loads the shop of `examples/shop/` while its workers are killed, and checks logins, limits and
 * the chat as its clients see them.
 */
import cluster from 'node:cluster'
import { Agent, request } from 'node:http'
import { io } from 'socket.io-client'
import type { Socket } from 'socket.io-client'
import { startWorkers } from 'vivarium/cluster'
import { eventually, freePorts, pause, rootPath } from '../../support.js'

export interface Plan {
  readonly dir: string
  readonly kills: number
  /** The time before each kill, and after the last one. */
  readonly pauseMs: number
  /** Callers that log in and use up their limit, again and again. */
  readonly shoppers: number
  readonly chatters: number
  /** Gets a line for each kill. */
  readonly log?: (line: string) => void
}

export interface Outcome {
  readonly counts: Readonly<Record<Count, number>>
  /** Empty if all guarantees held. */
  readonly faults: readonly string[]
}

type Count =
  | 'requests'
  | 'broken requests'
  | 'logins'
  | 'refusals'
  | 'cache hits'
  | 'messages'
  | 'deliveries'
  | 'chat connections'
  | 'killed leaders'

interface Answer {
  readonly status: number
  readonly cookie: string
  readonly body: string
}

/** One connection to the chat. */
interface Chatter {
  readonly socket: Socket
  /** The number of the first message that was sent after this one had connected. */
  readonly from: number
  readonly heard: number[]
}

const LIMIT = 20
const WINDOW_MS = 60_000
const TRIES = 30
const ADAPTER_TIMEOUT_MS = 10_000
const SAY_EVERY_MS = 50
/** node:cluster can lose a connection that it hands to a dying worker. */
const REQUEST_TIMEOUT_MS = 15_000

class Load {
  readonly counts: Record<Count, number> = {
    requests: 0,
    'broken requests': 0,
    logins: 0,
    refusals: 0,
    'cache hits': 0,
    messages: 0,
    deliveries: 0,
    'chat connections': 0,
    'killed leaders': 0,
  }
  readonly faults: string[] = []
  isOver = false
  readonly #port: number
  readonly #agent = new Agent({ keepAlive: true })
  readonly #logins: (readonly [name: string, cookie: string])[] = []
  readonly #chatters: Chatter[] = []
  /** The sender of each message, by its number. */
  readonly #senders: Chatter[] = []
  #names = 0

  constructor(port: number) {
    this.#port = port
  }

  async shop(): Promise<void> {
    while (!this.isOver) {
      const login = await this.#logIn()
      await this.#checkLogin(...login)
      await this.#checkLimit(...login)
      await this.#checkLogin(...this.#logins[(this.#names * 7919) % this.#logins.length]!)
    }
  }

  /** Talks, and connects again when its worker has died. */
  async chat(): Promise<void> {
    const [, cookie] = await this.#logIn()
    while (!this.isOver) {
      const chatter = await this.#connect(cookie)
      while (chatter?.socket.connected === true && !this.isOver) {
        chatter.socket.emit('say', this.#senders.push(chatter) - 1)
        await pause(SAY_EVERY_MS)
      }
    }
  }

  async checkAtEnd(): Promise<void> {
    const logins = [...this.#logins]
    while (logins.length > 0)
      await Promise.all(logins.splice(0, 50).map((login) => this.#checkLogin(...login)))
    await eventually('the chat is whole', () => this.#chatFaults().length === 0, 20_000).catch(
      () => {
        this.faults.push(...this.#chatFaults())
      },
    )
    this.counts.messages = this.#senders.length
  }

  close(): void {
    this.isOver = true
    this.#agent.destroy()
    for (const { socket } of this.#chatters) socket.close()
  }

  /**
   * A message counts if any client has heard it, or if its sender is still connected. A client that
   * is still connected must have heard all that count since it connected, each once and in its
   * sender's order. Any other client may lack only the last ones. A killed worker's own clients may
   * have heard its last messages before their commit. So those are due only if a survivor has heard
   * them.
   */
  #chatFaults(): string[] {
    const heard = new Set(this.#chatters.flatMap((chatter) => chatter.heard))
    const survived = new Set(
      this.#chatters.flatMap((each) => (each.socket.connected ? each.heard : [])),
    )
    const counting = this.#senders.flatMap(({ socket }, number) => {
      return heard.has(number) || socket.connected ? [number] : []
    })
    const bySender = (numbers: readonly number[], from: number): Map<Chatter, number[]> => {
      const lists = new Map(this.#chatters.map((chatter) => [chatter, [] as number[]]))
      for (const number of numbers)
        if (number >= from) lists.get(this.#senders[number]!)?.push(number)
      return lists
    }
    return this.#chatters.flatMap(({ socket, from, heard: own }, index) => {
      const found = bySender(own, from)
      return [...bySender(counting, from)].flatMap(([sender, all]) => {
        const got = found.get(sender) ?? []
        const committed =
          all.findLastIndex((number) => sender.socket.connected || survived.has(number)) + 1
        const due = all.slice(0, Math.max(got.length, socket.connected ? committed : 0))
        if (got.join() === due.join()) return []
        const at = due.findIndex((number, place) => got[place] !== number)
        return `connection ${index} expected message ${due[at]} of a sender, and got ${got.at(at)}`
      })
    })
  }

  #connect(cookie: string): Promise<Chatter | undefined> {
    const socket = io(`http://127.0.0.1:${this.#port}`, {
      transports: ['websocket'],
      extraHeaders: { cookie },
      reconnection: false,
      forceNew: true,
      timeout: REQUEST_TIMEOUT_MS,
    })
    return new Promise((resolve) => {
      // If the worker dies during the handshake, only `disconnect` fires.
      for (const event of ['connect_error', 'disconnect'])
        socket.once(event, () => void pause(100).then(() => resolve(undefined)))
      socket.once('connect', () => {
        const chatter: Chatter = { socket, from: this.#senders.length, heard: [] }
        socket.on('said', (_, number: number) => {
          chatter.heard.push(number)
          this.counts.deliveries += 1
        })
        socket.once('disconnect', (reason) => {
          if (reason === 'io server disconnect') this.faults.push('the chat has refused a login')
        })
        this.counts['chat connections'] = this.#chatters.push(chatter)
        resolve(chatter)
      })
    })
  }

  async #logIn(): Promise<readonly [string, string]> {
    const name = `user-${(this.#names += 1)}`
    const { status, cookie } = await this.#insist('/login', '', `name=${name}`)
    if (status !== 200) this.faults.push(`the login of ${name} got ${status}`)
    this.counts.logins = this.#logins.push([name, cookie])
    return [name, cookie]
  }

  async #checkLogin(name: string, cookie: string): Promise<void> {
    const { status, body } = await this.#insist('/me', cookie)
    if (!body.includes(`"${name}"`)) this.faults.push(`the login of ${name} is lost: ${status}`)
  }

  /** A broken request may have been counted. So fewer may pass, but no more. */
  async #checkLimit(name: string, cookie: string): Promise<void> {
    const startMs = performance.now()
    const answers = await Promise.all(
      Array.from({ length: TRIES }, (_, index) => this.#send(`/prices/product-${index}`, cookie)),
    )
    const countOf = (status?: number): number => answers.filter((a) => a?.status === status).length
    // On an overloaded machine, an election can outlast the timeout of the adapters.
    const timedOut = performance.now() - startMs >= ADAPTER_TIMEOUT_MS ? countOf(500) : 0
    const [passed, refused, broken] = [countOf(200), countOf(429), countOf(undefined) + timedOut]
    this.counts.refusals += refused
    this.counts['cache hits'] += answers.filter((a) => a?.body.includes('"isCached":true')).length
    const most = LIMIT * Math.ceil((performance.now() - startMs) / WINDOW_MS)
    if (passed > most || passed + broken < LIMIT || passed + refused + broken < TRIES)
      this.faults.push(`${name}: ${passed} passed, ${refused} were refused, ${broken} broke`)
  }

  async #insist(path: string, cookie: string, form?: string): Promise<Answer> {
    for (let attempt = 0; attempt < 1000; attempt += 1) {
      const answer = await this.#send(path, cookie, form)
      if (answer !== undefined) return answer
      await pause(20)
    }
    throw new Error(`no worker answers ${path}`)
  }

  /** Resolves with `undefined` if the connection breaks. */
  async #send(path: string, cookie: string, form?: string): Promise<Answer | undefined> {
    const answer = await new Promise<Answer | undefined>((resolve) => {
      const options = {
        host: '127.0.0.1',
        port: this.#port,
        path,
        agent: this.#agent,
        method: form === undefined ? 'GET' : 'POST',
        headers: { cookie, 'content-type': 'application/x-www-form-urlencoded' },
        timeout: REQUEST_TIMEOUT_MS,
      }
      const sent = request(options, (response) => {
        const [given = ''] = response.headers['set-cookie']?.[0]?.split(';') ?? []
        let body = ''
        response.on('data', (chunk: Buffer) => (body += chunk.toString()))
        response.on('end', () => resolve({ status: response.statusCode ?? 0, cookie: given, body }))
        response.on('error', () => resolve(undefined))
      })
      sent.on('timeout', () => sent.destroy())
      sent.on('error', () => resolve(undefined)).end(form)
    })
    this.counts.requests += 1
    if (answer === undefined) this.counts['broken requests'] += 1
    return answer
  }
}

export async function loadShop({
  dir,
  kills,
  pauseMs,
  shoppers,
  chatters,
  log,
}: Plan): Promise<Outcome> {
  const port = await freePorts(1)
  const env = { PORT: String(port), COOKIE_SECRET: 'a secret for tests' }
  const exec = rootPath('dist/examples/shop/service.js')
  let listening = 0
  const onListening = (): void => void (listening += 1)
  cluster.on('listening', onListening)
  const workers = await startWorkers({ workers: 4, dir, exec, env })
  const load = new Load(port)
  const killAll = async (): Promise<void> => {
    for (let kill = 0; kill < kills; kill += 1) {
      await pause(pauseMs)
      const ready = (): ReturnType<typeof workers.status> =>
        workers.status().filter(({ state }) => state === 'ready')
      await eventually('three workers are ready', () => ready().length >= 3, 120_000)
      // Every other victim is the leader.
      const all = ready()
      const victim = all.find(({ leads }) => leads && kill % 2 === 0) ?? all[kill % all.length]!
      if (victim.leads) load.counts['killed leaders'] += 1
      if (victim.pid !== undefined) process.kill(victim.pid, 'SIGKILL')
      log?.(
        `killed ${victim.leads ? 'the leader' : 'a follower'} after ${load.counts.requests} requests`,
      )
    }
    await pause(pauseMs)
    load.isOver = true
  }
  try {
    // Otherwise the first worker would get all clients.
    await eventually('four workers listen', () => listening >= 4, 120_000)
    await Promise.all([
      killAll(),
      ...Array.from({ length: shoppers }, () => load.shop()),
      ...Array.from({ length: chatters }, () => load.chat()),
    ])
    await load.checkAtEnd()
    return { counts: load.counts, faults: load.faults }
  } finally {
    cluster.off('listening', onListening)
    load.close()
    await workers.close()
  }
}
