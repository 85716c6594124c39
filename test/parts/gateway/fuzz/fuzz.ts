/**
 * Runs the fuzzer for long:
 *
 *     npm run long -- fuzz --cases 200000 --seed 1 [--memory]
 *
 * The replica has its own thread and database, so the heap of this thread belongs to the gateway
 * and the View. With `--memory`, everything is in this thread, and the heap is not checked. The
 * exit code is 1 after a violation.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join as joinPath } from 'node:path'
import { parseArgs } from 'node:util'
import { join } from '../../../../lib/index.js'
import type { Session } from '../../../../lib/app/session/session.js'
import { ensemble } from '../../../virtual-time.js'
import { expectProgress } from '../../../progress.js'
import { fuzzDecoders } from './fuzz-decoders.js'
import { fuzzGateway } from './fuzz-gateway.js'

/**
 * Hostile clients create znodes, and the heap grows with them. The heap may grow by this factor
 * times their data and paths …
 */
const HEAP_PER_TREE = 5
/** … and additionally by this many MiB between a third of the run and its end. */
const GROWTH_MIB_MAX = 10

interface Place {
  readonly zk: Session
  readonly leave: () => Promise<void>
}

const { values } = parseArgs({
  options: {
    cases: { type: 'string', default: '200000' },
    seed: { type: 'string', default: '1' },
    memory: { type: 'boolean', default: false },
  },
})

process.on('uncaughtException', (error) => fail('uncaught', error))
process.on('unhandledRejection', (error) => fail('unhandled', error))

const [seed, cases] = [Number(values.seed), Number(values.cases)]
const start = performance.now()
console.log('decoders', fuzzDecoders(seed, cases))
const { zk, leave } = values.memory ? await inMemory() : await onDisk()
try {
  const totals = await fuzzGateway(zk, seed, cases)
  console.log('gateway', totals)
  expectProgress('hostile sessions', totals.connected, cases / 10_000)
  expectProgress('rounds of the healthy client', totals.neighbour.rounds, cases / 10_000)
  const { early, late } = totals
  const growth = late.heap - early.heap - HEAP_PER_TREE * (late.tree - early.tree)
  if (!values.memory && growth > GROWTH_MIB_MAX) fail('memory', `${growth} MiB more than before`)
} catch (error) {
  fail('violation', error)
}
await leave()
const residentMib = Math.round(process.memoryUsage.rss() / 2 ** 20)
console.log(`${Math.round((performance.now() - start) / 1000)} s, ${residentMib} MiB resident`)
// After a violation, some connections may still be open.
process.exit()

function fail(what: string, error: unknown): void {
  console.error(what, error)
  process.exitCode = 1
}

async function inMemory(): Promise<Place> {
  const world = await ensemble({ size: 1, time: 'real', seed })
  return { zk: await world.join(1), leave: () => world.close() }
}

async function onDisk(): Promise<Place> {
  const dir = mkdtempSync(joinPath(tmpdir(), 'vivarium-fuzz-'))
  const session = await join({ dir, size: 1 })
  const end = async (): Promise<void> => {
    await session.close()
    rmSync(dir, { recursive: true, force: true })
  }
  return { zk: session, leave: end }
}
