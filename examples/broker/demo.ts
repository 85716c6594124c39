/**
 * A partitioned message broker in the way of Kafka's controller: node dist/examples/broker/demo.js
 *
 * A producer writes all the time, while brokers are killed and the controller is paused. The exit
 * code is 0 only if the paused controller was fenced off, and the last living broker has every
 * acknowledged message. docs/reference/broker.md explains it.
 */
import { fork } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { setTimeout as delay } from 'node:timers/promises'
import { join } from 'vivarium'
import { GroupMembership } from 'vivarium/recipes'
import { call } from './calls.js'
import type { Call } from './calls.js'
import { EPOCH, MEMBERS, PARTITIONS, createTopic, portOf, stateOf } from './metadata.js'

const NAMES = ['a', 'b', 'c']
const PATIENCE_MS = 60_000

const folder = mkdtempSync(`${tmpdir()}/vivarium-broker-`)
const brokers = new Map<string, ChildProcess>()
const reports: { willPause?: true; fenced?: number }[] = []
const acknowledged = PARTITIONS.map((): string[] => [])

process.once('SIGINT', () => process.exit(1)).once('SIGTERM', () => process.exit(1))
process.once('exit', () => {
  for (const broker of brokers.values()) broker.kill('SIGKILL')
  rmSync(folder, { recursive: true, maxRetries: 5 })
})

const zk = await join({ dir: `${folder}/data`, resume: true })
const group = new GroupMembership(zk, MEMBERS)
await createTopic(zk, NAMES)

function start(name: string): void {
  const broker = fork(new URL('broker.js', import.meta.url), [folder, name])
  brokers.set(name, broker)
  broker.on('message', (report: object) => reports.push(report))
}

async function kill(name: string): Promise<void> {
  const broker = brokers.get(name)
  if (broker?.kill('SIGKILL') === true) await once(broker, 'exit')
  brokers.delete(name)
}

function controller(): { name: string; epoch: number } {
  const { data, stat } = zk.getDataSync(EPOCH, { encoding: 'utf8' })
  return { name: data, epoch: stat.version }
}

async function until(what: string, isTrue: () => boolean): Promise<void> {
  const deadline = performance.now() + PATIENCE_MS
  while (!isTrue()) {
    if (performance.now() > deadline) throw new Error(`waited in vain until ${what}`)
    await delay(20)
  }
}

/**
 * Waits until exactly these brokers serve each partition and messages flow again, and prints the
 * state.
 */
async function settle(living: readonly string[]): Promise<void> {
  const isSettled = (partition: number): boolean => {
    const [{ replicas, inSync, leader }] = stateOf(zk, partition)
    const expected = replicas.filter((name) => living.includes(name))
    return leader === expected[0] && inSync.join() === expected.join()
  }
  await until(`${living.join(', ')} serve`, () => PARTITIONS.every(isSettled))
  const before = acknowledged.map(({ length }) => length)
  await until('messages flow', () =>
    acknowledged.every(({ length }, partition) => length > (before[partition] ?? 0) + 2),
  )
  await until('the controller lives', () => living.includes(controller().name))
  await until(`${living.join(', ')} serve`, () => PARTITIONS.every(isSettled))
  const states = PARTITIONS.map((partition) => stateOf(zk, partition)[0])
  const shown = states.map(({ leader, inSync }, n) => `${n}: ${leader} [${inSync.join(' ')}]`)
  const { name, epoch } = controller()
  console.log(`  controller ${name}, epoch ${epoch}   ${shown.join('   ')}`)
}

/**
 * Asks the partition's leader, and after a failure the leader of that time. So a message may be
 * stored twice.
 */
async function askLeader(body: Call): Promise<unknown> {
  for (;;) {
    try {
      return await call(portOf(group, stateOf(zk, body.partition)[0].leader), body)
    } catch {
      await delay(50)
    }
  }
}

const production = new AbortController()
const producers = PARTITIONS.map(async (partition) => {
  for (let number = 1; !production.signal.aborted; number += 1) {
    const message = `message ${number}`
    await askLeader({ kind: 'produce', partition, message })
    acknowledged[partition]?.push(message)
    await delay(50)
  }
})
const without = (...gone: string[]): string[] => NAMES.filter((name) => !gone.includes(name))

console.log('Three brokers start. Each partition has a leader and [in-sync replicas].')
for (const name of NAMES) start(name)
await settle(NAMES)

const first = controller().name
console.log(`kill -9 of ${first}, the controller`)
await kill(first)
await settle(without(first))

console.log(`${first} starts again, catches up, and gets its partition back`)
start(first)
await settle(NAMES)

const paused = controller()
const [victim = '', survivor = ''] = without(paused.name)
console.log(`kill -9 of ${victim}. Controller ${paused.name} decides, and freezes before it writes`)
brokers.get(paused.name)?.send('pause')
await until('the controller will pause', () => reports.some(({ willPause }) => willPause))
await kill(victim)
await settle([survivor])

console.log(`${paused.name} wakes up, and sends its old decision`)
brokers.get(paused.name)?.kill('SIGCONT')
await until('it is fenced off', () => reports.some(({ fenced }) => fenced === paused.epoch))
console.log(`  fenced off: its write with epoch ${paused.epoch} was refused`)
await settle(without(victim))

console.log(`kill -9 of ${survivor}, which alone took messages during the pause`)
await kill(survivor)
await settle([paused.name])

production.abort()
await Promise.all(producers)
for (const partition of PARTITIONS) {
  const stored = new Set((await askLeader({ kind: 'fetch', partition })) as string[])
  if ([...stored].join() !== acknowledged[partition]?.join())
    throw new Error(`partition ${partition} has lost or reordered acknowledged messages`)
}
console.log(`All ${acknowledged.flat().length} acknowledged messages are there, in their order.`)
await kill(paused.name)
await zk.close()
