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

// `npm run bench -- all` passes the options of the other benchmarks too.
const OTHERS = ['short', 'checkout', 'warm-up', 'seconds', 'jobs', 'rounds']
const options = {
  znodes: { type: 'string', default: '1000,10000' },
  bytes: { type: 'string', default: '100' },
  writes: { type: 'string', default: '0' },
  json: { type: 'boolean' },
} as const
const { values } = parseArgs({ options, strict: false })
const unknown = Object.keys(values).find((name) => !(name in options || OTHERS.includes(name)))
if (unknown !== undefined) refuse(`expected one of the options below, found --${unknown}`)

/** Ascending. */
export const sizes: readonly number[] = String(values.znodes)
  .split(',')
  .map((text) => integerOf('znodes', text, 10, 1_000_000))
  .sort((left, right) => left - right)
export const valueBytes: number = integerOf('bytes', String(values.bytes), 2, 500_000)
export const writeShare: number = shareOf(String(values.writes))
export const isJson: boolean = values.json !== undefined

if (sizes.at(-1)! * valueBytes > DATA_BYTES_MAX)
  refuse(`expected at most 256 MiB of data, found ${sizes.at(-1)} znodes of ${valueBytes} bytes`)
