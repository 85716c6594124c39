/**
 * One process of measure.ts. It is a replica, gets its tasks as messages, and reports the results.
 */
import { join } from 'vivarium'
import type { Session } from 'vivarium'
import { Lock } from 'vivarium/recipes'
import type { LockHandle } from 'vivarium/recipes'

/** The tasks. Each is answered by one message with the same `kind`. */
export type Task =
  /** Acquire the lock and keep it. */
  | { readonly kind: 'hold'; readonly path: string }
  /**
   * Let this many sessions wait for the lock. The answer comes when all are in the queue. A message
   * `won` follows for each that gets the lock.
   */
  | { readonly kind: 'wait'; readonly path: string; readonly sessions: number }
  /** Abort all waiting calls and release the lock. */
  | { readonly kind: 'stop' }
  /**
   * Acquire and release the lock this many times. A third of the calls are aborted while they wait.
   */
  | { readonly kind: 'cycle'; readonly path: string; readonly times: number }
  /** Block the thread for this time while it holds the lock. */
  | { readonly kind: 'block'; readonly path: string; readonly ms: number }

export interface Answer {
  readonly kind: string
  /** CLOCK_MONOTONIC in ns. It is the same for all processes of a machine. */
  readonly ns: string
  readonly [name: string]: unknown
}

const [, , dir = '', size = '3', timeout = '10000'] = process.argv
const zk = await join({ dir, size: Number(size), sessionTimeout: Number(timeout) })
const sessions: Session[] = []
let stopping = new AbortController()

function tell(kind: string, more: Record<string, unknown> = {}): void {
  const { role, watches } = zk.replica.status()
  process.send?.({ kind, ns: String(process.hrtime.bigint()), role, watches, ...more })
}

async function run(task: Task): Promise<void> {
  switch (task.kind) {
    case 'hold':
      await new Lock(zk, task.path).acquire()
      return tell('hold')
    case 'wait':
      return wait(task.path, task.sessions)
    case 'stop':
      stopping.abort()
      stopping = new AbortController()
      await Promise.all(sessions.map((session) => session.sync()))
      await Promise.all(sessions.map((session) => session.sync()))
      return tell('stop')
    case 'cycle':
      return cycle(task.path, task.times)
    case 'block':
      return block(task.path, task.ms)
  }
}

async function wait(path: string, count: number): Promise<void> {
  while (sessions.length < count) sessions.push(await zk.replica.openSession({ timeout: 10_000 }))
  const { signal } = stopping
  for (const session of sessions) {
    new Lock(session, path).acquire({ signal }).then(
      (handle) => {
        tell('won')
        signal.addEventListener('abort', () => void handle.release())
      },
      () => undefined,
    )
  }
  // The syncs come after every create.
  await Promise.all(sessions.map((session) => session.sync()))
  tell('wait')
}

async function cycle(path: string, times: number): Promise<void> {
  const before = zk.replica.status().watches
  const lock = new Lock(zk, path)
  let left = times
  let aborted = 0
  const lane = async (): Promise<void> => {
    while (left > 0) {
      left -= 1
      const abort = new AbortController()
      const acquiring = lock.acquire({ signal: abort.signal })
      if (left % 3 === 0) {
        if (left % 2 === 0) await zk.sync()
        abort.abort()
      }
      try {
        await (await acquiring).release()
      } catch {
        aborted += 1
      }
    }
  }
  await Promise.all(Array.from({ length: 32 }, lane))
  await zk.sync()
  await zk.sync()
  const { children } = zk.getChildrenSync(path)
  tell('cycle', { before, after: zk.replica.status().watches, aborted, children: children.length })
}

/** Reads `held` at the first instruction after the block, before any callback has run. */
async function block(path: string, ms: number): Promise<void> {
  const handle: LockHandle = await new Lock(zk, path).acquire()
  let told = 0
  handle.lost.addEventListener('abort', () => (told += 1))
  zk.on('lapse', () => (told += 1))
  zk.on('state', () => (told += 1))
  const heldBefore = handle.held
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms)
  const toldBefore = told
  const { held } = handle
  tell('block', { heldBefore, held, toldBefore, aborted: handle.lost.aborted })
}

process.on('message', (task: Task) => void run(task))
process.on('disconnect', () => process.exit())
tell('joined')
