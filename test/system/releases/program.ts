/**
 * An application on any build of the library: it has a znode of each kind, writes without pause,
 * and can serve ZooKeeper's clients. It records each resolved write in a file, synchronously.
 * `node program.js <settings as JSON>`
 */
import { existsSync, openSync, writeSync } from 'node:fs'
import type * as Joining from '../../../lib/app/join/join.js'
import type * as Gateway from '../../../lib/gateway/index.js'
import type * as Vivarium from '../../../lib/index.js'
import { entryPointOf } from './entry-point.js'

export interface Settings {
  /** URL of the build's `lib/`. */
  readonly library: string
  /** File that all processes of the ensemble append to. */
  readonly notes: string
  readonly options: Vivarium.JoinOptions
  /** First writes so much that its replica takes a snapshot and trims its log, as the others do. */
  readonly isLarge: boolean
  /** The time between two bursts of writes. */
  readonly pauseMs?: number | undefined
}

/** The periodic report of the process. */
export interface Report {
  readonly status: Vivarium.Status
  readonly metrics: Readonly<Record<string, number>>
  /** For ZooKeeper's clients; `undefined` before the command `serve`. */
  readonly port: number | undefined
  /** The number of resolved writes. */
  readonly writes: number
  /**
   * The counters of all processes; `undefined` until the command `rest` has come and all own writes
   * are settled.
   */
  readonly counters: readonly Counter[] | undefined
  /** The code with which the last change of the voters was refused. */
  readonly refusal: string | undefined
}

/** A znode that one process counts up: its n-th write makes the data n and the version n. */
export interface Counter {
  readonly path: string
  readonly version: number
  readonly data: string
}

/**
 * `rest`: write no more. `leave`: close everything and end. `change`: remove the first voter, which
 * must be refused. `serve`: start a gateway, which is not possible with `isLarge`.
 */
export type Command = 'rest' | 'leave' | 'change' | 'serve'

/** The number of writes in flight, so that some are undecided whenever a leader dies. */
const BURST = 4
/** Data of the maximum size. */
const DATA: string = 'x'.repeat(2 ** 20)

// The test is gone.
process.on('disconnect', die)

const settings = JSON.parse(process.argv[2] ?? '') as Settings
const { library, notes, options, isLarge, pauseMs = 200 } = settings
const { acl, join } = (await import(entryPointOf(library))) as typeof Vivarium

const file = openSync(notes, 'a')
const zk = await (isLarge ? joinWithShortLog() : join(options))
zk.replica.on('divergence', (zxid) => note('failed', `the state differed at ${zxid}`))
const own = await furnish()
let gateway: Gateway.Gateway | undefined
let writes = 0
let isStopping = false
let isResting = false
let refusal: string | undefined
const written = write()
const reporting = setInterval(report, pauseMs)

process.on('message', (command: Command) => {
  if (command === 'change') return void change()
  if (command === 'serve') return void startGateway()
  isStopping = true
  void written.then(() => {
    if (command === 'leave') return leave()
    isResting = true
    return undefined
  })
})

/** With the default bounds, the first snapshot would need about 20 MiB of writes. */
async function joinWithShortLog(): Promise<Vivarium.Session> {
  const folder = existsSync(new URL('app', library)) ? 'app/join' : 'session'
  const { joinWith } = (await import(`${library}${folder}/join.js`)) as typeof Joining
  const bounds = { logBytesBeforeSnapshot: 2 * DATA.length, logBytesRetained: DATA.length }
  return joinWith(options, { bounds })
}

function die(): void {
  process.kill(process.pid, 'SIGKILL')
}

async function startGateway(): Promise<void> {
  const { serve } = (await import(entryPointOf(library, 'gateway'))) as typeof Gateway
  gateway = await serve(zk.replica, { port: 0 })
}

async function change(): Promise<void> {
  refusal = undefined
  try {
    await zk.replica.reconfigure({ remove: [1], timeout: 0 })
    refusal = 'none'
  } catch (error) {
    refusal = error instanceof Error && 'code' in error ? String(error.code) : String(error)
  }
}

/** One line, written before this call returns. */
function note(...words: readonly (string | number)[]): void {
  writeSync(file, `${words.join(' ')}\n`)
}

/** @returns The path that this process counts up. */
async function furnish(): Promise<string> {
  await zk.addAuth('digest', 'application:secret')
  await zk.createPath('/processes')
  const path = await zk.create('/processes/', '0', { sequential: true })
  await Promise.all([
    zk.create(`${path}/ephemeral`, '', { ephemeral: true }),
    zk.create(`${path}/container`, '', { container: true }),
    zk.create(`${path}/container/child`),
    zk.create(`${path}/temporary`, '', { ttl: 3_600_000 }),
    zk.create(`${path}/private`, 'secret', { acl: acl.creatorAll }),
    zk.setQuota(path, { count: 10, hardBytes: 2 * DATA.length }),
  ])
  if (isLarge) {
    await zk.create(`${path}/large`)
    while (zk.replica.metrics().snapshotsTaken === 0) await zk.setData(`${path}/large`, DATA)
  }
  return path
}

async function write(): Promise<void> {
  let number = 0
  while (!isStopping) {
    await Promise.all(Array.from({ length: BURST }, () => set((number += 1))))
    await new Promise((resolve) => setTimeout(resolve, pauseMs))
  }
}

async function set(number: number): Promise<void> {
  try {
    const { version } = await zk.setData(own, String(number))
    writes += 1
    note('resolved', own, number, Date.now())
    if (version !== number) note('failed', `write ${number} to ${own} gave version ${version}`)
  } catch (error) {
    note('failed', `write ${number} to ${own}: ${String(error)}`)
  }
}

function report(): void {
  const told: Report = {
    status: zk.replica.status(),
    metrics: zk.replica.metrics(),
    port: gateway?.port,
    writes,
    counters: isResting ? counters() : undefined,
    refusal,
  }
  process.send?.(told)
}

function counters(): Counter[] {
  return zk.getChildrenSync('/processes').children.map((name) => {
    const path = `/processes/${name}`
    const { data, stat } = zk.getDataSync(path, { encoding: 'utf8' })
    return { path, version: stat.version, data }
  })
}

async function leave(): Promise<void> {
  clearInterval(reporting)
  await gateway?.close()
  await zk.close()
  process.off('disconnect', die)
  process.disconnect()
}
