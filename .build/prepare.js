/**
 * Builds the published files. npm runs this after `npm ci` in a checkout, before it packs, and when
 * it installs the library from its git repository.
 */
import { execSync } from 'node:child_process'
import { rmSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { buildAddon } from './addon.js'
import { root } from './shared.js'

function isInstalled(name) {
  try {
    createRequire(import.meta.url).resolve(`${name}/package.json`)
    return true
  } catch {
    return false
  }
}

buildAddon()
if (['typescript', 'esbuild'].every(isInstalled)) {
  // Deletes old output, so that renamed files are not published. The next `npm run build` compiles
  // everything again.
  for (const old of ['lib', 'test', 'types', '.sources.json'])
    rmSync(join(root, 'dist', old), { recursive: true, force: true })
  execSync('tsc -p .build && node .build/bundle.js', { cwd: root, stdio: 'inherit' })
} else {
  console.log('vivarium is not built: that takes the devDependencies')
}
