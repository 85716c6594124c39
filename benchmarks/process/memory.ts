/**
 * The resident memory of a process after `join`, after bursts of writes, for waiting jobs, and as a
 * busy worker.
 *
 *   node dist/benchmarks/process/memory.js [--checkout <a built checkout>]
 *
 * One process leads and writes, and another one only follows. With `checkout`, that checkout is
 * measured too.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { JOBS, MeasuredProcess, WRITES, ZNODES } from './memory-process.js'
import { machineLine, printTable } from '../harness/report.js'

const IDLE_MS = 20_000
const BUSY_ROUNDS = 30
const MIB = 1024 * 1024
const ROWS = [
  ['after join', '25'],
  [`${IDLE_MS / 1000} s after ${WRITES.toLocaleString('en')} writes of 1 KiB, tiny state`, '60'],
  [`then with ${ZNODES.toLocaleString('en')} znodes of 100 B`, '115'],
  ['the most at any time', ''],
] as const

/** Returns the bytes of the writer and of the follower, for each row. */
async function measure(checkout: string): Promise<number[][]> {
  const dir = await mkdtemp(join(tmpdir(), 'vivarium-bench-'))
  const [writer, follower] = [new MeasuredProcess(), new MeasuredProcess()]
  const both = (task: 'resident' | 'most'): Promise<number[]> =>
    Promise.all([writer.ask(task), follower.ask(task)])
  try {
    const rows = [[await writer.join(checkout, dir), await follower.join(checkout, dir)]]
    for (const task of ['write', 'fill'] as const) {
      await writer.ask(task)
      await follower.ask('sync')
      await delay(IDLE_MS)
      rows.push(await both('resident'))
    }
    return [...rows, await both('most')]
  } finally {
    await Promise.all([writer.end(), follower.end()])
    await rm(dir, { recursive: true, force: true })
  }
}

/** @param use Gets three processes in one directory, and their bytes together after `join`. */
async function withThree(
  checkout: string,
  use: (all: readonly MeasuredProcess[], joinedBytes: number) => Promise<number>,
): Promise<number> {
  const dir = await mkdtemp(join(tmpdir(), 'vivarium-bench-'))
  const all = [new MeasuredProcess(), new MeasuredProcess(), new MeasuredProcess()]
  try {
    let bytes = 0
    for (const one of all) bytes += await one.join(checkout, dir)
    return await use(all, bytes)
  } finally {
    await Promise.all(all.map((one) => one.end()))
    await rm(dir, { recursive: true, force: true })
  }
}

/** Returns the bytes by which a waiting job grows three processes together. */
function measureJob(checkout: string, task: 'put' | 'putWithKeys'): Promise<number> {
  return withThree(checkout, async (all, joinedBytes) => {
    let bytes = -joinedBytes
    await all[0]!.ask(task)
    await Promise.all(all.map((one) => one.ask('sync')))
    await delay(IDLE_MS)
    for (const one of all) bytes += await one.ask('resident')
    return bytes / JOBS
  })
}

/** Returns the mean bytes of three workers that fill and drain a queue, once they are warm. */
function measureBusy(checkout: string): Promise<number> {
  return withThree(checkout, async (all) => {
    const samples: number[] = []
    for (let round = 0; round < BUSY_ROUNDS; round++) {
      await Promise.all(all.map((one) => one.ask('putRound')))
      const bytes = await Promise.all(all.map((one) => one.ask('drain')))
      if (round >= BUSY_ROUNDS / 2) samples.push(...bytes)
    }
    return samples.reduce((sum, bytes) => sum + bytes) / samples.length
  })
}

const { values } = parseArgs({ options: { checkout: { type: 'string' } } })
const checkouts = new Map([['', fileURLToPath(new URL('../../..', import.meta.url))]])
if (values.checkout !== undefined) checkouts.set('checkout: ', resolve(values.checkout))

console.log(`${machineLine()}\n\nResident MiB above a bare Node process.\n`)
const results: number[][][] = []
for (const checkout of checkouts.values()) results.push(await measure(checkout))
const titles = [...checkouts.keys()].flatMap((name) => [`${name}writes`, `${name}follows`])
printTable(
  [
    { title: 'a process that', width: 48 },
    ...[...titles, 'wanted'].map((title) => ({ title, width: title.length })),
  ],
  ROWS.map(([title, wanted], row) => {
    const cells = results.flatMap((rows) => rows[row]!.map((bytes) => (bytes / MIB).toFixed(0)))
    return [title, ...cells, wanted]
  }),
)

console.log(
  `\nResident KB of three processes for each of ${JOBS.toLocaleString('en')} waiting jobs.\n`,
)
for (const [name, checkout] of checkouts) {
  const plain = (await measureJob(checkout, 'put')) / 1000
  const keyed = (await measureJob(checkout, 'putWithKeys')) / 1000
  console.log(`${name}${plain.toFixed(1)}, and ${keyed.toFixed(1)} with an id and a key`)
}

console.log('\nResident MiB of a busy worker, whose jobs have ids and kept results.\n')
for (const [name, checkout] of checkouts)
  console.log(`${name}${((await measureBusy(checkout)) / MIB).toFixed(0)}`)
