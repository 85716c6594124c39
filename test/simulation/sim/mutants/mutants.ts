/**
 * Planted bugs: each is a small change of the built library, made in a copy, that the simulator
 * must find within three minutes. After a build:
 *
 *   npm run long -- mutants              plants all, one after the other, and prints a table
 *   npm run long -- mutants NAME         plants that one
 *   npm run long -- mutants NAME --shrink  … and makes the first red seed as small as possible
 *
 * A change whose text is no longer found is an error: the list must follow the code.
 */
import { spawn } from 'node:child_process'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { expectProgress } from '../../../progress.js'
import { MUTANTS } from './mutant-list.js'
import type { Mutant } from './mutant-list.js'
import { BuildCopy } from '../../plant.js'
import { checkerOf } from '../report.js'

const MINUTES = 3

interface Verdict {
  /** The violation that was found first, `undefined` if none was. */
  readonly violation: string | undefined
  readonly seed: number
  readonly seeds: number
  readonly seconds: number
}

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { shrink: { type: 'boolean', default: false } },
})
const [wanted] = positionals
const copy = new BuildCopy()

console.log('| planted bug | caught by | seeds | s |\n|---|---|---|---|')
for (const mutant of MUTANTS) {
  if (wanted !== undefined && mutant.name !== wanted) continue
  try {
    await copy.withBug(mutant, (folder) => huntAndReport(mutant, folder))
  } catch (error) {
    process.exitCode = 1
    console.log(`| ${mutant.bug} (${mutant.name}) | STALE: ${String(error)} | | |`)
  }
}
expectProgress('planted bugs', copy.bugs)

async function huntAndReport(mutant: Mutant, folder: string): Promise<void> {
  const verdict = await hunt(mutant, folder)
  const { violation, seed, seeds, seconds } = verdict
  const checker = violation === undefined ? 'NOBODY' : checkerOf(violation)
  console.log(`| ${mutant.bug} (${mutant.name}) | ${checker} | ${seeds} | ${seconds.toFixed(1)} |`)
  if (violation === undefined) process.exitCode = 1
  else if (wanted !== undefined) console.log(`seed ${seed}: ${violation}`)
  if (values.shrink && violation !== undefined) await run(folder, ['--shrink', String(seed)], print)
}

/** Runs brisk seeds from 1 on all cores, until one fails or the time is up. */
async function hunt({ needs = [] }: Mutant, folder: string): Promise<Verdict> {
  const start = performance.now()
  let found: RegExpExecArray | null = null
  let seeds = 0
  await run(
    folder,
    [
      '--minutes',
      String(MINUTES),
      '--from',
      '1',
      '--brisk',
      '--until-red',
      '--needs',
      needs.join(),
    ],
    (line) => {
      // A seed that runs out of real time may only show a busy machine.
      found ??= /^seed (\d+): (?!hang: no answer within)(.*)$/.exec(line)
      seeds = Number(/^\d+ s: (\d+) seeds/.exec(line)?.[1] ?? seeds)
    },
  )
  const [, seed, violation] = found ?? []
  return { violation, seed: Number(seed), seeds, seconds: (performance.now() - start) / 1000 }
}

/** The simulator of the copy. It ends with this process. */
function run(
  folder: string,
  args: readonly string[],
  onLine: (line: string) => void,
): Promise<void> {
  const command = [join(folder, 'dist/test/simulation/sim/run.js'), '--lifeline', ...args]
  const child = spawn(process.execPath, command, { stdio: ['pipe', 'pipe', 'inherit'] })
  let rest = ''
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    const lines = (rest + text).split('\n')
    rest = lines.pop() ?? ''
    for (const line of lines) onLine(line)
  })
  return new Promise((resolve) => {
    child.once('close', () => resolve())
  })
}

function print(line: string): void {
  console.log(line)
}
