/**
 * A process with one replica that a test controls over the channel of `fork`. An unhandled
 * rejection ends it with the code 99, so that none is missed.
 */
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import { join } from 'vivarium'
import type { Session } from 'vivarium'
import type { JoinInternals } from '../../lib/app/join/join.js'
import type { JoinOptions } from '../../lib/app/join/join-options.js'
import type { Actions, BlockReport, Call, Reply, SessionNumber, StateSeen } from './actions.js'

const sessions: Session[] = []
const states: StateSeen[] = []
const issued = { resolved: 0, rejected: 0 }
const writer = { isRunning: false, writes: 0, longestGapMs: 0, ended: Promise.resolve() }

process.on('unhandledRejection', (reason) => {
  console.error('unhandled rejection', reason)
  process.exit(99)
})

function sessionOf(number: SessionNumber = 0): Session {
  const session = sessions[number]
  if (session === undefined) throw new Error(`no session ${number}`)
  return session
}

async function joinInside(options: JoinOptions, internals: JoinInternals): Promise<Session> {
  const { joinWith } = await import('./published-join.js')
  return joinWith(options, internals)
}

function adopt(session: Session): SessionNumber {
  const number = sessions.push(session) - 1
  const see = (error?: Error): void => {
    const code = error !== undefined && 'code' in error ? String(error.code) : undefined
    states.push({ session: number, state: session.state, code, at: Date.now() })
  }
  see()
  session.on('state', (_, error) => see(error))
  return number
}

/** Writes sequentially, and records the longest gap between two writes. */
async function write(path: string, pauseMs: number): Promise<void> {
  let last = performance.now()
  while (writer.isRunning) {
    await sessionOf().setData(path, String(writer.writes))
    const now = performance.now()
    writer.longestGapMs = Math.max(writer.longestGapMs, now - last)
    writer.writes += 1
    last = now
    if (pauseMs > 0) await delay(pauseMs)
  }
}

/** Calls `run`, and reports whether the session was alive right before and right after. */
function blocked(run: () => void): BlockReport {
  const session = sessionOf()
  const aliveBefore = session.alive
  run()
  const aliveAfter = session.alive
  return { aliveBefore, aliveAfter, stateAfter: session.state }
}

/** Blocks this thread without using the CPU. */
function standStill(ms: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms)
}

type Handlers = {
  readonly [Name in keyof Actions]: (
    ...args: Parameters<Actions[Name]>
  ) => ReturnType<Actions[Name]> | Promise<ReturnType<Actions[Name]>>
}

const handlers: Handlers = {
  join: async (options, internals) => {
    const session = await (internals === undefined ? join(options) : joinInside(options, internals))
    adopt(session)
    return { id: session.replica.status().id, session: session.id, timeout: session.timeout }
  },
  openSession: async (timeout) => {
    const session = await sessionOf().replica.openSession({ timeout })
    const number = adopt(session)
    return {
      id: session.replica.status().id,
      session: session.id,
      timeout: session.timeout,
      number,
    }
  },
  create: (path, data, options, number) => {
    return sessionOf(number).create(path, data, { ...options, stat: false })
  },
  createMany: async (parent, first, count, bytes) => {
    const data = 'x'.repeat(bytes)
    const created: Promise<string>[] = []
    for (let index = first; index < first + count; index += 1) {
      created.push(sessionOf().create(`${parent}/${index}`, data))
    }
    await Promise.all(created)
  },
  setMany: async (path, count, bytes) => {
    const sets = Array.from({ length: count }, (_, index) => {
      return sessionOf().setData(path, String(index).padEnd(bytes, 'x'))
    })
    const stats = await Promise.all(sets)
    return stats.at(-1)!
  },
  issue: (parent, first, count) => {
    for (let index = first; index < first + count; index += 1) {
      void sessionOf()
        .create(`${parent}/${index}`, 'issued')
        .then(
          () => (issued.resolved += 1),
          () => (issued.rejected += 1),
        )
    }
  },
  settled: () => issued,
  setData: (path, data, version = -1) => sessionOf().setData(path, data, version),
  delete: (path) => sessionOf().delete(path),
  exists: (path) => sessionOf().existsSync(path) !== null,
  children: (path) => sessionOf().getChildrenSync(path).children,
  data: (path) => sessionOf().getDataSync(path, { encoding: 'utf8' }).data,
  sync: () => sessionOf().sync(),
  status: () => sessionOf().replica.status(),
  reconfigure: (change) => sessionOf().replica.reconfigure(change),
  metrics: () => sessionOf().replica.metrics(),
  states: () => states,
  state: (number) => ({ state: sessionOf(number).state, alive: sessionOf(number).alive }),
  block: (ms) => blocked(() => standStill(ms)),
  blockUntil: (path) => {
    return blocked(() => {
      writeFileSync(`${path}.begun`, '')
      while (!existsSync(path)) standStill(20)
    })
  },
  startWriter: (path, pauseMs = 0) => {
    Object.assign(writer, { isRunning: true, writes: 0, longestGapMs: 0 })
    writer.ended = write(path, pauseMs)
  },
  stopWriter: async () => {
    writer.isRunning = false
    await writer.ended
    return { writes: writer.writes, longestGapMs: writer.longestGapMs }
  },
  readFile: (path) => readFileSync(path).length,
  closeSession: (number) => sessionOf(number).close(),
  close: async (timeout) => {
    const before = performance.now()
    await sessionOf().close({ timeout })
    return { ms: performance.now() - before }
  },
  drain: () => sessionOf().drain(),
  exit: () => void setImmediate(() => process.exit()),
  memory: () => {
    const collect: unknown = Reflect.get(globalThis, 'gc')
    if (typeof collect === 'function') collect()
    const { heapUsed, rss, external, arrayBuffers } = process.memoryUsage()
    return { heapUsed: heapUsed + external + arrayBuffers, rss }
  },
}

async function answer({ number, action, args }: Call): Promise<Reply> {
  try {
    const handler: unknown = handlers[action]
    if (typeof handler !== 'function') throw new Error(`no action ${action}`)
    return { number, value: await Reflect.apply(handler, undefined, args) }
  } catch (error) {
    const code = error instanceof Error && 'code' in error ? String(error.code) : 'NO_CODE'
    return { number, error: { code, message: String(error) } }
  }
}

process.on('message', (call: Call) => {
  void answer(call).then((reply) => {
    if (process.connected) process.send?.(reply)
  })
})

// The test is gone, so an open replica is useless. A process with a closed replica ends by itself.
process.on('disconnect', () => {
  const isOpen = sessions.some(({ state }) => state !== 'closed' && state !== 'failed')
  if (isOpen) process.kill(process.pid, 'SIGKILL')
})
