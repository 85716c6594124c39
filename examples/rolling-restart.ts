/**
 * A deployment under load: eight processes, three of which vote, write all the time; each is
 * replaced by a new one, and no write fails.
 *
 *     node dist/examples/rolling-restart.js [processes]
 */
import cluster from 'node:cluster'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join as joinPath } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { ready, startWorkers } from 'vivarium/cluster'
import { join } from 'vivarium'

const WORKERS = Number(process.argv[2] ?? 8)
const SIZE = 3
/** The pause between two writes of a process. It leaves processor time for starting processes. */
const PAUSE_MS = 10

/** The counts that a process reports. */
interface Tally {
  readonly writes: number
  readonly failed: number
  /** The longest time between two successful writes. */
  readonly longestGapMs: number
}

if (cluster.isPrimary) await deploy()
else await write(process.env.VIVARIUM_DIR ?? '')

async function deploy(): Promise<void> {
  const dir = await mkdtemp(joinPath(tmpdir(), 'vivarium-example-'))
  try {
    const exec = new URL(import.meta.url)
    const options = { workers: WORKERS, dir, size: SIZE, exec, minUptime: 500 }
    await using workers = await startWorkers(options)
    // With so short a `minUptime`, `startWorkers` may resolve before a slow process calls `ready`.
    while (workers.status().some(({ state }) => state !== 'ready')) await delay(PAUSE_MS)
    const tallies = talliesOf(2 * WORKERS)
    console.log(`${WORKERS} processes write, ${SIZE} of them vote; each is replaced`)
    const start = performance.now()
    await workers.restart()
    const seconds = ((performance.now() - start) / 1000).toFixed(1)
    for (const worker of Object.values(cluster.workers ?? {})) worker?.send('tell')
    tell(await tallies, seconds)
  } finally {
    await rm(dir, { recursive: true })
  }
}

function tell(tallies: readonly Tally[], seconds: string): void {
  const writes = tallies.reduce((sum, tally) => sum + tally.writes, 0)
  const failed = tallies.reduce((sum, tally) => sum + tally.failed, 0)
  const gapMs = Math.max(...tallies.map(({ longestGapMs }) => longestGapMs))
  console.log(`all are new after ${seconds} s and ${writes} writes`)
  console.log(`${failed} failed writes, longest gap ${Math.round(gapMs)} ms`)
  if (failed > 0) process.exitCode = 1
}

/** Resolves when this many processes have reported. */
function talliesOf(processes: number): Promise<Tally[]> {
  const tallies: Tally[] = []
  return new Promise((resolve) => {
    cluster.on('message', (_, message: { readonly tally?: Tally }) => {
      if (message.tally !== undefined) tallies.push(message.tally)
      if (tallies.length === processes) resolve(tallies)
    })
  })
}

/** A worker: writes until it is told to end. */
async function write(dir: string): Promise<void> {
  let isLeaving = false
  let writes = 0
  let failed = 0
  let longestGapMs = 0
  const say = (): void => {
    process.send?.({ tally: { writes, failed, longestGapMs } satisfies Tally })
  }
  process.on('message', say)
  process.once('SIGTERM', () => {
    isLeaving = true
  })

  const zk = await join({ dir, size: SIZE })
  const path = await zk.create('/writer-', '', { sequential: true })
  ready()
  let last = performance.now()
  while (!isLeaving) {
    try {
      await zk.setData(path, String(writes))
      writes += 1
      longestGapMs = Math.max(longestGapMs, performance.now() - last)
      last = performance.now()
    } catch {
      failed += 1
    }
    await delay(PAUSE_MS)
  }
  say()
  await zk.close()
}
