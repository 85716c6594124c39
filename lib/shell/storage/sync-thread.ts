/**
 * Syncs files in a thread of its own, which starts with the first call and ends when it is idle.
 * `fs.fsync` would wait in libuv's pool behind the application's hashes, lookups and file calls.
 * Deno cannot use that thread, and so uses `fs.fsync`.
 */
import { closeSync, fsync, fsyncSync } from 'node:fs'
import { promisify } from 'node:util'
import { Worker } from 'node:worker_threads'
import { ignore } from '../logging/ignored-errors.js'
import { clearTimeout, setTimeout } from '../time/real-time.js'
import type { Timer } from '../time/real-time.js'

const IDLE_MS = 60_000

/** An error loses its own properties in a message, so they are sent as an object. */
const PROGRAM = `// vivarium sync
const { fsyncSync } = require('node:fs')
const { parentPort } = require('node:worker_threads')
parentPort.on('message', (file) => {
  try {
    parentPort.postMessage(fsyncSync(file))
  } catch (error) {
    parentPort.postMessage({ ...error, message: error.message })
  }
})`

interface Failure {
  readonly message: string
}

class SyncThread {
  hasEnded = false
  readonly #worker: Worker
  /** The callbacks of the unanswered calls. They get `null` if the thread has ended first. */
  readonly #waiting: ((answer: Failure | undefined | null) => void)[] = []
  #timer: Timer | undefined

  constructor() {
    // As in `startWorker`: no flags of the application, and no `new Worker` for Turbopack to find.
    const options = { name: 'vivarium sync', eval: true, execArgv: [], env: {} }
    this.#worker = Reflect.construct(Worker, [PROGRAM, options])
    this.#worker.on('message', (failure: Failure | undefined) => this.#onAnswer(failure))
    this.#worker.on('error', () => this.#end()).on('exit', () => this.#end())
  }

  /** Resolves with false if the thread has ended before its answer. */
  sync(file: number): Promise<boolean> {
    clearTimeout(this.#timer)
    this.#worker.ref()
    this.#worker.postMessage(file, [])
    return new Promise((resolve, reject) => {
      this.#waiting.push((answer) => {
        if (answer) reject(Object.assign(new Error(answer.message), answer))
        else resolve(answer === undefined)
      })
    })
  }

  #onAnswer(failure: Failure | undefined): void {
    this.#waiting.shift()?.(failure)
    if (this.#waiting.length > 0) return
    this.#worker.unref()
    this.#timer = setTimeout(() => this.#end(), IDLE_MS).unref()
  }

  #end(): void {
    this.hasEnded = true
    void this.#worker.terminate()
    for (const done of this.#waiting.splice(0)) done(null)
  }
}

let thread: SyncThread | undefined
/** The descriptors with syncs in flight: their number, and whether the last one must close it. */
const inUse = new Map<number, { syncs: number; mustClose: boolean }>()

/**
 * Resolves when the file is on the disk. Blocks instead if no thread can be started, as at a limit
 * on the number of threads.
 */
export async function syncInBackground(file: number): Promise<void> {
  const use = inUse.get(file) ?? { syncs: 0, mustClose: false }
  inUse.set(file, use)
  use.syncs += 1
  try {
    await sync(file)
  } finally {
    use.syncs -= 1
    if (use.syncs === 0) inUse.delete(file)
    if (use.syncs === 0 && use.mustClose) closeSync(file)
  }
}

/**
 * Closes a descriptor once no sync in flight needs it. The thread may begin a sync late, and would
 * then fail, or sync another file that has got the same number.
 */
export function closeAfterSyncs(file: number): void {
  const use = inUse.get(file)
  if (use === undefined) closeSync(file)
  else use.mustClose = true
}

async function sync(file: number): Promise<void> {
  // In Deno, a file descriptor is valid only in the thread that has opened it.
  if (process.versions['deno'] !== undefined) return promisify(fsync)(file)
  if (thread?.hasEnded !== false) thread = tryToStart()
  if ((await thread?.sync(file)) !== true) fsyncSync(file)
}

function tryToStart(): SyncThread | undefined {
  try {
    return new SyncThread()
  } catch (error) {
    ignore(error, 'start a thread for fsync', 'ERR_WORKER_INIT_FAILED', 'ERR_ACCESS_DENIED')
    return undefined
  }
}
