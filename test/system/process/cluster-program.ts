/**
 * A node:cluster application: each worker is a replica; the primary only starts them, and may be
 * blocked.
 */
import cluster from 'node:cluster'
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { join as joinPath } from 'node:path'
import { join } from 'vivarium'

const WORKERS = 3
/** This timeout only guards against a hang. */
const PATIENCE_MS = 30_000

const [dir = ''] = process.argv.slice(2)
/** One file for each worker that has written: a primary that is blocked can see them. */
const notes = joinPath(dir, 'notes')

/** Blocks until all workers have written. */
function blockUntilWritten(): boolean {
  const still = new Int32Array(new SharedArrayBuffer(4))
  const end = performance.now() + PATIENCE_MS
  while (readdirSync(notes).length < WORKERS) {
    if (performance.now() > end) return false
    Atomics.wait(still, 0, 0, 20)
  }
  return true
}

async function work(): Promise<void> {
  const zk = await join({ dir: joinPath(dir, 'data'), size: WORKERS })
  process.send?.('joined')
  process.on('message', (order: 'write' | 'close') => {
    void (order === 'write' ? write() : close())
  })

  async function write(): Promise<void> {
    for (let index = 0; index < 20; index += 1) await zk.create('/a-', '', { sequential: true })
    writeFileSync(joinPath(notes, String(process.pid)), '')
    process.send?.('written')
  }

  async function close(): Promise<void> {
    await zk.close()
    process.disconnect()
  }
}

/** Sends the next command once all workers have finished the previous one. */
function lead(): void {
  mkdirSync(notes)
  const workers = Array.from({ length: WORKERS }, () => cluster.fork())
  let said = 0
  const onMessage = (): void => {
    said += 1
    if (said % WORKERS > 0) return
    const isFirst = said === WORKERS
    for (const worker of workers) worker.send(isFirst ? 'write' : 'close')
    if (!isFirst) return
    setTimeout(() => {
      console.log(blockUntilWritten() ? 'all have written' : 'they wait for the primary')
    }, 1)
  }
  for (const worker of workers) {
    worker.on('message', onMessage)
    worker.on('exit', (code, signal) => console.log(`exit ${code ?? signal}`))
  }
}

if (cluster.isPrimary) lead()
else await work()
