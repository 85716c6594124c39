/**
 * Writes the published files after `tsc`, which has written each module to `dist/lib`, for tests:
 *
 * - `dist/module`: the library as ES modules (modules.js).
 * - `dist/commonjs`: the library for tools that cannot load ES modules, such as Jest. Jest loads
 *   its modules anew for each test file, so this is one file.
 * - `shell/thread/replica-thread.bundle.cjs`: the replica's thread. It is in `dist/module`, also
 *   for `dist/commonjs`, and in `dist/lib`. Node starts a thread faster if its file is CommonJS.
 * - `cluster/worker.bundle.cjs`, in the same places: the file that `startWorkers` loads into its
 *   workers.
 * - `cli/lock/lock-guard.bundle.cjs`, in the same places: the program that `vivarium lock` starts.
 * - `cli/workers/disk-cleanup-process.bundle.cjs`, likewise: it runs after a failed reload.
 * - `app/archive/last-backup-thread.bundle.cjs`, in the same places: the thread of the last backup.
 * - `dist/module/examples/s3-archive.mjs`: that example, for projects without TypeScript.
 * - The declaration files, in `dist/module` and `dist/commonjs` (types.js).
 */
import { build } from 'esbuild'
import { mkdirSync, readFileSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { writeModules } from './modules.js'
import { commonjs, writeBundle } from './programs.js'
import { common, publicEntries, from, places, root, slashed } from './shared.js'

await writeModules()
await writeBundle('shell/thread/replica-thread')
await writeBundle('cluster/worker')
await writeBundle('cli/lock/lock-guard')
await writeBundle('cli/workers/disk-cleanup-process')
await writeBundle('app/archive/last-backup-thread')
await writeCommonjs(join(root, 'dist/commonjs'))
await build({
  ...common,
  format: 'esm',
  entryPoints: [join(root, 'examples/s3-archive.ts')],
  outfile: join(root, 'dist/module/examples/s3-archive.mjs'),
})
for (const folder of ['dist/module', 'dist/commonjs']) removeDocComments(join(root, folder))
await import('./types.js')

/** esbuild keeps those of class members, but only the declaration files need them. */
function removeDocComments(folder) {
  for (const name of readdirSync(folder, { recursive: true })) {
    if (!/\.c?js$/.test(name)) continue
    const file = join(folder, name)
    writeFileSync(
      file,
      readFileSync(file, 'utf8').replaceAll(/^ +\/\*\*\s(?:(?!\*\/)[^])*\*\/\n/gm, ''),
    )
  }
}

async function writeCommonjs(to) {
  rmSync(to, { recursive: true, force: true })
  // The modules of an entry point are loaded when a program requires that entry point.
  const getters = publicEntries.map((entry) => `get '${entry}'() { return require('./${entry}') }`)
  // A bundler may leave no __dirname. Then the place is unknown, as it is for import.meta.url.
  const own = places((place) => {
    const path = `require('node:path').join(__dirname, '../module/${place}')`
    return `(typeof __dirname === 'string' ? require('node:url').pathToFileURL(${path}).href : undefined)`
  })
  const licence = readFileSync(join(root, 'node_modules/devalue/LICENSE'), 'utf8')
  await build({
    ...commonjs,
    stdin: { contents: `module.exports = { ${getters.join(', ')} }`, resolveDir: from },
    outfile: join(to, 'all.js'),
    footer: { js: `/* This file includes the package devalue.\n\n${licence}*/` },
    plugins: [own],
  })
  writeFileSync(join(to, 'package.json'), '{ "type": "commonjs" }\n')
  for (const entry of publicEntries) {
    const all = slashed(relative(dirname(entry), 'all.js'))
    mkdirSync(dirname(join(to, entry)), { recursive: true })
    writeFileSync(
      join(to, entry),
      `module.exports = require('${all.startsWith('.') ? all : `./${all}`}')['${entry}']\n`,
    )
  }
}
