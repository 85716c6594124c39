/**
 * Good and broken reloads of `vivarium start` under requests and writes, in a state that is 70 %
 * full. The exit code is 1 if a request or a write fails, the limit falls, or memory or disk grow.
 *
 *   npm run long -- reloads [--reloads 20] [--workers 1] [--memory-mib 512] [--znode-bytes 10000]
 *                           [--unix-socket] [--only-good]
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { parseArgs } from 'node:util'
import { onSmallMachine } from '../../../benchmarks/harness/small-machine.js'
import '../../guard.js'
import { eventually, freePorts, pause, rootPath } from '../../support.js'
import { Load } from '../pm2/load.js'

const MIB = 2 ** 20
const RELEASES = ['crashes', 'good', 'good', 'killed', 'good'] as const
const CLI = rootPath('dist/module/cli.js')
/** The limit moves a little with the share of data in the state. */
const LIMIT_SHARE_MIN = 0.99
const GROWTH_MAX = 1.15

const { values } = parseArgs({
  options: {
    reloads: { type: 'string', default: '20' },
    workers: { type: 'string', default: '1' },
    'memory-mib': { type: 'string', default: '512' },
    'znode-bytes': { type: 'string', default: '10000' },
    'unix-socket': { type: 'boolean' },
    'only-good': { type: 'boolean' },
  },
})
for (const [name, value] of Object.entries(values)) {
  if (typeof value === 'boolean' || /^[1-9]\d*$/.test(value)) continue
  console.error(`--${name} must be a positive whole number, not ${value}`)
  process.exit(2)
}

const cwd = mkdtempSync(join(tmpdir(), 'vivarium-reloads-'))
const dir = join(cwd, 'data')
const address = values['unix-socket'] ? join(cwd, 'web.sock') : await freePorts(1)
const deploy = (release: string): void => writeFileSync(join(cwd, 'release'), release)
deploy('first')

const [unshare, ...small] = onSmallMachine(Number(values['memory-mib']), cwd)
const start = [CLI, 'start', rootPath('dist/test/system/reloads/service.js'), '--dir', dir]
const flags = [
  '--workers',
  values.workers,
  '--ready-timeout',
  '300000ms',
  '--',
  values['znode-bytes'],
  String(address),
]
const primary = spawn(unshare, [...small, process.execPath, ...start, ...flags], { cwd })
process.once('SIGINT', () => process.exit(1))
process.once('exit', () => {
  primary.kill('SIGKILL')
  rmSync(cwd, { recursive: true, force: true, maxRetries: 9 })
})

const faults: string[] = []
const writes: { limit: number; bytes: number }[] = []
let output = ''
for (const input of [primary.stdout, primary.stderr]) {
  createInterface({ input }).on('line', (line) => {
    const [word, limit, bytes] = line.split(' ')
    if (word === 'stored') writes.push({ limit: Number(limit), bytes: Number(bytes) })
    else if (word === 'failed') faults.push(`a write has ${line}`)
    else output += `${line}\n`
  })
}

/** The memory of the primary and its workers, without the files that they map. */
function memoryBytes(): number {
  const children = readFileSync(`/proc/${primary.pid}/task/${primary.pid}/children`, 'utf8')
  let sum = 0
  for (const pid of `${children}${primary.pid}`.split(' ')) {
    try {
      sum += Number(/RssAnon:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1] ?? 0)
    } catch {
      // The process has just exited.
    }
  }
  return sum * 1024
}

let peakBytes = 0
const sampler = setInterval(() => (peakBytes = Math.max(peakBytes, memoryBytes())), 100)
const print = (...cells: unknown[]): void =>
  console.log(cells.map((cell) => String(cell).padStart(10)).join(''))

type Row = Record<'limit' | 'memory' | 'disk' | 'databases', number>

/** Prints and returns the figures since the last call. */
async function measure(step: string): Promise<Row> {
  await pause(3000)
  const stored = writes.splice(0)
  if (stored.length === 0) faults.push(`no write was stored during the step '${step}'`)
  const limit = Math.min(...stored.map((write) => write.limit))
  const names = readdirSync(dir)
  const sizes = names.map((name) => statSync(join(dir, name), { throwIfNoEntry: false })?.size ?? 0)
  const [memory, disk] = [memoryBytes(), sizes.reduce((sum, size) => sum + size)]
  const databases = names.filter((name) => name.endsWith('.db')).length
  const bytes = [stored.at(-1)?.bytes ?? 0, limit, peakBytes, memory, disk]
  print(step, stored.length, ...bytes.map((each) => Math.round(each / MIB)), databases)
  peakBytes = 0
  return { limit, memory, disk, databases }
}

await eventually('the service starts', () => {
  if (primary.exitCode !== null) throw new Error(`the service has exited: ${output}`)
  return output.includes('started')
})
deploy('good')
await eventually('the state is filled', () => writes.length > 20, 300_000)
print('MiB', 'writes', 'state', 'limit', 'peak', 'memory', 'disk', 'databases')
const load = new Load(address)
const first = await measure('start')
const rows = [first]
for (let index = 0; index < Number(values.reloads); index += 1) {
  const release = values['only-good'] ? 'good' : RELEASES[index % RELEASES.length]!
  deploy(release)
  const reload = spawn(process.execPath, [CLI, 'reload', '--dir', dir], { stdio: 'ignore' })
  const [code] = await once(reload, 'exit')
  const row = await measure(release)
  const fail = (text: string): unknown => faults.push(`reload ${index + 1} ${text}`)
  if (code !== (release === 'good' ? 0 : 1)) fail(`has exited with ${code}`)
  if (row.limit < LIMIT_SHARE_MIN * first.limit) fail('has lowered the limit')
  // After the first good reload, one worker runs the voter beside its own replica, and the
  // database of the last old process waits for the next reload.
  const databasesMax = release === 'good' ? first.databases + 2 : rows.at(-1)!.databases
  if (row.databases > databasesMax) fail('has left a database behind')
  rows.push(row)
}
clearInterval(sampler)
await load.stop()
console.log(`${load.sent} requests, ${load.refused} refused, ${load.failures.length} failed`)
if (load.refused > 0) faults.push('a connection was refused')
faults.push(...load.failures.map((cause) => `a request has failed: ${cause}`))
const replaced = rows.slice(RELEASES.indexOf('good') + 1)
for (const name of ['memory', 'disk'] as const) {
  const peakOf = (some: Row[]): number => Math.max(...some.map((row) => row[name]))
  const [early, late] = [replaced.slice(0, RELEASES.length), replaced.slice(-RELEASES.length)]
  if (peakOf(late) > GROWTH_MAX * peakOf(early)) faults.push(`the ${name} has grown`)
}
primary.kill('SIGTERM')
const [exitCode] = await once(primary, 'close')
if (exitCode !== 0) faults.push(`the service has exited with ${exitCode}`)
console.log(faults.length === 0 ? 'passed' : [output, ...new Set(faults)].join('\n'))
process.exitCode = faults.length === 0 ? 0 : 1
