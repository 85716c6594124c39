/**
 * `npm run coverage -- [arguments of AVA]`: runs the tests under c8, and writes a report into
 * `dist/coverage`.
 *
 * c8 cannot merge the counts of bundles. So for this run the published files only point to a copy
 * of the single modules. A process that is killed reports nothing.
 */
import { spawnSync } from 'node:child_process'
import { cpSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { AVA, BUILD, NPM, SOURCE_STAMPS, from, publicEntries, root } from './shared.js'

const THREAD = 'shell/thread/replica-thread.bundle.cjs'
const copy = join(root, 'dist/copy')

function run(...args) {
  return spawnSync(process.execPath, args, { cwd: root, stdio: 'inherit' }).status ?? 1
}

if (run(...BUILD) !== 0) process.exit(1)
rmSync(SOURCE_STAMPS)
writeFileSync(join(from, THREAD), "import('./replica-thread.js')\n")
writeFileSync(join(from, 'cluster/worker.bundle.cjs'), "require('./worker.js')\n")
cpSync(from, copy, { recursive: true })
for (const entry of [...publicEntries, 'cli/index.js']) {
  const published = entry.replace('/index.js', '.js').replaceAll('/', '-')
  writeFileSync(
    join(root, 'dist/module', published),
    `#!/usr/bin/env node\nexport * from '../copy/${entry}'\n`,
  )
}
// These tests need the published files, which this run has replaced.
const bundled = '!dist/test/system/install/*'
const chosen = process.argv.length > 2 ? process.argv.slice(2) : ['dist/test/**/*.test.js', bundled]
process.exitCode = run(NPM, 'exec', '--yes', '--', 'c8@12.0.0', 'node', AVA, ...chosen)
rmSync(copy, { recursive: true })
run(...BUILD)
