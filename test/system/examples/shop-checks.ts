// Checks that the shop works in a deployment, and that no request hangs while the majority is lost.
// The bounds suit a busy machine. test/parts/open/timeouts.slow.test.ts has the exact ones.
import type { ExecutionContext } from 'ava'
import { io } from 'socket.io-client'
import { eventually, pause, withoutSlowWarnings } from '../../support.js'
import { IS_THOROUGH } from '../../thorough.js'
import { Customer } from './shop-customer.js'
import type { Answer } from './shop-customer.js'
import { inDirectory, INDEXES, untilListening } from './shop-deployments.js'
import type { Shop } from './shop-deployments.js'

const TIMEOUT_MS = 5000
/** Two timeouts in a row after the loss exceed it. */
const LONGEST_MS = 1.9 * TIMEOUT_MS
const AT_ONCE_MS = TIMEOUT_MS / 5
/**
 * A request that waits for the ensemble takes the whole timeout. A busy machine alone makes none
 * this slow.
 */
const WAITED_MS = 0.8 * TIMEOUT_MS
const RECOVERY_MS = 100_000
export const TEST_MS = 400_000
const CALLERS = IS_THOROUGH ? 36 : 12
const LIMIT = 20

/** Callers on all routes. One more asks at a fixed rate, also while all others wait. */
class Load {
  readonly answers: Answer[] = []
  readonly #customers: Customer[] = []
  readonly #ports: readonly number[]
  readonly #running: Promise<unknown>[]
  #isOver = false

