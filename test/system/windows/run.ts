/**
 * Runs tests on a Windows Node under wine: `npm run long -- wine NODE.EXE [PATH …] [flags of AVA]`.
 * With only the first argument it runs the tests of this folder, with 50 kills.
 * docs/internals/windows.md says what to install.
 */
import { spawnSync } from 'node:child_process'
import {
  cpSync,
  existsSync,
  mkdtempSync,
  openSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join, resolve } from 'node:path'
import '../../guard.js'
import { rootPath } from '../../support.js'

/**
 * Wine 8 fails a connection that asks for keep-alive beforehand, as `fetch` does, and a write of
 * over 1,024 buffers.
 */
const PRELOAD = `const { prototype } = require('node:net').Socket
const { _writev } = prototype
prototype.setKeepAlive = function () { return this }
prototype._writev = function (all, done) {
  if (all.length <= 1024) return _writev.call(this, all, done)
  this._write(Buffer.concat(all.map(({ chunk, encoding }) => Buffer.from(chunk, encoding))), 'buffer', done)
}`

const [node = '', ...chosen] = process.argv.slice(2)
if (!existsSync(node)) {
  console.error(`expected the path of a Windows node.exe, 22.14 or later, found '${node}'`)
  process.exit(2)
}
const scratch = mkdtempSync(join(tmpdir(), 'vivarium-wine-'))
const cwd = join(scratch, 'checkout')
const log = join(scratch, 'log')
// Under wine, Node cannot write to a pipe of Linux.
const output = openSync(log, 'a')
const env = {
  ...process.env,
  ...(chosen.length === 0 && { VIVARIUM_THOROUGH: '1' }),
  WINEPREFIX: join(scratch, 'prefix'),
  WINEDEBUG: '-all',
  // Otherwise wine offers to download Mono and Gecko, and adds entries to the desktop's menu.
  WINEDLLOVERRIDES: 'mscoree=;mshtml=;winemenubuilder.exe=',
  INIT_CWD: '.',
  LC_ALL: 'C.UTF-8',
}

function run(command: string, ...args: string[]): void {
  const { status, error } = spawnSync(command, args, {
    cwd,
    env,
    stdio: ['ignore', output, output],
  })
  if (status !== 0) throw error ?? new Error(`${command} has ended with ${status}`)
}

try {
  const filter = (path: string): boolean => !['node_modules', '.git'].includes(basename(path))
  cpSync(rootPath(), cwd, { recursive: true, filter })
  const flags = ['--os=win32', '--cpu=x64', '--ignore-scripts', '--no-audit', '--no-fund']
  // Under Node 20, npm leaves better-sqlite3 13 out while it is optional.
  const { optionalDependencies, ...manifest } = JSON.parse(
    readFileSync(rootPath('package.json'), 'utf8'),
  )
  Object.assign(manifest.dependencies, optionalDependencies)
  writeFileSync(join(cwd, 'package.json'), JSON.stringify(manifest))
  run('npm', 'install', ...flags, '--loglevel=error')
  for (const name of ['package.json', 'package-lock.json']) cpSync(rootPath(name), join(cwd, name))
  run('wine', 'winecfg', '-v', 'win10')
  const tests = chosen.length > 0 ? chosen : ['test/system/windows']
  const preload = join(scratch, 'preload.cjs')
  writeFileSync(preload, PRELOAD)
  Object.assign(env, { NODE_OPTIONS: `--require "Z:${preload}"` })
  run('wine', resolve(node), '.build/test.js', ...tests)
} finally {
  spawnSync('wineserver', ['-k'], { env })
  console.log(readFileSync(log, 'utf8'))
  rmSync(scratch, { recursive: true, force: true, maxRetries: 5 })
}
