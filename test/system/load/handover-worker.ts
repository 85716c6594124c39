/**
 * A worker of handover-run.ts. It writes and takes one lock without pause, and appends what it was
 * promised to a journal that all workers share. It drains on SIGTERM, and reports each change of
 * who hosts the voter.
 */
import { appendFileSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import { open } from 'vivarium'
import type { Session } from 'vivarium'

const [options = '', journal = '', name = ''] = process.argv.slice(2)
const shared = await open(JSON.parse(options) as { dir: string })
const zk = shared.zk as Session
let isRunning = true

function record(...fields: (string | number)[]): void {
  appendFileSync(journal, `${fields.join(' ')}\n`)
}

async function write(): Promise<void> {
  const path = await zk.create(`/writer-${name}`)
  while (isRunning) {
    const begun = performance.now()
    const { version } = await zk.setData(path, 'x'.repeat(200))
    record('written', path, version, Math.round(performance.now() - begun))
    await delay(2)
  }
}

async function hold(): Promise<void> {
  while (isRunning) {
    await shared.lock('only', async (lock) => {
      for (let check = 0; check < 3 && lock.held; check++) {
        record('held', lock.token)
        await delay(2)
      }
    })
  }
}

let wasHost = false
setInterval(() => {
  const { id, leader, adopted } = zk.replica.status()
  const isHost = leader !== undefined && (leader === id || adopted.includes(leader))
  if (isHost !== wasHost) console.log(isHost ? 'hosts' : 'observes')
  wasHost = isHost
}, 10)

const working = Promise.all([write(), hold()])
process.once('SIGTERM', () => {
  isRunning = false
  void working.then(() => shared.drain()).then(() => process.exit())
})
console.log('ready')
await working
