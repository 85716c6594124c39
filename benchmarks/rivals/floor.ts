/**
 * The least that any implementation needs with a second thread and SQLite. No code of the library
 * runs here.
 *
 * A write has the shortest possible path. A main thread passes 1 KiB to its second thread, and a
 * follower forwards it. The leader sends it to one follower, and both commit one row. After the
 * follower's ack, only the writer is told.
 */
import { execFileSync, fork } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { createConnection, createServer } from 'node:net'
import type { Socket } from 'node:net'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { Worker, isMainThread, parentPort, workerData } from 'node:worker_threads'
import { SQLITE_PACKAGE } from '../harness/report.js'
import { connect } from '../../lib/shell/storage/sqlite.js'
import { drive } from '../harness/run.js'
import type { Run, RunResult, Writer } from '../harness/run.js'

const FILE = fileURLToPath(import.meta.url)
const TXN = Buffer.alloc(1100, 'p')
/** An ack or a commit. */
const SIGNAL = Buffer.alloc(20, 's')

/** The time in which a new process starts a thread that loads the library's dependencies. */
export function startFloorMs(): number {
  const thread = `
    for (const name of ['msgpackr/index-no-eval', 'debug', 'node-ipc', 'node:crypto']) require(name)
    new (require('${SQLITE_PACKAGE}'))(':memory:').close()
    require('node:worker_threads').parentPort.postMessage('ready')`
  const main = `
    const begun = performance.now()
    const { Worker } = require('node:worker_threads')
    new Worker(process.argv[1], { eval: true }).on('message', () => console.log(String(performance.now() - begun)))`
  return Number(execFileSync(process.execPath, ['-e', main, thread], { cwd: join(FILE, '..') }))
}

/**
 * The time in which two threads of a new process each build the simplest tree: a Map of znodes with
 * 100 B, and a Set of their names. They read no disk, check nothing and apply no txns.
 */
export function treesFloorMs(znodes: number): number {
  const build = `
    const [tree, names, bytes] = [new Map(), new Set(), new ArrayBuffer(${znodes} * 100)]
    for (let at = 0, time = Date.now(); at < ${znodes}; at++) {
      const [zxid, data] = [2 ** 32 + at, new Uint8Array(bytes, at * 100, 100).fill(1)]
      tree.set('/many/' + at, { data, czxid: zxid, mzxid: zxid, pzxid: zxid, ctime: time, mtime: time, version: 0 })
      names.add(String(at))
    }
    require('node:worker_threads').parentPort?.postMessage('ready')`
  const main = `
    const begun = performance.now()
    const { Worker } = require('node:worker_threads')
    new Worker(process.argv[1], { eval: true }).on('message', () => console.log(String(performance.now() - begun)))
    ${build}`
  return Number(execFileSync(process.execPath, ['-e', main, build]))
}

/** Starts a leader and a follower. They can do only one write at a time. */
export async function startFloor(dir: string): Promise<Writer[]> {
  const members: Writer[] = []
  for (const role of ['leader', 'follower']) {
    const child = fork(FILE, [dir, role])
    await once(child, 'message')
    members.push(writerOf(child, role === 'leader'))
  }
  return members
}

function writerOf(child: ChildProcess, isLeader: boolean): Writer {
  return {
    isLeader,
    async run(run) {
      child.send(run)
      return (await once(child, 'message'))[0] as RunResult
    },
    async close() {
      child.kill('SIGKILL')
      await once(child, 'exit')
    },
  }
}

function runMain(): void {
  const thread = new Worker(FILE, { workerData: process.argv.slice(2) })
  let onMessage = (): void => void process.send?.('ready')
  thread.on('message', () => onMessage())
  const write = (): Promise<void> =>
    new Promise((resolve) => {
      onMessage = resolve
      thread.postMessage(TXN)
    })
  process.on('message', (run: Run) => {
    void drive(run, write).then((result) => process.send?.(result))
  })
  process.on('disconnect', () => process.exit())
}

/** Returns a function that stores a txn durably. */
function openLog(path: string): () => void {
  const database = connect(path)
  database.pragma('locking_mode = EXCLUSIVE')
  database.pragma('journal_mode = WAL')
  database.pragma('synchronous = FULL')
  database.exec('CREATE TABLE log (zxid INTEGER PRIMARY KEY, txn BLOB)')
  const insert = database.prepare('INSERT INTO log (txn) VALUES (?)')
  return () => void insert.run(TXN)
}

function lead(follower: Socket, append: () => void): void {
  let isOwn = false
  const propose = (isOwnRequest: boolean): void => {
    isOwn = isOwnRequest
    follower.write(TXN)
    append()
  }
  parentPort?.on('message', () => propose(true))
  follower.on('data', ({ length }) => {
    if (length === TXN.length) propose(false)
    else if (isOwn) parentPort?.postMessage('decided')
    else follower.write(SIGNAL)
  })
}

function follow(leader: Socket, append: () => void): void {
  parentPort?.on('message', () => leader.write(TXN))
  leader.on('data', ({ length }) => {
    if (length === SIGNAL.length) return parentPort?.postMessage('decided')
    append()
    leader.write(SIGNAL)
  })
}

if (!isMainThread) {
  const [dir, role] = workerData as [string, string]
  const append = openLog(join(dir, `floor-${role}.db`))
  const socket = join(dir, 'floor.sock')
  const ready = (): void => parentPort?.postMessage('ready')
  if (role === 'leader') createServer((follower) => lead(follower, append)).listen(socket, ready)
  else follow(createConnection(socket, ready), append)
} else if (process.argv[1] === FILE) {
  runMain()
}
