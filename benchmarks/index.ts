/** `npm run bench`: the headline run, or the benchmarks that the arguments name. */
import { NAMES, runBenchmark } from './harness/benchmarks.js'
import { writeDocs } from './headline/docs.js'
import { PARTS } from './headline/parts.js'
import { runPublished, runShort } from './headline/run.js'

const PART_NAMES = PARTS.map(({ name }) => name)
const SIZED = ['restart', 'large-store']
const HELP = `npm run bench [-- --json FILE]       the read path and the headline rows, within three minutes
npm run bench -- all [options]       every benchmark, in about an hour
npm run bench -- NAME … [options]    some of ${NAMES.join(', ')}
npm run bench -- read-path [--znodes 1000,10000] [--bytes 100] [--writes 0%] [--json]
npm run bench -- NAME SIZE           ${SIZED.join(' or ')}, with that many znodes or keys
npm run bench -- publish [PART …]    the manual's figures, in about 15 minutes, or some of ${PART_NAMES.join(', ')}
npm run bench -- charts              redraws the manual's charts and tables from benchmarks/headline/results.json`

function refuse(message: string): never {
  console.error(`${message}\n\n${HELP}`)
  return process.exit(2)
}

function redraw(): void {
  try {
    writeDocs()
  } catch (error) {
    console.error((error as Error).message)
    process.exitCode = 1
  }
}

const given = process.argv.slice(2)
const hasSizes = SIZED.includes(given[0] ?? '') && /^\d+$/.test(given[1] ?? '')
const firstOption = hasSizes ? 1 : given.findIndex((word) => word.startsWith('--'))
/** Options and sizes follow the names, and each benchmark gets them. */
const options = firstOption < 0 ? [] : given.splice(firstOption)

if (options.includes('--help')) console.log(HELP)
else if (given.length === 0) {
  const [option, file] = options
  if (options.length > 0 && (option !== '--json' || options.length !== 2))
    refuse(
      `expected --json FILE, or a benchmark's name before its options, found ${options.join(' ')}`,
    )
  await runShort(file)
} else if (given[0] === 'publish') {
  const names = given.slice(1)
  const unknown = names.find((name) => !PART_NAMES.includes(name))
  if (unknown !== undefined) refuse(`expected the name of a part, found ${unknown}`)
  await runPublished(names, options)
  redraw()
} else if (given.join() === 'charts') redraw()
else {
  const names = given.flatMap((name) => (name === 'all' ? NAMES : name))
  const unknown = names.find((name) => !NAMES.includes(name))
  if (unknown !== undefined) refuse(`expected the name of a benchmark, found ${unknown}`)
  for (const name of names) await runBenchmark(name, options)
}
