/**
 * One instance: it writes and takes a lock all the time, and drains on SIGTERM. Its settings come
 * from the variables.
 */
import { once } from 'node:events'
import { setTimeout as delay } from 'node:timers/promises'
import { ZooKeeperError, open } from 'vivarium'
import type { Session } from 'vivarium'
import { Lock } from 'vivarium/recipes'
import type { LockHandle } from 'vivarium/recipes'
import { COUNTER } from './message.js'
import type { Order, Told } from './message.js'

const REST_MS = 20

function tell(told: Told): void {
  if (process.connected) process.send?.(told)
}

function now(): number {
  return Number(process.hrtime.bigint()) / 1e6
}

async function repeat(step: () => Promise<void>): Promise<void> {
  while (!zk.draining) {
    await step().catch((error: unknown) => {
      const isLostLock = (error as { code?: unknown }).code === 'LOCK_LOST'
      if (!zk.draining && !isLostLock) tell({ kind: 'failure', error: String(error) })
    })
    await delay(REST_MS)
  }
}

async function write(): Promise<void> {
  const from = now()
  writes += 1
  const { version } = await zk.setData(path, '')
  tell({ kind: 'write', path, count: writes, version, waitedMs: now() - from })
}

/** Reads and then writes without a condition, so only the lock keeps the counter exact. */
async function hold(lock: LockHandle): Promise<void> {
  const from = now()
  // A read through `lock.session` would reject during an election.
  const { data } = await zk.getData(COUNTER, { encoding: 'utf8' })
  const count = Number(data) + 1
  await lock.session.setData(COUNTER, String(count))
  const clings = mustCling
  if (clings) tell({ kind: 'clinging' })
  let until = from
  for (let time = now(); lock.held; time = now()) {
    until = time
    if (!clings) break
    await delay(1)
  }
  tell({ kind: 'hold', token: lock.token, count, from, until })
}

async function read(): Promise<void> {
  await zk.sync()
  const paths = zk.getChildrenSync('/').children.map((name) => `/${name}`)
  const versions = paths.map((each) => [each, zk.existsSync(each)?.version ?? -1] as const)
  tell({ kind: 'versions', versions: Object.fromEntries(versions) })
}

process.once('disconnect', () => process.exit())
tell({ kind: 'spawned' })
await once(process, 'message')
const shared = await open()
const zk = shared.zk as Session
const path = await zk.create('/writer-', '', { sequential: true })
await zk.create(COUNTER, '0').catch((error: unknown) => {
  if (!(error instanceof ZooKeeperError && error.code === 'NODE_EXISTS')) throw error
})
let writes = 0
let mustCling = false
const working = [repeat(write), repeat(() => new Lock(zk, '/lock').with(hold))]
process.on('message', (order: Order) => {
  if (order === 'cling') mustCling = true
  if (order === 'read') void read()
})
process.once('SIGTERM', () => {
  void Promise.all([shared.drain(), ...working]).then(() => process.disconnect?.())
})
setInterval(() => {
  const { id, leader, settled, voters } = zk.replica.status()
  tell({ kind: 'status', id, isLeader: leader === id, isSettled: settled === true, voters })
}, 50)
