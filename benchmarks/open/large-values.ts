/**
 * Writes and reads large values and jobs in a replica and in a client, which meanwhile make small
 * writes to another store. This process leads, and serves the client.
 *
 *   node dist/benchmarks/open/large-values.js [--rounds 7]
 */
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { monitorEventLoopDelay } from 'node:perf_hooks'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { serve } from '../../lib/gateway/index.js'
import { open } from '../../lib/index.js'
import type { OpenOptions, Shared } from '../../lib/index.js'
import { machineLine, median } from '../harness/report.js'

const MIB = 1024 * 1024
const LIMITS = { timeout: 60_000, sessionTimeout: 60_000 }
const { values } = parseArgs({
  options: { rounds: { type: 'string', default: '7' }, place: { type: 'string' } },
})

/**
 * Returns the ms of the call, of the slowest small write, and of the event loop's longest block.
 */
async function measure(shared: Shared, call: () => Promise<unknown>): Promise<number[]> {
  const delays = monitorEventLoopDelay({ resolution: 1 })
  const ending = new AbortController()
  let slowestMs = 0
  const writeSmall = async (): Promise<void> => {
    while (!ending.signal.aborted) {
      const sentAt = performance.now()
      await shared.store('small').add('count')
      slowestMs = Math.max(slowestMs, performance.now() - sentAt)
    }
  }
  delays.enable()
  await sleep(5)
  const [writing, calledAt] = [writeSmall(), performance.now()]
  await call()
  const callMs = performance.now() - calledAt
  ending.abort()
  await Promise.all([writing, sleep(5)])
  delays.disable()
  return [callMs, slowestMs, delays.max / 1e6]
}

async function measureAll(place: OpenOptions): Promise<void> {
  await using shared = await open({ ...place, ...LIMITS })
  const [store, queue] = [shared.store('large'), shared.queue('large')]
  const printMedians = (name: string, rounds: number[][]): void => {
    const figures = [0, 1, 2].map((at) => median(rounds.map((round) => round[at]!)).toFixed(0))
    console.log(`| ${place.dir ? 'replica' : 'client'} | ${name} | ${figures.join(' | ')} |`)
  }
  const idle: number[][] = []
  while (idle.length < Number(values.rounds)) idle.push(await measure(shared, () => sleep(100)))
  printMedians('a pause of 100 ms', idle)
  for (const mib of [0.5, 2, 8]) {
    // The JSON of a row has 100 bytes.
    const length = Math.floor((mib * MIB - 1) / 100)
    const value = Array.from({ length }, (_, at) => ({ id: 1e6 + at, text: 'x'.repeat(75) }))
    const calls = Object.entries({
      '`store.set`': () => store.set('key', value),
      '`store.get`': () => store.get('key'),
      '`queue.put`': () => queue.put(value, { id: 'job', replace: true }),
      '`queue.get`': () => queue.get('job'),
    })
    const rounds = calls.map((): number[][] => [])
    for (let round = 0; round < Number(values.rounds); round++)
      for (const [at, [, call]] of calls.entries()) rounds[at]!.push(await measure(shared, call))
    for (const [at, [name]] of calls.entries()) printMedians(`${name}, ${mib} MiB`, rounds[at]!)
  }
}

async function lead(): Promise<void> {
  const dir = await mkdtemp(join(tmpdir(), 'vivarium-bench-'))
  try {
    await using shared = await open({ dir, ...LIMITS })
    await using gateway = await serve(shared.zk.replica, { host: '127.0.0.1', port: 0 })
    console.log(`${machineLine()}\n\n| in a | call | ms | slowest small write | longest block |`)
    for (const place of [{ dir }, { connect: `127.0.0.1:${gateway.port}` }]) {
      const args = ['--rounds', values.rounds, '--place', JSON.stringify(place)]
      const [code] = await once(fork(new URL(import.meta.url), args), 'exit')
      if (code !== 0) throw new Error(`the measured process has ended with ${code}`)
    }
  } finally {
    await rm(dir, { recursive: true, force: true })
  }
}

await (values.place === undefined ? lead() : measureAll(JSON.parse(values.place)))
