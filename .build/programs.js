/** Bundles a module that the library starts as a thread or a process. */
import { build } from 'esbuild'
import { copyFileSync, mkdirSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { common, escapeToAscii, from, root } from './shared.js'

export const commonjs = {
  ...common,
  format: 'cjs',
  alias: {
    // As CommonJS, only this file of msgpackr does not load its native addon
    // (lib/shell/wire/pack.ts).
    'msgpackr/pack': 'msgpackr/index-no-eval',
    // Jest cannot load this ES module. A path makes esbuild include it.
    devalue: join(root, 'node_modules/devalue/src/index.js'),
  },
}

export async function writeBundle(name) {
  const file = `${name}.bundle.cjs`
  await build({
    ...commonjs,
    entryPoints: [join(from, `${name}.js`)],
    outfile: join(from, file),
    define: { 'import.meta.url': 'ownUrl' },
    banner: { js: "const ownUrl = require('node:url').pathToFileURL(__filename).href" },
  })
  escapeToAscii(join(from, file))
  const copy = join(root, 'dist/module', file)
  mkdirSync(dirname(copy), { recursive: true })
  copyFileSync(join(from, file), copy)
}
