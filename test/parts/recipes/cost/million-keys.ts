/**
 * Passes keys that live for a second through a `Store`, and then through `consume`, with a real
 * replica. Prints memory and znodes after each tenth. The exit code is 1 unless both level off and
 * no znode is left:
 *
 *   npm run long -- million-keys [--keys 1000000] [--rate 20000]
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join as joinPath } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { join } from '../../../../lib/index.js'
import { RateLimiter, Store } from '../../../../lib/recipes/index.js'
import { expectProgress } from '../../../progress.js'

const CALLS_AT_ONCE = 200
const STEPS = 10
const MIB = 1024 * 1024

const { values } = parseArgs({
  options: {
    keys: { type: 'string', default: '1000000' },
    rate: { type: 'string', default: '20000' },
  },
})
const dir = mkdtempSync(joinPath(tmpdir(), 'vivarium-keys-'))
const zk = await join({ dir })
try {
  const store = new Store(zk, '/store', { ttl: 1000 })
  const limiter = new RateLimiter(zk, '/limits', { limit: 5, interval: 1000 })
  await pass('/store', (key) => store.set(key, { user: key }))
  await pass('/limits', (key) => limiter.consume(key))
} finally {
  await zk.close()
  rmSync(dir, { recursive: true })
}

async function pass(path: string, use: (key: string) => Promise<unknown>): Promise<void> {
  const znodes = (): number => zk.existsSync(path)?.numChildren ?? 0
  const steps: { heap: number; znodes: number }[] = []
  const begun = performance.now()
  console.log(
    `| ${path}: keys | s | heap, MiB | resident, MiB | most znodes |\n|---|---|---|---|---|`,
  )
  for (let step = 1, keys = 0; step <= STEPS; step++) {
    let most = 0
    while (keys < (Number(values.keys) * step) / STEPS) {
      await Promise.all(Array.from({ length: CALLS_AT_ONCE }, () => use(`key-${keys++}`)))
      most = Math.max(most, znodes())
      const earlyMs = begun + (1000 * keys) / Number(values.rate) - performance.now()
      if (earlyMs > 0) await delay(earlyMs)
    }
    globalThis.gc?.()
    const { heapUsed, rss } = process.memoryUsage()
    steps.push({ heap: heapUsed, znodes: most })
    const row = [keys, (performance.now() - begun) / 1000, heapUsed / MIB, rss / MIB, most]
    console.log(`| ${row.map(Math.round).join(' | ')} |`)
    expectProgress('znodes in this tenth', most)
  }
  for (const name of ['heap', 'znodes'] as const) {
    const all = steps.map((step) => step[name])
    if (Math.max(...all.slice(STEPS / 2)) <= 1.5 * Math.max(...all.slice(0, STEPS / 2))) continue
    console.log(`${name}: the second half needs more than the first`)
    process.exitCode = 1
  }
  const ended = performance.now()
  while (znodes() > 0 && performance.now() - ended < 30_000) await delay(100)
  console.log(`${znodes()} znodes ${Math.round(performance.now() - ended)} ms after the last key\n`)
  if (znodes() > 0) process.exitCode = 1
}
