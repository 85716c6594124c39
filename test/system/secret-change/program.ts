/**
 * An application that has a znode of each kind, and writes without pause. It records each resolved
 * write in a file, synchronously.
 * `node program.js <settings as JSON>`
 */
import { openSync, writeSync } from 'node:fs'
import { acl, join } from 'vivarium'
import type * as Vivarium from 'vivarium'

export interface Settings {
  /** File that all processes of the ensemble append to. */
  readonly notes: string
  readonly options: Vivarium.JoinOptions
}

/** The periodic report of the process. */
export interface Report {
  readonly status: Vivarium.Status
  readonly metrics: Readonly<Record<string, number>>
  /** The number of resolved writes. */
  readonly writes: number
  /**
   * The counters of all processes; `undefined` until the command `rest` has come and all own writes
   * are settled.
   */
  readonly counters: readonly Counter[] | undefined
}

/** A znode that one process counts up: its n-th write makes the data n and the version n. */
export interface Counter {
  readonly path: string
  readonly version: number
  readonly data: string
}

/** `rest`: write no more. `leave`: close everything and end. */
export type Command = 'rest' | 'leave'

/** The number of writes in flight, so that some are undecided whenever a leader dies. */
const BURST = 4
const PAUSE_MS = 200

// The test is gone.
process.on('disconnect', die)

const { notes, options } = JSON.parse(process.argv[2] ?? '') as Settings

const file = openSync(notes, 'a')
const zk = await join(options)
zk.replica.on('divergence', (zxid) => note('failed', `the state differed at ${zxid}`))
const own = await furnish()
let writes = 0
let isStopping = false
let isResting = false
const written = write()
const reporting = setInterval(report, PAUSE_MS)

process.on('message', (command: Command) => {
  isStopping = true
  void written.then(() => {
    if (command === 'leave') return leave()
    isResting = true
    return undefined
  })
})

function die(): void {
  process.kill(process.pid, 'SIGKILL')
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
    zk.setQuota(path, { count: 10, hardBytes: 2 ** 21 }),
  ])
  return path
}

async function write(): Promise<void> {
  let number = 0
  while (!isStopping) {
    await Promise.all(Array.from({ length: BURST }, () => set((number += 1))))
    await new Promise((resolve) => setTimeout(resolve, PAUSE_MS))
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
    writes,
    counters: isResting ? counters() : undefined,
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
  await zk.close()
  process.off('disconnect', die)
  process.disconnect()
}
