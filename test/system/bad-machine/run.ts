/**
 * `npm run long -- bad-machine [--size 5] [--sides replicas,servers,apache] [--faults A,B]`: prints
 * a table of what each fault of `faults.ts` costs the healthy machines. Ends with 1 if the fault of
 * one machine takes a lock from a healthy process of a Vivarium ensemble, or fails a call there.
 */
import '../../guard.js'
import { loadavg } from 'node:os'
import { parseArgs } from 'node:util'
import { createBridge, enterNamespaces } from '../bridge.js'
import { compileShim } from '../faults/shim.js'
import { zooKeeperMissing } from '../interop/apache-zookeeper.js'
import { FAULTS } from './faults.js'
import { Machine } from './machine.js'
import { measure } from './measure.js'
import type { Cell } from './measure.js'
import { SIDES } from './sides.js'

function refuse(message: string): never {
  console.error(message)
  process.exit(2)
}

function choose<T>(flag: string, all: Readonly<Record<string, T>>, given: string | undefined): T[] {
  const names = Object.keys(all)
  return (given?.split(',') ?? names).map((name) =>
    names.includes(name)
      ? (all[name] as T)
      : refuse(`${flag} takes some of ${names.join()}, not '${name}'`),
  )
}

function timeText(ms: number): string {
  return ms < 1000 ? `${Math.round(ms)} ms` : `${(ms / 1000).toFixed(1)} s`
}

function cellText({ pauseMs, medianMs, lostLocks, heldLocks, errors, hasLeader }: Cell): string {
  return [
    pauseMs === Infinity ? 'no recovery' : `pause ${timeText(pauseMs)}`,
    medianMs === Infinity ? 'then no writes' : `then ${timeText(medianMs)}`,
    `${lostLocks} of ${heldLocks} locks lost`,
    `${errors.length} calls failed`,
    ...(hasLeader ? [] : ['no leader']),
  ].join(', ')
}

const { values } = parseArgs({
  options: {
    size: { type: 'string', default: '3' },
    sides: { type: 'string' },
    faults: { type: 'string' },
  },
})
if (!['3', '5'].includes(values.size)) refuse(`--size takes 3 or 5, not '${values.size}'`)
const sides = choose('--sides', SIDES, values.sides)
const faults = choose('--faults', FAULTS, values.faults)
const apache = SIDES['apache']
const missing = sides.some((side) => side === apache) ? zooKeeperMissing() : undefined
if (missing !== undefined) refuse(`${missing}, or pass --sides replicas,servers`)

const dir = await enterNamespaces()
const shim = compileShim(dir) ?? refuse('this run needs the C compiler cc (Debian: gcc, libc6-dev)')
createBridge()
const clientMachine = await Machine.create(0, dir, shim)
const voters: Machine[] = []
for (let id = 1; id <= Number(values.size); id += 1)
  voters.push(await Machine.create(id, dir, shim))
// No program may write into the directory while it is deleted.
process.on('exit', () => [clientMachine, ...voters].forEach((machine) => void machine.reset()))
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1))

const rows = [
  ['Fault', ...sides.map(({ title }) => title)],
  ['---', ...sides.map(() => '---')],
]
const harms: string[] = []
for (const fault of faults) {
  const row = [fault.title]
  for (const side of sides) {
    const cell = await measure(side, fault, voters, clientMachine)
    const name = `${fault.title} (${side.title})`
    const codes = [...new Set(cell.errors)].map((code) => `; ${code}`).join('')
    console.log(`${name}: ${cellText(cell)}${codes}; machine load ${loadavg()[0]?.toFixed(1)}`)
    row.push(cellText(cell))
    const isJudged = side !== apache && fault.strikes !== 'all'
    if (isJudged && cell.lostLocks + cell.errors.length > 0) harms.push(name)
  }
  rows.push(row)
}
console.log(`\n${rows.map((row) => `| ${row.join(' | ')} |`).join('\n')}\n`)
for (const name of harms) console.log(`healthy processes were harmed: ${name}`)
if (harms.length > 0) process.exitCode = 1
process.exit()
