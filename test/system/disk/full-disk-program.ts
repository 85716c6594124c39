/**
 * Replicas on a file system that is full for a while.
 * `node full-disk-program.js <full> <outside> <scenario>`, where `full` is a small file system of
 * its own. Prints the outcome of every write as one line of JSON.
 *
 * Started by itself with `member` as the first argument, it is one of the replicas, which writes
 * until it is told to stop.
 */
import { fork } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, openSync, rmSync, writeSync } from 'node:fs'
import { join as path } from 'node:path'
import { fileURLToPath } from 'node:url'
import { join } from 'vivarium'
import type { JoinOptions } from 'vivarium'
import { listed } from '../listed.js'
import { eventually, pause } from '../../support.js'

export type Scenario = 'alone' | 'shared' | 'one of three'

/** A replica's report after each change, and at its end. */
export interface Telling {
  /** The id of its session at first, and now. */
  readonly sessions: readonly [number, number]
  /** The states of the session, in order. */
  readonly states: readonly string[]
  readonly attempts: readonly number[]
  /** Data of each write that resolved, by its path. */
  readonly resolved: Readonly<Record<string, string>>
  readonly rejected: readonly string[]
  /** True once the replica has stopped writing. */
  readonly isStopped: boolean
  /** Data of each znode that is there at the end, by its path. */
  readonly there: Readonly<Record<string, string>>
}

const FULL_MS = 3000
const FEW = 5
/** A session must survive a stall of the machine. */
const SESSION_MS = 60_000
const HANG_MS = 120_000
const PADDING = ' '.repeat(3000)

async function runMember(options: JoinOptions): Promise<void> {
  process.once('disconnect', () => process.exit())
  if (!process.connected) process.exit()
  const zk = await join({ ...options, sessionTimeout: SESSION_MS })
  const { id } = zk
  const states = [zk.state]
  const attempts: number[] = []
  const resolved: Record<string, string> = {}
  const rejected: string[] = []
  const there: Record<string, string> = {}
  // The first message stops the writes. The second comes when all have stopped: read the znodes and
  // exit.
  let orders = 0
  process.on('message', () => (orders += 1))
  zk.on('state', (state) => states.push(state))
  zk.replica.on('retry', ({ attempt }) => {
    attempts.push(attempt)
    tell()
  })
  const tell = (): void => {
    process.send?.({
      sessions: [id, zk.id],
      states,
      attempts,
      resolved,
      rejected,
      isStopped: orders > 0,
      there,
    } satisfies Telling)
  }
  for (let n = 0; orders === 0; n += 1) {
    const text = `${id} ${n}`
    try {
      resolved[await zk.create('/n-', text + PADDING, { sequential: true })] = text
    } catch (error) {
      rejected.push(String(error))
      await pause(100)
    }
    tell()
  }
  tell()
  await eventually('all have stopped', () => orders > 1, HANG_MS)
  await zk.sync()
  for (const name of zk.getChildrenSync('/').children.filter((each) => each.startsWith('n-')))
    there[`/${name}`] = String(zk.getDataSync(`/${name}`).data).trimEnd()
  tell()
  await zk.close()
  process.disconnect()
}

async function runAll(full: string, outside: string, scenario: Scenario): Promise<void> {
  const members = optionsOf(full, outside, scenario).map((options) => {
    const child = fork(fileURLToPath(import.meta.url), ['member', JSON.stringify(options)])
    return new Member(child)
  })
  await haveWritten(members)
  const other = path(full, 'other.log')
  await fill(other, () => members.some(({ told }) => told?.attempts.length))
  rmSync(other)
  await haveWritten(members)
  for (const member of members) member.order()
  const haveStopped = (): boolean => members.every(({ told }) => told?.isStopped === true)
  await eventually('all stop', haveStopped, HANG_MS)
  console.log(JSON.stringify(await Promise.all(members.map((member) => member.end()))))
}

function optionsOf(full: string, outside: string, scenario: Scenario): JoinOptions[] {
  if (scenario === 'alone') return [{ dir: path(full, 'data') }]
  if (scenario === 'shared') return [1, 2, 3].map(() => ({ dir: path(full, 'data'), size: 3 }))
  const [one, ...others] = [1, 2, 3].map((id) => listed(outside, id))
  return [{ ...one, dir: path(full, 'data') }, ...others]
}

class Member {
  told: Telling | undefined
  readonly #child: ChildProcess
  readonly #ended: Promise<unknown>

  constructor(child: ChildProcess) {
    this.#child = child
    this.#ended = once(child, 'exit')
    child.on('message', (told) => (this.told = told as Telling))
  }

  get written(): number {
    return Object.keys(this.told?.resolved ?? {}).length
  }

  /** The first call stops the member's writes, and the second ends its process. */
  order(): void {
    this.#child.send('')
  }

  async end(): Promise<Telling | undefined> {
    this.order()
    await this.#ended
    return this.told
  }
}

/** Waits until each member has completed a few more writes. */
async function haveWritten(members: readonly Member[]): Promise<void> {
  const before = members.map(({ written }) => written)
  const isDone = (): boolean => {
    return members.every(({ written }, index) => written >= (before[index] ?? 0) + FEW)
  }
  await eventually('all write', isDone, HANG_MS)
}

/** Keeps the disk full, even if other processes free space. A slow machine needs longer. */
async function fill(file: string, hasWriteFailed: () => boolean): Promise<void> {
  const descriptor = openSync(file, 'a')
  const start = performance.now()
  const page = Buffer.alloc(4096)
  while (performance.now() - start < (hasWriteFailed() ? FULL_MS : HANG_MS)) {
    try {
      writeSync(descriptor, page)
    } catch {
      await pause(1)
    }
  }
  closeSync(descriptor)
}

const [first = '', ...rest] = process.argv.slice(2)
if (first === 'member') await runMember(JSON.parse(rest[0] ?? '') as JoinOptions)
else await runAll(first, rest[0] ?? '', rest[1] as Scenario)
