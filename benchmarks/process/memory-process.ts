/**
 * A process that joins with the library of a checkout, writes when it is told to, and reports its
 * resident memory.
 */
import { fork } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath, pathToFileURL } from 'node:url'
import type * as Library from '../../lib/index.js'

export const WRITES = 200_000
export const ZNODES = 100_000
export const JOBS = 50_000
/** Each busy process puts this many jobs in a round, and this many results are kept. */
const ROUND_JOBS = 1000
const ROUND_CALLERS = 100
const KEYS = 100
const OUTSTANDING = 1000

type Load = 'write' | 'fill' | 'put' | 'putWithKeys' | 'putRound' | 'drain'
type Task = Load | 'sync' | 'resident' | 'most'
type Message = Task | { readonly checkout: string; readonly dir: string }

/** Each answer is a number of bytes above those of the process before it has loaded the library. */
export class MeasuredProcess {
  readonly #child: ChildProcess = fork(fileURLToPath(import.meta.url))
  readonly #exited = once(this.#child, 'exit')

  join(checkout: string, dir: string): Promise<number> {
    return this.ask({ checkout, dir })
  }

  async ask(message: Message): Promise<number> {
    this.#child.send(message)
    const [bytes] = await Promise.race([once(this.#child, 'message'), this.#exited])
    if (this.#child.connected) return Number(bytes)
    throw new Error('a measured process has ended')
  }

  async end(): Promise<void> {
    this.#child.kill('SIGKILL')
    await this.#exited
  }
}

async function repeat(
  count: number,
  write: (number: number) => Promise<unknown>,
  callers = OUTSTANDING,
): Promise<void> {
  let next = 0
  const writeOn = async (): Promise<void> => {
    while (next < count) await write(next++)
  }
  await Promise.all(Array.from({ length: callers }, writeOn))
}

function serve(): void {
  const bareBytes = process.memoryUsage.rss()
  let library: typeof Library
  let zk: Library.Session
  let shared: Library.Shared | undefined
  const openQueue = async (): Promise<Library.SharedQueue<string>> =>
    (shared ??= await library.open({ session: zk, timeout: Infinity })).queue('jobs')
  const run = async (message: Message): Promise<number> => {
    if (typeof message === 'object') {
      const entry = pathToFileURL(`${message.checkout}/dist/module/index.js`)
      library = await import(entry.href)
      zk = await library.join({ dir: message.dir, size: 1 })
    } else if (message === 'write') {
      const data = Buffer.alloc(1024, 'x')
      await repeat(KEYS, (key) => zk.create(`/${key}`))
      await repeat(WRITES, (number) => zk.setData(`/${number % KEYS}`, data))
    } else if (message === 'fill') {
      const data = Buffer.alloc(100, 'x')
      await zk.create('/many')
      await repeat(ZNODES, (number) => zk.create(`/many/${number}`, data))
    } else if (message === 'put' || message === 'putWithKeys') {
      const queue = await openQueue()
      await repeat(JOBS, () =>
        queue.put('x'.repeat(98), message === 'put' ? {} : { id: randomUUID(), key: randomUUID() }),
      )
    } else if (message === 'putRound') {
      const queue = await openQueue()
      await repeat(ROUND_JOBS, () => queue.put('x'.repeat(98), { id: randomUUID() }), ROUND_CALLERS)
    } else if (message === 'drain') {
      const queue = await openQueue()
      let hasWorked = true
      const job = (): void => void (hasWorked = true)
      const worker = queue.work(job, { concurrency: 10, keepCompleted: { count: ROUND_JOBS } })
      while (hasWorked || (await queue.counts()).waiting > 0) {
        hasWorked = false
        await delay(100)
      }
      await worker.stop()
    } else if (message === 'sync') await zk.sync()
    return message === 'most' ? process.resourceUsage().maxRSS * 1024 : process.memoryUsage.rss()
  }
  process.on('disconnect', () => process.exit())
  process.on('message', (message: Message) => {
    void run(message).then((bytes) => process.send?.(bytes - bareBytes))
  })
}

if (process.argv[1] === fileURLToPath(import.meta.url)) serve()
