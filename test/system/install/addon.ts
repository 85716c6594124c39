/**
 * Gives the projects of `npm run install-matrix` the binary of better-sqlite3 12, if this Node
 * needs that version.
 */
import { copyFileSync, mkdirSync, realpathSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'
import { rootPath } from '../../support.js'
import { ENV, said } from './commands.js'
import { SQLITE_PACKAGE } from './sqlite-package.js'

export const NEEDS_ADDON: boolean = SQLITE_PACKAGE === 'better-sqlite3'
const ADDON = 'build/Release/better_sqlite3.node'

/** Reuses the native addon of this checkout, because compiling it takes minutes. */
export function lendAddon(dir: string): void {
  if (!NEEDS_ADDON) return
  const own = realpathSync(join(dir, 'node_modules/vivarium'))
  const manifest = createRequire(join(own, 'package.json')).resolve('better-sqlite3/package.json')
  const to = join(dirname(manifest), ADDON)
  mkdirSync(dirname(to), { recursive: true })
  copyFileSync(rootPath(`node_modules/better-sqlite3/${ADDON}`), to)
}

/** Offers the addon to install scripts as a cached prebuilt binary. */
export async function lendPrebuilt(): Promise<void> {
  if (!NEEDS_ADDON) return
  const require = createRequire(rootPath('node_modules/better-sqlite3/package.json'))
  const prebuilt = require('prebuild-install/util')
  const { platform, arch } = process
  const pkg = require('./package.json')
  const url = prebuilt.getDownloadUrl({ pkg, platform, arch, 'tag-prefix': 'v' })
  process.env['npm_config_cache'] = ENV['npm_config_cache']
  const path = prebuilt.cachedPrebuild(url)
  mkdirSync(dirname(path), { recursive: true })
  await said(rootPath('node_modules/better-sqlite3'), 'tar', '-czf', path, ADDON)
}
