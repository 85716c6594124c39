/**
 * The names of the benchmarks, and how one is started. Each has its own process, and so its own
 * heap.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import type { LocalRead, Rates } from './report.js'

/** The benchmarks of each folder. README.md says what they show. */
const FOLDERS = {
  open: ['calls', 'queue', 'job-results', 'web-requests', 'names'],
  recipes: ['redis', 'recipes-beside-redis', 'large-store', 'recipes'],
  znodes: ['read-path', 'write-path', 'read-write-mix', 'many-processes', 'links', 'client'],
  process: ['host-cost', 'memory', 'full-state', 'restart', 'handover'],
}

export const NAMES: readonly string[] = Object.values(FOLDERS).flat()

export interface BenchmarkOptions {
  /** Drops the benchmark's own tables. Errors still show. */
  readonly isQuiet?: boolean
  readonly onRecord?: (figures: Rates | LocalRead) => void
}

/** Resolves when the benchmark has ended. If it fails, this process exits. */
export async function runBenchmark(
  name: string,
  args: readonly string[],
  { isQuiet = false, onRecord }: BenchmarkOptions = {},
): Promise<void> {
  const [folder] = Object.entries(FOLDERS).find(([, names]) => names.includes(name))!
  const entry = fileURLToPath(new URL(`../${folder}/${name}.js`, import.meta.url))
  const child = spawn(process.execPath, [entry, ...args], {
    stdio: ['inherit', isQuiet ? 'ignore' : 'inherit', 'inherit', onRecord ? 'ipc' : 'ignore'],
  })
  if (onRecord !== undefined) child.on('message', onRecord)
  const [code] = await once(child, 'close')
  if (code !== 0) process.exit(1)
}
