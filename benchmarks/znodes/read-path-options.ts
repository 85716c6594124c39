/** The arguments of read-path.ts. A wrong one ends the process. */
import { parseArgs } from 'node:util'

const USAGE =
  'npm run bench -- read-path [--znodes 1000,10000] [--bytes 100] [--writes 0%] [--json]'
/** The benchmark holds about ten copies of the data. */
const DATA_BYTES_MAX = 2 ** 28

function refuse(message: string): never {
  console.error(`${message}\n\n${USAGE}`)
  return process.exit(2)
}

function integerOf(name: string, text: string, least: number, most: number): number {
  const number = Number(text)
  if (Number.isInteger(number) && number >= least && number <= most) return number
  return refuse(`expected an integer from ${least} to ${most} for --${name}, found '${text}'`)
}

function shareOf(text: string): number {
  const share = text.trim().endsWith('%') ? Number(text.replace('%', '')) / 100 : Number(text)
  if (share >= 0 && share <= 0.9) return share
  return refuse(`expected a share of up to 90% for --writes, such as 1% or 0.01, found '${text}'`)
}

const TEXT = { type: 'string' } as const
const OPTIONS = {
  znodes: { ...TEXT, default: '1000,10000' },
  bytes: { ...TEXT, default: '100' },
  writes: { ...TEXT, default: '0' },
  json: { type: 'boolean' },
  // These have no effect. `npm run bench -- all` passes its options to every benchmark.
  short: { type: 'boolean' },
  checkout: TEXT,
  'warm-up': TEXT,
  seconds: TEXT,
  jobs: TEXT,
  rounds: TEXT,
} as const

function parse(): Record<'znodes' | 'bytes' | 'writes', string> & { json?: boolean } {
  try {
    return parseArgs({ options: OPTIONS }).values
  } catch (error) {
    return refuse((error as Error).message)
  }
}

const values = parse()
if (/,0/.test(values.znodes))
  refuse(`commas separate the sizes of --znodes, found '${values.znodes}'`)

/** Ascending. */
export const sizes: readonly number[] = values.znodes
  .split(',')
  .map((text) => integerOf('znodes', text, 10, 1_000_000))
  .sort((left, right) => left - right)
export const valueBytes: number = integerOf('bytes', values.bytes, 2, 500_000)
export const writeShare: number = shareOf(values.writes)
export const isJson: boolean = values.json !== undefined

if (sizes.at(-1)! * valueBytes > DATA_BYTES_MAX)
  refuse(`expected at most 256 MiB of data, found ${sizes.at(-1)} znodes of ${valueBytes} bytes`)
