/**
 * A web service under a flood of keys, through a replica and through a client. The exit code is 1
 * if a process ends, or a request fails.
 *
 *   npm run long -- flood [--keys 3000000] [--heap-mib 256] [--through replica|client]
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import '../../guard.js'
import { expectProgress } from '../../progress.js'
import { flood } from './flood-load.js'

const { values } = parseArgs({
  options: {
    keys: { type: 'string', default: '3000000' },
    'heap-mib': { type: 'string', default: '256' },
    through: { type: 'string' },
  },
})
const ways = (['replica', 'client'] as const).filter((way) => way === (values.through ?? way))
if (ways.length === 0) throw new Error(`--through is replica or client, not ${values.through}`)
const root = mkdtempSync(join(tmpdir(), 'vivarium-flood-'))
process.once('exit', () => rmSync(root, { recursive: true, force: true, maxRetries: 9 }))
process.once('SIGINT', () => process.exit(1))

const log = (line: string): void => console.log(`${process.uptime().toFixed(0)} s: ${line}`)
for (const through of ways) {
  const [keys, heapMib] = [Number(values.keys), Number(values['heap-mib'])]
  const { faults, ...figures } = await flood({
    dir: join(root, through),
    through,
    keys,
    heapMib,
    log,
  })
  console.table({ [through]: figures })
  for (const fault of faults.slice(0, 20)) console.log(fault)
  if (faults.length > 0) process.exitCode = 1
  // One visit comes before the flood, and one after it.
  expectProgress('visits during the flood', figures.visits - 2, keys / 300_000)
}
