/**
 * Writes `dist/module`: the library as ES modules, in few files. Node needs about a millisecond for
 * each file that it loads.
 *
 * esbuild divides modules by the entries that use them, which makes many small files. So what every
 * program needs is written first, as whole files: an entry with all that it imports. Later files
 * import these modules from there.
 */
import { build } from 'esbuild'
import { readFileSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join, relative, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { common, escapeToAscii, publicEntries, from, places, root, slashed } from './shared.js'

const to = join(root, 'dist/module')

/**
 * In the order in which a program loads them: at import, and for `join` before and after it has
 * started the replica's thread.
 */
const WHOLE = [
  ['index.js', 'session.js'],
  ['app/join/start-replica.js', 'thread.js'],
  ['app/join/replica-handle.js', 'replica.js'],
]

/**
 * Short jobs load only this entry. So it is one file, with its own copy of the few modules that it
 * shares with a replica.
 */
const CLIENT = 'client/index.js'

/** An allowance for the files of packages that Node reads together with ours. */
const PACKAGE_FILE_COUNT = 8

export async function writeModules() {
  rmSync(to, { recursive: true, force: true })
  const graph = await importsOf([...publicEntries, 'cli/index.js'])
  const files = filesOf(graph)
  /** Modules that are in a whole file, each with code that imports it from there. */
  const written = new Map()
  const options = {
    ...common,
    format: 'esm',
    plugins: [
      links(files, written),
      // All files with such modules are in one folder.
      places((place) => `import.meta.url?.replace(/[^/]*$/, '${place}')`),
    ],
  }
  for (const [entry, file] of WHOLE) {
    const modules = await exportsOf(closureOf(entry, graph).filter((path) => !written.has(path)))
    const contents = modules.map(({ path, names }) => {
      return `export { ${names.map(([name, unique]) => `${name} as ${unique}`).join(', ')} } from './${path}'`
    })
    // Other files import the exports of the entry by their original names.
    if (entry !== 'index.js') contents.push(`export * from './${entry}'`)
    const stdin = { contents: contents.join('\n'), resolveDir: from }
    await build({ ...options, stdin, outfile: join(to, file) })
    escapeToAscii(join(to, file))
    for (const { path, names } of modules) {
      const list = names.map(([name, unique]) => `${unique} as ${name}`).join(', ')
      written.set(path, `export { ${list} } from './${file}'`)
    }
  }
  const wholeFiles = [...WHOLE.map(([, file]) => file), files.get(CLIENT)]
  await build({
    ...options,
    entryPoints: [join(from, CLIENT)],
    outfile: join(to, files.get(CLIENT)),
    plugins: [links(files, new Map())],
  })
  const entryPoints = [...files]
    .filter(([, file]) => !wholeFiles.includes(file))
    .map(([path, file]) => ({ in: join(from, path), out: file.replace(/\.js$/, '') }))
  await build({ ...options, entryPoints, outdir: to, splitting: true })
  // `links` takes each importer for a file of the top folder. Only the preload of workers is not.
  const preload = join(to, files.get('cluster/worker.js'))
  writeFileSync(preload, readFileSync(preload, 'utf8').replaceAll(' from "./', ' from "../'))
  addFileCounts()
  for (const entry of publicEntries.filter((path) => path !== 'index.js')) {
    writeFileSync(
      join(to, files.get(entry).replace(/\.js$/, '.d.ts')),
      `export * from './${entry}'\n`,
    )
  }
}

/** Tells each `lazyModule` (lib/shell/platform/loading.ts) how many files its import reads. */
function addFileCounts() {
  const names = readdirSync(to).filter((name) => name.endsWith('.js'))
  const texts = new Map(names.map((name) => [name, readFileSync(join(to, name), 'utf8')]))
  const graph = new Map(
    [...texts].map(([name, text]) => [
      name,
      [...text.matchAll(/(?:from|^import) "\.\/([^"]+\.js)";$/gm)].map(([, path]) => ({ path })),
    ]),
  )
  for (const [name, text] of texts) {
    const counted = text.replaceAll(
      /\blazyModule\w*\(\s*\(\) => import\("\.\/([^"]+)"\)/g,
      (call, file) => `${call}, ${closureOf(file, graph).length + PACKAGE_FILE_COUNT}`,
    )
    if (counted !== text) writeFileSync(join(to, name), counted)
  }
}

/** Maps each entry point and each dynamically imported module to its published file. */
function filesOf(graph) {
  const later = [...graph.values()].flat().filter(({ isLater }) => isLater)
  return new Map([
    ...later.map(({ path }) => [path, path.replaceAll('/', '-')]),
    ...WHOLE.filter(([entry]) => entry !== 'index.js'),
    ...[...publicEntries, 'cli/index.js'].map((path) => {
      return [path, path.replace('/index.js', '.js').replaceAll('/', '-')]
    }),
    ['cluster/worker.js', 'cluster/worker.js'],
  ])
}

/** A plugin that redirects each import to the file that contains its module. */
function links(files, written) {
  return {
    name: 'links',
    setup({ onResolve, onLoad }) {
      // On Windows, the path of an entry point begins with a drive.
      onResolve({ filter: /^([./]|\w:)/ }, ({ path, kind, resolveDir, namespace, importer }) => {
        if (namespace === 'written') return { path, external: true }
        const module = slashed(relative(from, resolve(resolveDir, path)))
        if (kind === 'dynamic-import') return { path: `./${files.get(module)}`, external: true }
        if (!written.has(module)) return undefined
        // Each importer gets its own copy. Otherwise esbuild would write another file for the
        // shared one.
        const suffix = importer === '' ? '' : `?${slashed(relative(from, importer))}`
        return { path: module, suffix, namespace: 'written', sideEffects: false }
      })
      onLoad({ filter: /./, namespace: 'written' }, ({ path }) => ({ contents: written.get(path) }))
    },
  }
}

/** The modules that these entries load, at once or later, each with its own imports. */
async function importsOf(entries) {
  const { metafile } = await build({
    ...common,
    format: 'esm',
    entryPoints: entries.map((entry) => join(from, entry)),
    splitting: true,
    outdir: to,
    write: false,
    metafile: true,
  })
  const moduleOf = (path) => slashed(relative(from, resolve(path)))
  return new Map(
    Object.entries(metafile.inputs).map(([path, { imports }]) => [
      moduleOf(path),
      imports
        .filter(({ external }) => external !== true)
        .map((each) => ({ path: moduleOf(each.path), isLater: each.kind === 'dynamic-import' })),
    ]),
  )
}

/** The module and all that it loads at once. */
function closureOf(entry, graph) {
  const found = new Set([entry])
  for (const path of found) {
    for (const { path: next, isLater } of graph.get(path)) if (!isLater) found.add(next)
  }
  return [...found]
}

/**
 * Returns the exported names of each module, each with an alias that is unique among all these
 * modules.
 */
function exportsOf(paths) {
  return Promise.all(
    paths.map(async (path, number) => {
      const names = Object.keys(await import(pathToFileURL(join(from, path)).href))
      return { path, names: names.map((name) => [name, `${name}_${number}`]) }
    }),
  )
}
