// A program does not load the parts of the library that it does not use, and may load some parts
// twice.
import test from 'ava'
import { readFileSync, statSync } from 'node:fs'
import { dirname, relative, resolve } from 'node:path'
import { rootPath, slashed } from '../support.js'

/**
 * Returns every file that `entry` imports, directly or not. `withDynamic` includes dynamic imports.
 */
function loadedWith(entry: string, withDynamic: boolean): string[] {
  const loaded = new Set<string>()
  const waiting = [entry]
  for (let path = waiting.pop(); path !== undefined; path = waiting.pop()) {
    if (loaded.has(path)) continue
    loaded.add(path)
    const source = readFileSync(path, 'utf8')
    const imports = /(?:from|import)\s*'(\.[^']+)'/g
    const dynamic = /(?:import\(|ownFile\()\s*'(\.[^']+\.c?js)'/g
    for (const pattern of withDynamic ? [imports, dynamic] : [imports]) {
      for (const [, specifier = ''] of source.matchAll(pattern)) {
        // A bundle has the same modules as its entry.
        waiting.push(resolve(dirname(path), specifier.replace('.bundle.cjs', '.js')))
      }
    }
  }
  return [...loaded].map((path) => slashed(relative(lib, path))).sort()
}

const lib = rootPath('dist/lib')

test('importing vivarium and calling join loads nothing of gateway, command line, recipes, cluster or testing', (t) => {
  const files = [
    ...loadedWith(resolve(lib, 'index.js'), false),
    ...loadedWith(resolve(lib, 'app/join/join.js'), true),
  ]
  t.deepEqual(
    files.filter((file) => /^(open|client)\//.test(file)),
    ['open/open.js'],
  )
  t.true(files.includes('shell/thread/replica-thread.js'))
  t.deepEqual(
    files.filter((file) => /^(gateway|cli|recipes|cluster|testing)\//.test(file)),
    [],
  )
})

test('importing vivarium loads neither the replica nor its storage before somebody joins', (t) => {
  const files = loadedWith(resolve(lib, 'index.js'), false)
  const bytes = files.reduce((sum, file) => sum + statSync(resolve(lib, file)).size, 0)
  t.log(`${files.length} files, ${bytes} bytes`)
  t.deepEqual(
    files.filter((file) =>
      /^(shell\/transport|core\/replica|core\/zab|gateway)\/|sqlite/.test(file),
    ),
    [],
  )
})

test('the library, its thread, a worker’s preload and the start of a command load no parser', (t) => {
  const files = [
    ...loadedWith(resolve(lib, 'index.js'), true),
    ...loadedWith(resolve(lib, 'cluster/worker.js'), true),
    ...loadedWith(resolve(lib, 'cli/index.js'), false),
  ]
  const parser = /(from |\()'(adler-32|dotenv|ms|properties-file\/parser)'/
  t.deepEqual(
    files.filter((file) => parser.test(readFileSync(resolve(lib, file), 'utf8'))),
    [],
  )
})

/** Finds the names of what differs between two copies of a module. */
const IDENTITIES = [
  /\binstanceof (?!ZooKeeperError\b)(\w+)/g,
  /\b(Symbol)\(/g,
  /(#\w+) in /g,
  /^(?:export )?let (\w+)/gm,
  /^(?:export )?const ([a-z]\w*) = (?:new (?!Log\b|TextDecoder\b)|\[|\{\})/gm,
  /^ +static (#?\w+)(?: =|;)/gm,
  /\.(?:of|tableOf)\(([A-Z]\w+)/g,
]

/** Each entry works with any number of copies. */
const HARMLESS = [
  // Each copy adds its own listener to a signal.
  'app/api/abort.js callbacksBySignal',
  // A warning about a credential may come once from each copy.
  'app/api/warning.js remembered',
  // Each copy has its own prefix for these numbers.
  'app/session/lifecycle/program-calls.js lastNumber',
  // Each copy sets the exit code for its own sessions.
  'app/session/unhandled-failure.js failures',
  // Buffers.
  'app/api/request-body.js slabs',
  'core/tree/digest.js block',
  'core/tree/digest.js blockWords',
  'shell/wire/slab.js treeSlabs',
  // Each copy limits its own lookups, as each thread does.
  'shell/dns/lookups.js pending',
  'shell/dns/lookups.js slowNames',
  'shell/dns/lookups.js slowQueue',
  // They only call the callbacks that their own copy has got.
  'shell/memory/live-heap.js collected',
  'shell/time/fallback-timers.js shared',
]

test('the modules that the published client repeats have no unlisted state or checks of identity', (t) => {
  const found = loadedWith(resolve(lib, 'client/index.js'), false)
    .filter((file) => !file.startsWith('client/'))
    .flatMap((file) => {
      const code = readFileSync(resolve(lib, file), 'utf8').replaceAll(/^ *(\/\/|\/?\*).*/gm, '')
      const matches = IDENTITIES.flatMap((pattern) => [...code.matchAll(pattern)])
      return matches.map(([, name]) => `${file} ${name}`)
    })
  t.deepEqual(found.sort(), HARMLESS.toSorted())
})
