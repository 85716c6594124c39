/**
 * One process of the benchmark `client`. It runs each task that it gets, and answers with figures.
 */
import { setTimeout as delay } from 'node:timers/promises'
import type * as Gateway from '../../lib/gateway/index.js'
import type * as Vivarium from '../../lib/index.js'
import type * as Client from '../../lib/client/index.js'

/** `library` is the URL of `vivarium/client`, or `undefined` for node-zookeeper-client. */
export type Task =
  | { readonly kind: 'serve'; readonly folder: string; readonly dir: string }
  | { readonly kind: 'connect'; readonly library: string | undefined; readonly servers: string }
  | {
      readonly kind: 'run'
      readonly isRead: boolean
      readonly outstanding: number
      readonly ms: number
    }
  | { readonly kind: 'open'; readonly count: number }
  | { readonly kind: 'idle'; readonly ms: number }

export interface Figures {
  readonly ms: number
  readonly cpuMs: number
  /** The growth of the resident memory. */
  readonly bytes: number
  /**
   * The port of `serve`; requests of `run`; sessions of `idle` that were not alive all the time.
   */
  readonly count: number
}

/**
 * Sends one request, and calls `done` when it is answered. Each client is used in its own style.
 */
type Call = (isRead: boolean, done: () => void) => void

const PATH = '/bench'
const DATA = Buffer.alloc(100, 1)
const TIMEOUT_MS = 10_000
const OPENING_AT_ONCE = 100

let call: Call
let open: () => ReturnType<typeof Client.connect>
const lapsed = new Set<unknown>()

process.on('disconnect', () => process.exit())
process.on('message', (task: Task) => {
  const bytes = process.memoryUsage.rss()
  const cpu = process.cpuUsage()
  const begun = performance.now()
  void perform(task).then((count) => {
    const ms = performance.now() - begun
    const { user, system } = process.cpuUsage(cpu)
    const grown = process.memoryUsage.rss() - bytes
    return process.send?.({
      ms,
      cpuMs: (user + system) / 1000,
      bytes: grown,
      count,
    } satisfies Figures)
  })
})

async function perform(task: Task): Promise<number> {
  switch (task.kind) {
    case 'serve':
      return serveReplica(task.folder, task.dir)
    case 'connect':
      call = await (task.library === undefined
        ? theirs(task.servers)
        : ours(task.library, task.servers))
      return 0
    case 'run':
      return run(task.isRead, task.outstanding, task.ms)
    case 'open':
      for (let opened = 0; opened < task.count; opened += OPENING_AT_ONCE) {
        const sessions = await Promise.all(Array.from({ length: OPENING_AT_ONCE }, open))
        for (const session of sessions) session.on('lapse', () => lapsed.add(session))
      }
      return 0
    case 'idle':
      await delay(task.ms)
      return lapsed.size
  }
}

/** @param folder The URL of the published modules. */
async function serveReplica(folder: string, dir: string): Promise<number> {
  const { join } = (await import(`${folder}index.js`)) as typeof Vivarium
  const { serve } = (await import(`${folder}gateway.js`)) as typeof Gateway
  const { replica } = await join({ dir, size: 3 })
  return (await serve(replica, { port: 0, maxClientConnections: 0 })).port
}

async function ours(library: string, servers: string): Promise<Call> {
  const { connect } = (await import(library)) as typeof Client
  open = () => connect(servers, { sessionTimeout: TIMEOUT_MS })
  const zk = await open()
  return (isRead, done) => void (isRead ? zk.getData(PATH) : zk.setData(PATH, DATA)).then(done)
}

async function theirs(servers: string): Promise<Call> {
  const { default: zookeeper } = await import('node-zookeeper-client')
  const client = zookeeper.createClient(servers, { sessionTimeout: TIMEOUT_MS })
  await new Promise<void>((resolve) => client.once('connected', resolve).connect())
  return (isRead, done) => {
    const answered = (error: Error | null | undefined): void => {
      if (error) throw error
      done()
    }
    if (isRead) client.getData(PATH, null, answered)
    else client.setData(PATH, DATA, -1, answered)
  }
}

function run(isRead: boolean, outstanding: number, ms: number): Promise<number> {
  return new Promise((resolve) => {
    let isOver = false
    let running = outstanding
    let count = 0
    const next = (): void => {
      count += 1
      if (!isOver) return call(isRead, next)
      running -= 1
      if (running === 0) resolve(count)
    }
    setTimeout(() => (isOver = true), ms)
    for (let index = 0; index < outstanding; index += 1) call(isRead, next)
  })
}
