/**
 * Writes the published declaration files: only those that an entry point reaches, and without the
 * members that have the tag `@internal`.
 */
import { execFileSync } from 'node:child_process'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { TSC, publicEntries, root } from './shared.js'

const emitted = join(root, 'dist/types')
/**
 * TypeScript does not accept the declarations of an ES module for a CommonJS file, so each format
 * has a copy.
 */
const PUBLISHED = ['dist/module', 'dist/commonjs']
const COMMENT = /^ *\/\*[^]*?\*\//gm
const RELATIVE_IMPORT = /(?:from |import[ (])['"](\.[^'"]*)\.js['"]/g

const project = join(root, '.build/tsconfig.types.json')
execFileSync(process.execPath, [TSC, '-p', project], { stdio: 'inherit' })

const reached = new Set(publicEntries.map((entry) => join(entry.replace(/\.js$/, '.d.ts'))))
// The loop also visits the files that it adds.
for (const file of reached) {
  const text = readFileSync(join(emitted, 'lib', file), 'utf8')
  for (const [, path] of text.replace(COMMENT, '').matchAll(RELATIVE_IMPORT))
    reached.add(join(dirname(file), `${path}.d.ts`))
  for (const folder of PUBLISHED) {
    const copy = join(root, folder, file)
    mkdirSync(dirname(copy), { recursive: true })
    writeFileSync(copy, text)
  }
}
