/**
 * One member of the rounds: a process with a replica that writes all the time, and executes
 * commands.
 */
import { ZooKeeperError, join } from 'vivarium'
import type { Session } from 'vivarium'
import type { Answer, Counter, MemberOptions, Order, Told } from './message.js'

const TICK_MS = 10
const TOLD_EVERY_MS = 50
const UNSETTLED_MAX = 2000
/** Exit code of a member that was removed. */
const REMOVED = 3

const options = JSON.parse(process.argv[2] ?? '') as MemberOptions
const { rate, membership } = options

function tell(told: Told): void {
  if (process.connected) process.send?.(told)
}

class Writer {
  readonly #zk: Session
  readonly #path: string
  #sent = 0
  #acked = 0
  #due = 0
  #dueAt = performance.now()
  #gapMs = 0
  #ackedAt = performance.now()
  #isResting = false

  constructor(zk: Session) {
    this.#zk = zk
    this.#path = `/w-${options.number}-${process.pid}-${Date.now()}`
  }

  async begin(): Promise<void> {
    // The znode is reported before it is created, so that the check cannot miss it.
    this.#tell()
    await this.#zk.create(this.#path, '0')
    this.#ackedAt = performance.now()
    setInterval(() => this.#write(), TICK_MS)
    setInterval(() => this.#tell(), TOLD_EVERY_MS)
  }

  go(): void {
    this.#isResting = false
    this.#ackedAt = performance.now()
  }

  async rest(): Promise<void> {
    this.#isResting = true
    await this.#zk.sync()
    this.#tell()
  }

  /** Paces writes by elapsed time, so it catches up after late timers and pauses. */
  #write(): void {
    const now = performance.now()
    const due = this.#due + (rate * (now - this.#dueAt)) / 1000
    this.#dueAt = now
    this.#due = this.#isResting ? 0 : Math.min(due, UNSETTLED_MAX)
    for (; this.#due >= 1 && this.#sent - this.#acked < UNSETTLED_MAX; this.#due -= 1) {
      this.#sent += 1
      const number = this.#sent
      this.#zk.setData(this.#path, String(number)).then(
        ({ version }) => {
          if (version !== number) throw new Error(`write ${number} has version ${version}`)
          const now = performance.now()
          this.#gapMs = Math.max(this.#gapMs, now - this.#ackedAt)
          this.#ackedAt = now
          this.#acked = number
        },
        () => undefined,
      )
    }
  }

  #tell(): void {
    const { voters, established } = this.#zk.replica.status()
    const [path, sent, acked, gapMs] = [this.#path, this.#sent, this.#acked, this.#gapMs]
    tell({ kind: 'progress', path, sent, acked, gapMs, voters, established })
    this.#gapMs = 0
  }
}

function counterAt(zk: Session, path: string): Counter | undefined {
  if (zk.existsSync(path) === null) return undefined
  const { data, stat } = zk.getDataSync(path, { encoding: 'utf8' })
  return { data: data ?? '', version: stat.version }
}

async function obey(zk: Session, writer: Writer, order: Order): Promise<Omit<Answer, 'kind'>> {
  const { number } = order
  try {
    if (order.kind === 'change') await zk.replica.reconfigure(order.change)
    if (order.kind === 'rest') await writer.rest()
    if (order.kind === 'go') writer.go()
    if (order.kind !== 'read') return { number }
    await zk.sync()
    return { number, counters: order.paths.map((path) => counterAt(zk, path)) }
  } catch (error) {
    return { number, error: String(error) }
  }
}

/** A member that was removed is started again, and observes. */
function end(error: unknown): never {
  const codes = [error, error instanceof Error ? error.cause : undefined].map((each) => {
    return each instanceof ZooKeeperError ? each.code : undefined
  })
  const isRemoved = codes.includes('MEMBER_REMOVED')
  if (!isRemoved) console.error(`member ${options.number}:`, error)
  process.exit(isRemoved ? REMOVED : 1)
}

process.once('disconnect', () => process.exit())
const zk = await join({ ...membership, sessionTimeout: 10_000 }).catch(end)
zk.on('state', (state, error) => {
  if (state === 'failed') end(error)
})
const writer = new Writer(zk)
process.on('message', (order: Order) => {
  void obey(zk, writer, order).then((answer) => tell({ kind: 'answer', ...answer }))
})
await writer.begin()
