/**
 * Gives better-sqlite3 12 its binary in a checkout, if this Node needs that version
 * (lib/shell/storage/sqlite.ts).
 *
 * `allowScripts` in package.json denies the install script, because it compiles for minutes where
 * it cannot download, and newer Nodes never load the result.
 */
import { execSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { root } from './shared.js'

export function buildAddon() {
  const cwd = join(root, 'node_modules/better-sqlite3')
  const isNeeded = Number(process.versions.napi) < 10
  // For an installation from git, npm builds the package in a temporary clone, where no replica
  // runs.
  const isTemporary = /[\\/]_cacache[\\/]tmp[\\/]/.test(root)
  if (!isNeeded || isTemporary || !existsSync(cwd)) return
  if (existsSync(join(cwd, 'build/Release/better_sqlite3.node'))) return
  console.log(
    `better-sqlite3 12 downloads or compiles its binary for Node ${process.versions.node}`,
  )
  // The output is shown only after a failure, and must then name the cause.
  execSync('npm run install', { cwd, stdio: 'pipe', encoding: 'utf8', maxBuffer: Infinity })
}
