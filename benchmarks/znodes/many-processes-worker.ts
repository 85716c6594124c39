/**
 * One process of many-processes.ts. It answers each command of its parent. Arguments: checkout,
 * directory, size.
 */
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import type * as Library from 'vivarium'

export type Command =
  | { readonly kind: 'write'; readonly path: string; readonly durationMs: number }
  | { readonly kind: 'watch'; readonly path: string }
  | { readonly kind: 'usage' }

/** The figures since the last command `usage`. */
export interface Usage {
  readonly cpuMs: number
  /** NaN if the system does not count them. */
  readonly diskBytes: number
  /** For each watch event, the time since its write was called. */
  readonly watchMs: readonly number[]
}

const BYTES = 100
const GAP_MS = 2
const IO_FILE = '/proc/self/io'

const [, , checkout = '', dir = '', size = ''] = process.argv
const url = pathToFileURL(join(checkout, 'dist/module/index.js')).href
const library = (await import(url)) as typeof Library
const zk = await library.join({ dir, size: Number(size), sessionTimeout: 30_000 })
let before = { cpuMs: 0, diskBytes: 0 }
let watchMs: number[] = []

/** All processes of a machine share this clock. */
function nowMs(): number {
  return Number(process.hrtime.bigint()) / 1e6
}

/** Returns the latencies. A late write does not shift the times of the next ones. */
async function write(path: string, durationMs: number): Promise<number[]> {
  if (zk.existsSync(path) === null) await zk.create(path)
  const latencies: number[] = []
  const data = Buffer.alloc(BYTES, 'x')
  const start = nowMs()
  for (let called = start; called < start + durationMs; called = nowMs()) {
    data.writeDoubleLE(called)
    await zk.setData(path, data)
    latencies.push(nowMs() - called)
    const earlyMs = start + latencies.length * GAP_MS - nowMs()
    if (earlyMs > 0) await delay(earlyMs)
  }
  return latencies
}

function onWritten({ type, path }: Library.WatchEvent): void {
  if (type !== 'NodeDataChanged') return
  watchMs.push(nowMs() - zk.getDataSync(path).data!.readDoubleLE())
}

function usage(): Usage {
  const { user, system } = process.cpuUsage()
  const io = existsSync(IO_FILE) ? readFileSync(IO_FILE, 'latin1') : ''
  const now = {
    cpuMs: (user + system) / 1000,
    diskBytes: Number(/^write_bytes: (\d+)/m.exec(io)?.[1]),
  }
  const used = {
    cpuMs: now.cpuMs - before.cpuMs,
    diskBytes: now.diskBytes - before.diskBytes,
    watchMs,
  }
  before = now
  watchMs = []
  return used
}

async function answer(command: Command): Promise<unknown> {
  if (command.kind === 'write') return write(command.path, command.durationMs)
  if (command.kind === 'usage') return usage()
  await zk.addWatch(command.path, 'persistent', onWritten)
  return true
}

await zk.addWatch('/setting', 'persistent', () => undefined)
process.on('message', (command: Command) => {
  void answer(command).then((result) => process.send?.(result))
})
process.on('disconnect', () => void zk.close())
const { id, leader } = zk.replica.status()
process.send?.(id === leader ? 0 : id)
