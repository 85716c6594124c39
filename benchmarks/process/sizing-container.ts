/**
 * One measurement of the benchmark `sizing`, on the machine that this process sees. It fills a
 * store or queue of three workers, replaces one of them, and prints the figures as JSON.
 */
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { getHeapStatistics } from 'node:v8'
import type { Answer, Task } from './sizing-process.js'

export interface Figures extends Pick<Answer, 'count' | 'refusal' | 'cpuMs'> {
  readonly heapBytes: number
  readonly peakBytes: number
  readonly startMs: number
}

const PROGRAM = fileURLToPath(new URL('sizing-process.js', import.meta.url))
const SAMPLE_MS = 50

const words = process.argv.slice(2)
const [dir = ''] = words
const running = new Set<Worker>()

class Worker {
  readonly #child = fork(PROGRAM, words, { execArgv: ['--no-warnings'] })

  constructor() {
    running.add(this)
    this.#child.once('exit', (code, signal) => {
      if (running.has(this)) throw new Error(`a worker has ended with ${signal ?? code}`)
    })
  }

  async ask(task: Task): Promise<Answer> {
    this.#child.send(task)
    const [answer] = await once(this.#child, 'message')
    return answer
  }

  residentBytes(kind: 'Anon' | 'File'): number {
    const status = readFileSync(`/proc/${this.#child.pid}/status`, 'utf8')
    return 1024 * Number(new RegExp(`Rss${kind}:\\s+(\\d+)`).exec(status)?.[1] ?? 0)
  }

  async kill(): Promise<void> {
    running.delete(this)
    this.#child.kill('SIGKILL')
    await once(this.#child, 'exit')
  }
}

/** All workers map the same files, mostly the code of Node.js, so those count once. */
function totalBytes(): number {
  const fileBytes = Math.max(...[...running].map((each) => each.residentBytes('File')))
  return [...running].reduce((sum, each) => sum + each.residentBytes('Anon'), fileBytes)
}

// The first process leads, and its writes are the cheapest.
const writer = new Worker()
let peakBytes = 0
const sampler = setInterval(() => (peakBytes = Math.max(peakBytes, totalBytes())), SAMPLE_MS)
await writer.ask('open')
const [staying, replaced] = [new Worker(), new Worker()]
const [{ replica }] = await Promise.all([replaced.ask('open'), staying.ask('open')])
const { count, refusal } = await writer.ask('fill')
await Promise.all([...running].map((each) => each.ask('use')))

// Without a database, the new process must get the whole state from the leader.
await replaced.kill()
for (const suffix of ['.db', '.db-wal']) rmSync(join(dir, `${replica}${suffix}`))
const startedAt = performance.now()
const { cpuMs } = await new Worker().ask('use')
const startMs = performance.now() - startedAt

clearInterval(sampler)
await Promise.all([...running].map((each) => each.kill()))
const heapBytes = getHeapStatistics().heap_size_limit
console.log(
  JSON.stringify({ count, refusal, heapBytes, peakBytes, startMs, cpuMs } satisfies Figures),
)
