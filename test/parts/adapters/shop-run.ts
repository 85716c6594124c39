/**
 * The shop under load, with a worker killed every three seconds. The exit code is 1 if a guarantee
 * is broken.
 *
 *   npm run long -- shop [--kills 40]
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import '../../guard.js'
import { expectProgress } from '../../progress.js'
import { loadShop } from './shop-load.js'

const { values } = parseArgs({ options: { kills: { type: 'string', default: '40' } } })
const kills = Number(values.kills)
if (!Number.isInteger(kills) || kills < 0) {
  console.error(`--kills must be a whole number, not ${values.kills}`)
  process.exit(2)
}
const dir = mkdtempSync(join(tmpdir(), 'vivarium-shop-'))
process.once('exit', () => rmSync(dir, { recursive: true, force: true, maxRetries: 9 }))
process.once('SIGINT', () => process.exit(1))

const log = (line: string): void => console.log(`${process.uptime().toFixed(0)} s: ${line}`)
const plan = { dir, kills, pauseMs: 3000, shoppers: 4, chatters: 12, log }
const { counts, faults } = await loadShop(plan)
console.table({ kills, ...counts })
for (const fault of faults.slice(0, 20)) console.log(fault)
console.log(
  faults.length > 0
    ? `${faults.length} faults`
    : 'No login was lost, no limit was exceeded, and no message was missing.',
)
process.exitCode = faults.length > 0 ? 1 : 0
for (const name of ['logins', 'refusals', 'messages', 'deliveries'] as const)
  expectProgress(name, counts[name], kills / 4)
expectProgress('killed leaders', counts['killed leaders'], kills / 10)