  constructor(t: ExecutionContext, ports: readonly number[]) {
    this.#ports = ports
    this.#running = [this.#poll(), ...Array.from({ length: CALLERS }, (_, at) => this.#call(at))]
    t.teardown(() => void (this.#isOver = true))
  }

  /** Waits until a request that was sent after this call is answered in that way. */
  until(what: string, matches: (answer: Answer) => boolean): Promise<void> {
    const now = performance.now()
    const isSeen = (): boolean => this.answers.some((each) => each.sentAt > now && matches(each))
    return eventually(what, isSeen, RECOVERY_MS)
  }

  untilOrdering(): Promise<void> {
    return this.until('an order is taken', ({ status }) => status === 202)
  }

  /** Ends the load, and checks at those ports that no acknowledged login or order is lost. */
  async end(ports: readonly number[]): Promise<void> {
    this.#isOver = true
    await Promise.all(this.#running)
    for (const [at, customer] of this.#customers.entries()) {
      const isServed = (): Promise<boolean> => customer.isServed(ports[at % ports.length]!)
      await eventually(`${customer.name} has the login and all orders`, isServed, RECOVERY_MS)
    }
  }

  async #call(at: number): Promise<void> {
    await pause(at * 50)
    let customer: Customer | undefined
    for (let step = 0; !this.#isOver; step += 1) {
      const phase = step % 8
      if (customer === undefined || phase === 0) customer = (await this.#logIn()) ?? customer
      else if (phase === 7) await customer.send('GET /orders')
      else if (phase % 2 === 0) await customer.order(`product-${step}`)
      else await customer.send(`GET /prices/product-${at}-${step % 5}`)
      await pause(200)
    }
  }

  async #poll(): Promise<void> {
    let customer: Customer | undefined
    while (customer === undefined && !this.#isOver) customer = await this.#logIn()
    const requests = []
    for (; !this.#isOver; await pause(100)) requests.push(customer!.send('GET /me'))
    await Promise.all(requests)
  }

  async #logIn(): Promise<Customer | undefined> {
    const customer = await new Customer(this.#ports, this.answers).logIn()
    if (customer.cookie === '') return undefined
    this.#customers.push(customer)
    return customer
  }
}

const seconds = (ms: number): string => `${(ms / 1000).toFixed(2)} s`
const failsAtOnce = ({ status, ms }: Answer): boolean => status === 503 && ms < AT_ONCE_MS

/** Waits until all processes answer. They must all know one login. */
async function workersOf({ ports, size }: Shop): Promise<number[]> {
  const customer = new Customer(ports)
  await eventually('a login', async () => (await customer.logIn()).cookie !== '', RECOVERY_MS)
  const pids = new Set<number>()
  const haveAnswered = async (): Promise<boolean> => {
    const { status, body } = await customer.send('GET /me')
    if (status === 401) throw new Error('a process does not know the login')
    if (status === 200) pids.add((JSON.parse(body) as { worker: number }).worker)
    return pids.size >= size
  }
  await eventually('all processes answer', haveAnswered, RECOVERY_MS)
  return [...pids]
}

async function checkFeatures(t: ExecutionContext, shop: Shop): Promise<void> {
  const { ports, size } = shop
  await workersOf(shop)
  t.is((await new Customer(ports).send('GET /me')).status, 401)

  const reader = await new Customer(ports).logIn()
  const route = `GET /prices/for-${reader.name}`
  t.regex((await reader.send(route)).body, /"isCached":false/)
  const prices = await Promise.all(Array.from({ length: LIMIT + 9 }, () => reader.send(route)))
  t.is(prices.filter(({ body }) => body.includes('"isCached":true')).length, LIMIT - 1)
  t.is(prices.filter(({ status }) => status === 429).length, 10)

  const buyer = await new Customer(ports).logIn()
  for (const product of 'jihgfedcba') t.is((await buyer.order(product)).body, '{"isNew":true}')
  for (const port of ports) await eventually('the orders arrive', () => buyer.isServed(port))

  // The first order may be done before the second comes. Then both are new.
  await eventually('a repeated order is swallowed', async () => {
    const clicker = await new Customer(ports).logIn()
    const answers = await Promise.all([clicker.order('tea'), clicker.order('tea')])
    const bodies = answers.map(({ body }) => body)
    t.true(bodies.includes('{"isNew":true}'), bodies.join())
    return bodies.includes('{"isNew":false}')
  })

  const sockets = Array.from({ length: size }, (_, at) =>
    io(`http://127.0.0.1:${ports[at % ports.length]}`, {
      transports: ['websocket'],
      extraHeaders: { cookie: buyer.cookie },
      forceNew: true,
    }),
  )
  try {
    const heard = sockets.map((socket) => {
      const lines: string[] = []
      socket.on('said', (name: string, text: number) => lines.push(`${name} ${text}`))
      return lines
    })
    await eventually('the chat connects', () => sockets.every(({ connected }) => connected))
    for (const [at, socket] of sockets.entries()) socket.emit('say', at)
    await eventually('all hear all', () => heard.every(({ length }) => length >= size))
    const said = sockets.map((_, at) => `${buyer.name} ${at}`)
    for (const lines of heard) t.deepEqual(lines.toSorted(), said)
  } finally {
    for (const socket of sockets) socket.close()
  }
}

/** `adopted`: they are killed, and the survivor takes over their votes. */
type Loss = 'killed' | 'adopted' | 'silent'

/** Two of the three voters fail under load, and return. */
async function lose(t: ExecutionContext, shop: Shop, loss: Loss, survivor: number): Promise<void> {
  const { voters, ports, primary } = shop
  const victims = INDEXES.filter((index) => index !== survivor)
  const before = await workersOf(shop)
  const load = new Load(t, primary === undefined ? [ports[survivor]!] : ports)
  await pause(3000)
  await load.untilOrdering()

  const lostAt = performance.now()
  if (loss === 'silent') for (const index of victims) voters.signal(index, 'SIGSTOP')
  else await Promise.all(victims.map((index) => voters.kill(index)))
  if (loss === 'adopted') await load.untilOrdering()
  else {
    await load.until('requests fail at once', failsAtOnce)
    // The requests that wait now must end without the majority.
    await pause(LONGEST_MS + WAITED_MS)
  }
  const backAt = performance.now()
  for (const index of victims) {
    if (loss === 'silent') voters.signal(index, 'SIGCONT')
    else voters.start(index)
  }
  await load.untilOrdering()
  const recoveryMs = performance.now() - backAt
  await untilListening(ports)
  await load.end(ports)

  const { answers } = load
  // A request that was under way has spent some of its time before the loss.
  const waitOf = ({ sentAt, ms }: Answer): number => ms - Math.max(lostAt - sentAt, 0)
  const longest = answers.reduce((one, other) => (waitOf(other) > waitOf(one) ? other : one))
  const during = answers.filter(({ sentAt }) => sentAt > lostAt && sentAt < backAt - AT_ONCE_MS)
  const lastWait = during.filter(({ ms }) => ms >= WAITED_MS).map(({ sentAt }) => sentAt - lostAt)
  const waitsEndMs = Math.max(0, ...lastWait)
  const failed = answers.filter(({ status }) => status === 503).length
  const waitMs = waitOf(longest)
  t.log(
    `${loss}: ${failed} of ${answers.length} requests failed. The longest took ${seconds(longest.ms)} (${longest.route}, sent at ${seconds(longest.sentAt - lostAt)}).`,
    `Without the time before the loss, it took ${seconds(waitMs)}.`,
    `None waited from ${seconds(waitsEndMs)} after the loss on. Orders were taken ${seconds(recoveryMs)} after the return.`,
  )
  t.true(waitMs < LONGEST_MS, `${loss}: ${longest.route} waited for ${seconds(waitMs)}`)
  const odd = answers.filter(({ status }) => ![200, 202, 429, 503].includes(status))
  t.deepEqual(odd.slice(0, 3), [])
  if (loss !== 'adopted') t.true(waitsEndMs < LONGEST_MS, `${loss}: requests went on waiting`)

  const kept = (await workersOf(shop)).filter((pid) => before.includes(pid))
  t.is(kept.length, primary === undefined && loss !== 'silent' ? 1 : shop.size)
  await checkFeatures(t, shop)
}

/** SIGHUP replaces all workers under load, and SIGTERM ends them. */
export async function restartAndEnd(t: ExecutionContext, shop: Shop): Promise<void> {
  const primary = shop.primary!
  const before = await workersOf(shop)
  const load = new Load(t, shop.ports)
  await load.untilOrdering()
  primary.process.kill('SIGHUP')
  const renewed = new Set<string>()
  await load.until('four new workers answer', ({ body }) => {
    const [, pid] = /"worker":(\d+)/.exec(body) ?? []
    if (pid !== undefined && !before.includes(Number(pid))) renewed.add(pid)
    return renewed.size === shop.size
  })
  await primary.said('deployed', RECOVERY_MS)
  await load.end(shop.ports)
  const failed = load.answers.filter(({ status }) => status !== 200 && status !== 202)
  t.deepEqual(failed.slice(0, 3), [])
  await checkFeatures(t, shop)
  primary.process.kill('SIGTERM')
  const { code, stderr } = await primary.end()
  t.deepEqual([code, withoutSlowWarnings(stderr)], [0, ''])
}

export const WITHOUT_MAJORITY = 'the shop answers in time without a majority, and loses nothing'

export async function loseMajority(
  t: ExecutionContext,
  start: (t: ExecutionContext) => Promise<Shop>,
): Promise<void> {
  t.timeout(TEST_MS)
  const shop = await start(t)
  await checkFeatures(t, shop)
  await lose(t, shop, 'silent', shop.unpaused ?? 0)
  await lose(t, shop, start === inDirectory ? 'adopted' : 'killed', 1)
}
