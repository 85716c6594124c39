/**
 * AVA's configuration. AVA starts a process for each test file, which takes longer than most tests that need no other process. So the
 * tests of each folder in `TOGETHER` share one process, unless the command line names files: those run alone.
 *
 * A file of such a folder has no hooks, no samples and no top-level `await`, its titles are unique in the folder, and a test that listens to events
 * of the process is serial.
 */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'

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
  'open',
  'link',
  'copy',
]
const TOGETHER = [
  ...PARTS.map((name) => `parts/${name}`),
  'simulation/model',
  'simulation/sim/checkers',
]

/**
 * The long files of each folder; `*` stands for all. `npm test` runs only their samples (test/sample.ts). The thorough run and CI have
 * all their tests. A run that names a file lacks only those that need `IS_THOROUGH`.
 */
const LONG = {
  'parts/adapters':
    'keyv limits logout outage socket.io socket-differential socket-releases differential/stores',
  'parts/admin': 'backup browser metrics recipes',
  'parts/cli':
    'directory directory-writes import inspect lock members moving operating parsers-fuzz serve serve-plan tls tree-lines waiting',
  'parts/client': 'bursts faulty-servers lost-answers older-state',
  'parts/cluster': 'loading serving start-workers starters',
  'parts/convert': 'apache fuzz',
  'parts/gateway': 'bounds cut fuzz/fuzz move reconfig requests',
  'parts/copy': 'copy',
  'parts/directory': 'slot-death',
  'parts/host': 'failing-disk introspection late-timers memory-limit',
  'parts/jute': 'jute-zookeeper',
  'parts/link': 'link',
  'parts/open': 'bursts',
  'parts/recipes':
    'answers growth made-anew rate-limiter-clients locks/clients locks/many-locks queue/queue-growth queue/queue-pace queue/queue-service sharing/keys-in-trouble sharing/large-store sharing/strangers',
  'parts/replica': 'early-views replaced-database slow-snapshot',
  'parts/storage':
    'backup-input crash-points failing-disk lost-wal out-of-memory process rot single-voter',
  'parts/testing': 'guide leftovers real-time time types',
  'parts/thread': 'memory-tricks query-server',
  'parts/transport': 'bad-input guests lines/slow-lines pairing send-queue tls unix',
  'parts/wire': 'long-lists',
  'simulation/explore': '*',
  'simulation/platform': '*',
  'simulation/sim': 'twice',
  'system/discover': '*',
  'system/disk': '*',
  'system/ensemble': '*',
  'system/examples': 'broker deploying examples readme recipes shop tutorial',
  'system/faults': '*',
  'system/install': '*',
  'system/interop': '*',
  'system/load': '*',
  'system/process': '*',
  'system/releases': '*',
  'system/soak': '*',
}

// The pattern of `--match` looks like one of files.
const areFilesNamed = process.argv.some(
  (argument, index, all) =>
    index >= 2 &&
    !argument.startsWith('-') &&
    /[/*]|\.js$/.test(argument) &&
    !['--match', '-m'].includes(all[index - 1]),
)

/** The build keeps the output of a file that was renamed, so the sources decide. */
function testsIn(folder) {
  const sources = readdirSync(`test/${folder}`, { recursive: true })
  return sources.flatMap((name) => /^(.*)\.test\.ts$/.exec(name.replaceAll('\\', '/'))?.[1] ?? [])
}

/** @returns Patterns that leave out the long files without a sample. */
function withoutLong([folder, names]) {
  return (names === '*' ? testsIn(folder) : names.split(' '))
    .filter(
      (name) => !readFileSync(`test/${folder}/${name}.test.ts`, 'utf8').includes("/sample.js'"),
    )
    .map((name) => `!dist/test/${folder}/${name}.test.js`)
}

/** Writes a test file that imports all others of the folder and its subfolders. @returns Patterns that select it instead of them. */
function together(folder) {
  const path = `dist/test/${folder}`
  const long = isShort ? (LONG[folder]?.split(' ') ?? []) : []
  const names = testsIn(folder).flatMap((name) => (long.includes(name) ? [] : `${name}.test.js`))
  writeFileSync(`${path}/together.js`, names.map((name) => `import './${name}'\n`).join(''))
  return [`!${path}/**/*.test.js`, `${path}/together.js`]
}

// Node parses these certificates at each start, which can double the cost of a small process. Only npm needs them (test/npm.ts).
if (process.env.NODE_EXTRA_CA_CERTS)
  process.env.VIVARIUM_TEST_CA_CERTS = process.env.NODE_EXTRA_CA_CERTS
delete process.env.NODE_EXTRA_CA_CERTS

const areTitlesNamed = process.argv.some((argument) => /^(-m$|--match)/.test(argument))
const isQuick = process.env.VIVARIUM_QUICK === '1' && !areFilesNamed

// These tests need the published files, which a run for coverage has replaced.
const bundled = process.env.VIVARIUM_COVERAGE === '1' ? ['!dist/test/system/install/*'] : []

const isWhole = process.env.VIVARIUM_THOROUGH === '1' || process.env.VIVARIUM_COVERAGE === '1'
const isShort = !areFilesNamed && !areTitlesNamed && !isWhole

const rankOf = (file) => (/(recipes|replica)\/together|sim\/sim\./.test(file) ? 0 : 1)

export default {
  files: [
    isQuick ? 'dist/test/simulation/golden/*.test.js' : 'dist/test/**/*.test.js',
    ...(areFilesNamed ? [] : TOGETHER.flatMap(together)),
    ...bundled,
    ...(isShort ? Object.entries(LONG).flatMap(withoutLong) : []),
  ],
  require: ['./dist/test/guard.js'],
  environmentVariables: isShort ? { VIVARIUM_SHORT: '1' } : {},
  // The longest files start first, so that no core is idle at the end.
  sortTestFiles: (left, right) => rankOf(left) - rankOf(right) || left.localeCompare(right),
  workerThreads: false,
  concurrency: 4,
  timeout: '120s',
}
