/**
 * AVA's configuration. AVA starts a process for each test file, which takes longer than most tests that need no other process. So the
 * tests of each folder in `TOGETHER` share one process, unless the command line names files: those run alone.
 *
 * A file of such a folder has no hooks and no top-level `await`, its titles are unique in the folder, and a test that listens to events
 * of the process is serial.
 */
import { readdirSync, writeFileSync } from 'node:fs'

const PARTS = [
  'base',
  'protocol',
  'zab',
  'tree',
  'replica',
  'wire',
  'api',
  'session',
  'view',
  'recipes',
  'link',
  'copy',
]
const TOGETHER = [
  ...PARTS.map((name) => `parts/${name}`),
  'simulation/model',
  'simulation/sim/checkers',
]

/** Long runs of real processes. Only the thorough run and CI have them, unless the command line names them. */
const LONG = [
  'soak/soak',
  'faults/rounds',
  'load/torture',
  'load/large',
  'releases/upgrade',
  'interop/copied-recipes',
  'interop/connect',
  'interop/failover',
  'interop/cut-off',
  'interop/shared-paths',
  'interop/differential/differential',
  'interop/zk-cli',
  'disk/rot',
  'disk/interrupted-restore',
  'ensemble/members',
  'ensemble/catch-up',
  'ensemble/resize',
  'ensemble/strangers',
  'process/beside',
  'examples/recipes',
  'examples/tutorial',
].map((name) => `!dist/test/system/${name}.test.js`)

// The pattern of `--match` looks like one of files.
const areFilesNamed = process.argv.some(
  (argument, index, all) =>
    index >= 2 &&
    !argument.startsWith('-') &&
    /[/*]|\.js$/.test(argument) &&
    !['--match', '-m'].includes(all[index - 1]),
)

/** Writes a test file that imports all others of the folder and its subfolders. @returns Patterns that select it instead of them. */
function together(folder) {
  const path = `dist/test/${folder}`
  // The build keeps the output of a file that was renamed, so the sources decide.
  const sources = readdirSync(`test/${folder}`, { recursive: true })
  const names = sources
    .filter((name) => name.endsWith('.test.ts'))
    .map((name) => name.replace(/ts$/, 'js'))
  writeFileSync(`${path}/together.js`, names.map((name) => `import './${name}'\n`).join(''))
  return [`!${path}/**/*.test.js`, `${path}/together.js`]
}

// Node parses these certificates at each start, which can double the cost of a small process. Only npm needs them (test/npm.ts).
if (process.env.NODE_EXTRA_CA_CERTS)
  process.env.VIVARIUM_TEST_CA_CERTS = process.env.NODE_EXTRA_CA_CERTS
delete process.env.NODE_EXTRA_CA_CERTS

const isQuick = process.env.VIVARIUM_QUICK === '1' && !areFilesNamed

// These tests need the published files, which a run for coverage has replaced.
const bundled = process.env.VIVARIUM_COVERAGE === '1' ? ['!dist/test/system/install/*'] : []

const isShort =
  !areFilesNamed && process.env.VIVARIUM_THOROUGH !== '1' && process.env.VIVARIUM_COVERAGE !== '1'

export default {
  files: [
    isQuick ? 'dist/test/simulation/golden/*.test.js' : 'dist/test/**/*.test.js',
    ...(areFilesNamed ? [] : TOGETHER.flatMap(together)),
    ...bundled,
    ...(isShort ? LONG : []),
  ],
  require: ['./dist/test/guard.js'],
  workerThreads: false,
  concurrency: 4,
  timeout: '120s',
}
