/**
 * Prints a Markdown table of how many keys and waiting jobs fit into a container with three
 * workers. It needs Linux and user namespaces.
 *
 *   npm run bench -- sizing [--memory-mib 512,1024,2048,4096,8192] [--kinds keys,jobs]
 *                           [--bytes 100]
 */
import { execFileSync, spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir, totalmem } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { machineLine } from '../harness/report.js'
import { onSmallMachine } from '../harness/small-machine.js'
import type { Figures } from './sizing-container.js'

const MIB = 2 ** 20
const CONTAINER = fileURLToPath(new URL('sizing-container.js', import.meta.url))
const TITLES: Readonly<Record<string, string>> = { keys: 'Keys', jobs: 'Waiting jobs' }
/** The workers can take more than the container's size, because nothing enforces it. */
const MACHINE_SHARE_MAX = 2 / 3
const MEASUREMENT_MS_MAX = 30 * 60_000

const { values } = parseArgs({
  options: {
    'memory-mib': { type: 'string', default: '512,1024,2048,4096,8192' },
    kinds: { type: 'string', default: 'keys,jobs' },
    bytes: { type: 'string', default: '100' },
  },
})

function checked(name: keyof typeof values, pattern: RegExp, expected: string): string {
  if (pattern.test(values[name])) return values[name]
  console.error(`expected ${expected} for --${name}, found ${values[name]}`)
  return process.exit(2)
}

const sizesMib = checked('memory-mib', /^[1-9]\d\d+(,[1-9]\d\d+)*$/, 'whole numbers from 100')
  .split(',')
  .map(Number)
const kinds = checked('kinds', /^(keys|jobs|keys,jobs)$/, 'keys, jobs or keys,jobs').split(',')
const bytes = checked('bytes', /^[1-9]\d+$/, 'a whole number from 10')

function measure(totalMib: number, kind: string): Figures {
  const folder = mkdtempSync(join(tmpdir(), 'vivarium-bench-'))
  try {
    const [unshare, ...small] = onSmallMachine(totalMib, folder)
    const words = [...small, process.execPath, CONTAINER, join(folder, 'data'), kind, bytes]
    return JSON.parse(
      execFileSync(unshare, words, {
        encoding: 'utf8',
        stdio: ['ignore', 'pipe', 'inherit'],
        timeout: MEASUREMENT_MS_MAX,
        // The heap is the one that Node.js chooses.
        env: { ...process.env, NODE_OPTIONS: '' },
      }),
    )
  } finally {
    rmSync(folder, { recursive: true, force: true, maxRetries: 9 })
  }
}

function limitOf(refusal: string): string {
  if (refusal.includes('of the heap')) return 'heap'
  if (refusal.includes('the queue is full')) return 'queue'
  return refusal.includes('A store gets at most') ? 'store' : 'state'
}

const mib = (size: number): string => `${Math.round(size / MIB).toLocaleString('en-US')} MiB`
const seconds = (ms: number): string => `${(ms / 1000).toFixed(ms < 9950 ? 1 : 0)} s`
const printRow = (cells: readonly string[]): void => console.log(`| ${cells.join(' | ')} |`)

function cellsOf(
  { count, refusal, peakBytes, startMs, cpuMs }: Figures,
  totalMib: number,
): string[] {
  const roundedDown = count - (count % 10 ** Math.max(String(count).length - 3, 0))
  return [
    `${roundedDown.toLocaleString('en-US')} (${limitOf(refusal)})`,
    peakBytes > totalMib * MIB ? `**${mib(peakBytes)}**` : mib(peakBytes),
    `${seconds(startMs)} (${seconds(cpuMs)})`,
  ]
}

function printSizes(): void {
  const titles = kinds.flatMap((kind) => [`${TITLES[kind]} (limit)`, 'Peak memory', 'Start (CPU)'])
  printRow(['Container', 'Node', 'Heap', ...titles])
  console.log(`|---|${'--:|'.repeat(2 + titles.length)}`)
  for (const totalMib of sizesMib) {
    const size = totalMib % 1024 === 0 ? `${totalMib / 1024} GiB` : `${totalMib} MiB`
    if (totalMib * MIB > MACHINE_SHARE_MAX * totalmem()) {
      console.error(`Skips ${size}, because this machine has too little memory.`)
      continue
    }
    const results = kinds.map((kind) => measure(totalMib, kind))
    const cells = results.flatMap((figures) => cellsOf(figures, totalMib))
    const major = String(Number.parseInt(process.versions.node))
    printRow([size, major, mib(results[0]!.heapBytes), ...cells])
  }
}

// Ctrl-C also ends the measurement, whose files this process must still remove.
process.on('SIGINT', () => process.exit(1))
console.log(`${machineLine()}\n`)
if (spawnSync('unshare', ['--map-root-user', '--mount', 'true']).status === 0) printSizes()
else console.log('Skipped, because it needs Linux and user namespaces.')
