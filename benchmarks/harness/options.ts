/**
 * The arguments of a benchmark whose contenders take turns:
 *
 *   [--checkout <a built checkout>] [--warm-up 20] [--seconds 1] [--jobs 20000] [--rounds 3]
 *   [beginnings of rows]
 *
 * `--warm-up` is the time in seconds for which each contender runs the rows of a table beforehand.
 */
import { resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { WARM_MS } from './warm-up.js'

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    checkout: { type: 'string' },
    'warm-up': { type: 'string', default: String(WARM_MS / 1000) },
    seconds: { type: 'string', default: '1' },
    jobs: { type: 'string', default: '20000' },
    rounds: { type: 'string', default: '3' },
  },
})

function numberOf(name: keyof typeof values, least: number): number {
  const number = Number(values[name])
  if (Number.isFinite(number) && number >= least) return number
  console.error(`expected a number of at least ${least} for --${name}, found ${values[name]}`)
  return process.exit(2)
}

export const warmUpMs: number = numberOf('warm-up', 0) * 1000
export const runMs: number = Math.round(numberOf('seconds', 0.01) * 1000)
export const jobs: number = Math.floor(numberOf('jobs', 3))
export const rounds: number = numberOf('rounds', 1)
export const ownCheckout: string = fileURLToPath(new URL('../../..', import.meta.url))
export const otherCheckout: string | undefined = values.checkout && resolve(values.checkout)

/** The rows that the arguments choose. Exits if there is none. */
export function chosenOf<Row extends { readonly title: string }>(
  all: readonly Row[],
): readonly Row[] {
  if (positionals.length === 0) return all
  const chosen = all.filter(({ title }) => positionals.some((start) => title.startsWith(start)))
  if (chosen.length > 0) return chosen
  const titles = all.map(({ title }) => `'${title}'`).join(', ')
  console.error(`expected the beginning of one of ${titles}, found ${positionals.join(', ')}`)
  return process.exit(2)
}
