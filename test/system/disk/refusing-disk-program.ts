/**
 * A replica whose disk will fail:
 * `node refusing-disk-program.js <directory> <size> <reaction to the first retry>`. Writes in the
 * main thread and in another thread until SIGTERM, and then prints how many writes of each were
 * rejected.
 */
import { Worker, isMainThread, parentPort, workerData } from 'node:worker_threads'
import type { MessagePort } from 'node:worker_threads'
import { once } from 'node:events'
import { join } from 'vivarium'
import type { Session } from 'vivarium'
import { pause } from '../../support.js'

export type Reaction = 'goes on' | 'closes' | 'exits'

const PAUSE_MS = 20

async function runMain(dir: string, size: number, reaction: Reaction): Promise<void> {
  const zk = await join({ dir, size, sessionTimeout: 60_000 })
  let hosted = 0
  zk.replica.on('retry', ({ attempt }) => {
    console.log(`refused ${attempt}`)
    if (reaction === 'exits') process.exit(3)
    if (reaction === 'closes') void zk.close()
  })
  const port = zk.replica.attach()
  const thread = new Worker(new URL(import.meta.url), { workerData: port, transferList: [port] })
  await once(thread, 'message')
  console.log('ready')
  const rejected = write(zk, () => {
    const { adopted } = zk.replica.status()
    if (adopted.length > hosted) console.log(`hosts ${adopted.length}`)
    hosted = adopted.length
  })
  process.once('SIGTERM', () => thread.postMessage('stop'))
  const [ofThread] = await once(thread, 'message')
  isStopped = true
  console.log(JSON.stringify([await rejected, ofThread]))
  await zk.close()
}

async function runThread(port: MessagePort): Promise<void> {
  const zk = await join({ port, sessionTimeout: 60_000 })
  parentPort?.once('message', () => (isStopped = true))
  parentPort?.postMessage('ready')
  parentPort?.postMessage(await write(zk, () => undefined))
  await zk.close()
  parentPort?.close()
}

let isStopped = false

/**
 * Writes sequentially until it is stopped or the session ends. Returns the number of rejected
 * writes.
 */
async function write(zk: Session, written: () => void): Promise<number> {
  let rejected = 0
  while (!isStopped && (zk.state === 'connected' || zk.state === 'suspended')) {
    await zk.setData('/', 'x').then(written, () => (rejected += 1))
    await pause(PAUSE_MS)
  }
  return rejected
}

if (isMainThread) {
  const [dir = '', size, reaction] = process.argv.slice(2)
  await runMain(dir, Number(size), reaction as Reaction)
} else await runThread(workerData as MessagePort)
