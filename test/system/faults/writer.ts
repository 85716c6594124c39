/**
 * A program that joins, writes without pause and notes each resolved write in a file, until
 * something ends it. `node writer.js <notes> <join options as JSON>`, driven over the channel of
 * `fork`.
 *
 * With `VIVARIUM_IN_THREAD` all of it runs in a worker thread of the program, which can then be
 * terminated, or run out of memory, while its process lives.
 */
import { openSync, writeSync } from 'node:fs'
import { Worker, isMainThread, parentPort } from 'node:worker_threads'
import { join } from 'vivarium'
import type { JoinOptions } from '../../../lib/app/join/join-options.js'
import type { Session } from '../../../lib/app/session/session.js'

/** A command to the program. */
export type Order =
  | 'dump'
  /** Closes the session and ends. */
  | 'close'
  | 'exit'
  /** Terminates the program's thread. The process ends a moment later. */
  | 'terminate'
  /** Fills the heap of the program's thread. */
  | 'heap'

/** A message from the program. */
export type Said =
  | { readonly kind: 'joined'; readonly id: number }
  | { readonly kind: 'refused'; readonly reason: string }
  | { readonly kind: 'dumped'; readonly names: readonly string[] }

const IN_FLIGHT_MAX = 8
const PAUSE_MS = 15
const HEAP_MB = 48

const [notesPath = '', optionsText = '{}'] = process.argv.slice(2)

function say(said: Said): void {
  if (parentPort === null) process.send?.(said)
  else parentPort.postMessage(said)
}

function isCode(error: unknown, code: string): boolean {
  return error instanceof Error && 'code' in error && error.code === code
}

async function write(zk: Session): Promise<void> {
  const notes = openSync(notesPath, 'a')
  // Applied twice, a write would leave two znodes that differ in their sequence number alone.
  const own = `${process.pid}-${Date.now().toString(36)}`
  await zk.create('/log').catch((error: unknown) => {
    if (!isCode(error, 'NODE_EXISTS')) throw error
  })
  let inFlight = 0
  for (let number = 1; zk.state !== 'closed'; number += 1) {
    inFlight += 1
    zk.create(`/log/${own}-${number}-`, 'x'.repeat(number % 700), { sequential: true }).then(
      (path) => {
        inFlight -= 1
        writeSync(notes, `${path.slice('/log/'.length)}\n`)
      },
      // Its outcome is unknown: the replica failed, or the session ended.
      () => (inFlight -= 1),
    )
    do await new Promise((resolve) => setTimeout(resolve, PAUSE_MS))
    while (inFlight >= IN_FLIGHT_MAX)
  }
}

function fillHeap(): never {
  const held: unknown[] = []
  for (;;) held.push(Array.from({ length: 1000 }, () => ({})))
}

async function obey(zk: Session, order: Order): Promise<void> {
  if (order === 'dump') {
    await zk.sync()
    say({ kind: 'dumped', names: zk.getChildrenSync('/log').children })
  } else if (order === 'heap') {
    fillHeap()
  } else if (order === 'close') {
    await zk.close()
    process.exit()
  }
}

async function run(): Promise<void> {
  try {
    const zk = await join(JSON.parse(optionsText) as JoinOptions)
    const onOrder = (order: Order): void => {
      // A dump is not repeated if the end of the session prevents it.
      obey(zk, order).catch((error: unknown) => say({ kind: 'refused', reason: String(error) }))
    }
    if (parentPort === null) process.on('message', onOrder)
    else parentPort.on('message', onOrder)
    // The program exits, as the manual advises, and a supervisor starts it again.
    zk.on('state', (state) => {
      if (state === 'failed' || state === 'expired') process.exit(3)
    })
    say({ kind: 'joined', id: zk.replica.status().id })
    await write(zk)
  } catch (error) {
    say({ kind: 'refused', reason: String(error) })
    parentPort?.close()
    process.disconnect?.()
  }
}

/** The main thread, when the program runs in a worker thread. */
function host(): void {
  const worker = new Worker(new URL(import.meta.url), {
    argv: process.argv.slice(2),
    resourceLimits: { maxOldGenerationSizeMb: HEAP_MB },
  })
  worker.on('message', (said: Said) => say(said))
  // Out of memory.
  worker.on('error', () => undefined)
  worker.on('exit', () => setTimeout(() => process.exit(), 50))
  process.on('message', (order: Order) => {
    if (order === 'terminate') void worker.terminate()
    else worker.postMessage(order)
  })
}

if (isMainThread) process.on('message', (order: Order) => order === 'exit' && process.exit())
if (isMainThread && process.env['VIVARIUM_IN_THREAD'] !== undefined) host()
else void run()
