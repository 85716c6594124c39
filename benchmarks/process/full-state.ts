/**
 * The resident memory of one process that writes until its state is refused, and that of its next
 * start.
 *
 * The process runs in no container. It gets the heap that Node 20 chooses in 512 MiB, and the limit
 * that is the default there.
 */
import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join as pathOf } from 'node:path'
import { fileURLToPath } from 'node:url'
import { join } from 'vivarium'
import { codeOf } from '../../lib/core/base/kind.js'
import { ZNODE_BYTES } from '../../lib/core/tree/size.js'
import { fittingBytes } from '../../lib/shell/host/memory-limit.js'
import { heapCapacityBytes } from '../../lib/shell/memory/heap-capacity.js'
import { machineLine, printTable } from '../harness/report.js'

const MIB = 2 ** 20
const HEAP_FLAGS = ['--max-old-space-size=256', '--max-semi-space-size=1']
const PATH_BYTES = '/n0000000000'.length
const OUTSTANDING = 100

interface Case {
  readonly title: string
  readonly dataBytes: number
  /** Without it, only the heap limits the state. */
  readonly totalBytes?: number
}

interface Figures {
  readonly limitBytes: number
  readonly znodes: number
  readonly mostBytes: number
}

const CASES: readonly Case[] = [
  { title: 'as in 512 MiB, znodes of 10 KB', dataBytes: 10_000, totalBytes: 512 * MIB },
  { title: 'as in 512 MiB, znodes of 1 KB', dataBytes: 1000, totalBytes: 512 * MIB },
  { title: 'as in 512 MiB, znodes of 100 B', dataBytes: 100, totalBytes: 512 * MIB },
  { title: 'a heap of 256 MiB, znodes of 10 B', dataBytes: 10 },
]

async function measure({ dataBytes, totalBytes }: Case, dir: string): Promise<Figures> {
  const rowShare = ZNODE_BYTES / (ZNODE_BYTES + PATH_BYTES)
  const memory = { heapBytes: heapCapacityBytes(), processes: 1, copies: 2, rowShare }
  const size = { bytes: ZNODE_BYTES + PATH_BYTES + dataBytes, dataBytes }
  const maxStateBytes = totalBytes && fittingBytes({ ...memory, totalBytes }, size)
  const zk = await join({ dir, maxStateBytes, sessionTimeout: 60_000 })
  const data = Buffer.alloc(dataBytes, 'x')
  const fill = async (): Promise<void> => {
    try {
      for (;;) await zk.create('/n', data, { sequential: true })
    } catch (error) {
      if (codeOf(error) !== 'QUOTA_EXCEEDED') throw error
    }
  }
  await Promise.all(Array.from({ length: OUTSTANDING }, fill))
  const limitBytes = zk.replica.status().bytesLimit ?? 0
  const znodes = zk.existsSync('/')?.numChildren ?? 0
  await zk.close()
  return { limitBytes, znodes, mostBytes: process.resourceUsage().maxRSS * 1024 }
}

function rowOf(one: Case): string[] {
  const dir = mkdtempSync(pathOf(tmpdir(), 'vivarium-bench-'))
  const words = [...HEAP_FLAGS, fileURLToPath(import.meta.url), '--measure', one.title, dir]
  const run = (): Figures =>
    JSON.parse(execFileSync(process.execPath, ['--no-warnings', ...words], { encoding: 'utf8' }))
  try {
    const [first, next] = [run(), run()]
    const sizes = [first.limitBytes, first.mostBytes, next.mostBytes]
    const cells = sizes.map((bytes) => (bytes / MIB).toFixed(0))
    return [one.title, first.znodes.toLocaleString('en-US'), ...cells]
  } finally {
    rmSync(dir, { recursive: true, force: true })
  }
}

const [flag, title, dir = ''] = process.argv.slice(2)
const measured = flag === '--measure' ? CASES.find((one) => one.title === title) : undefined
if (measured === undefined) {
  console.log(`${machineLine()}\n`)
  const titles = ['znodes', 'limit MiB', 'most resident MiB', 'at the next start']
  const columns = titles.map((each) => ({ title: each, width: Math.max(each.length, 8) }))
  printTable([{ title: 'filled until it refuses', width: 34 }, ...columns], CASES.map(rowOf))
} else console.log(JSON.stringify(await measure(measured, dir)))
