/**
 * `npm run quick -- [PATH …] [flags of AVA]`: builds, and runs the tests of these files or folders.
 * Without a path it runs the tests that need no real process. With `--watch` it runs them again
 * after each change of a source file.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readdirSync, statSync, watch } from 'node:fs'
import { join } from 'node:path'
import { BUILD, root } from './shared.js'

const SOURCES = ['lib', 'test', 'examples', 'benchmarks']
/** An editor saves a file in several steps. */
const SETTLE_MS = 200

const given = process.argv.slice(2).filter((argument) => argument !== '--watch')

function below(folder) {
  return readdirSync(join(root, folder), { recursive: true }).map((name) => join(folder, name))
}

async function succeeds(args) {
  const [code] = await once(spawn(process.execPath, args, { cwd: root, stdio: 'inherit' }), 'exit')
  return code === 0
}

async function buildAndTest() {
  return (await succeeds(BUILD)) && succeeds(['.build/test.js', '--pure', ...given])
}

async function runAfterEachChange() {
  const watched = new Set()
  let isChanged = true
  for (;;) {
    if (isChanged) {
      isChanged = false
      // Each folder has its own watcher, because Node 20 loses files in a recursive one.
      for (const path of SOURCES.flatMap((folder) => [folder, ...below(folder)])) {
        if (watched.has(path) || statSync(path, { throwIfNoEntry: false })?.isDirectory() !== true)
          continue
        watched.add(path)
        watch(path, (_, name) => (isChanged ||= !/^\.|~$/.test(name ?? '')))
      }
      await buildAndTest()
      console.log('Waiting for a change. Ctrl-C ends this.')
    }
    await new Promise((resolve) => setTimeout(resolve, SETTLE_MS))
  }
}

if (process.argv.includes('--watch')) await runAfterEachChange()
else process.exitCode = (await buildAndTest()) ? 0 : 1
