/** Runs tests in the instrumented copy. */
import { spawn } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { AVA } from '../shared.js'

const FAILURE = /^ {2}(✘ |Uncaught exception|Unhandled rejection)/

/**
 * Runs the tests of `files` in one process, one after another. Resolves with the first failure, or
 * with `undefined`. With `titles`, it runs only those, and ends at the first failure.
 *
 * @param code Follows the imports of the files.
 */
export async function runTests(dir, { files, titles = [], code = '', env, timeoutMs }) {
  const entry = join(dir, `dist/${randomUUID()}.js`)
  const imports = files.map((file) => `import './${file.replace(/\.ts$/, '.js')}'\n`)
  writeFileSync(entry, imports.join('') + code)
  const args = [AVA, entry, '--serial', '--no-color', ...titles.map((title) => `--match=${title}`)]
  const child = spawn(process.execPath, args, {
    cwd: dir,
    env: { ...process.env, ...env },
    stdio: ['ignore', 'pipe', 'ignore'],
    // A mutant may loop forever, and then would not notice the end of AVA.
    detached: true,
  })
  let failure
  const kill = () => {
    if (child.exitCode === null && child.signalCode === null)
      process.kill(-Number(child.pid), 'SIGKILL')
  }
  const timer = setTimeout(() => {
    failure ??= `no end within ${Math.round(timeoutMs / 1000)} s: ${files.join(' ')}`
    kill()
  }, timeoutMs)
  createInterface({ input: child.stdout }).on('line', (line) => {
    if (!FAILURE.test(line)) return
    failure ??= line.trim()
    if (titles.length > 0) kill()
  })
  process.once('exit', kill)
  const [status] = await once(child, 'close')
  process.off('exit', kill)
  clearTimeout(timer)
  rmSync(entry)
  return failure ?? (status === 0 ? undefined : `exit code ${status}`)
}
