/**
 * `npm run quick -- [PATH …] [flags of AVA]`: builds, and runs the tests of these files or folders. Without a path it runs the
 * tests that need no real process. With `--watch` it runs them again after each change of a source file.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readdirSync, statSync, watch } from 'node:fs'
import { join, relative, resolve } from 'node:path'
import { AVA, BUILD, root, slashed } from './shared.js'

const SOURCES = ['lib', 'test', 'examples', 'benchmarks']
/** An editor saves a file in several steps. */
const SETTLE_MS = 200
const FLAGS_WITH_VALUE = new Set('--match -m --timeout -T --concurrency -c --config'.split(' '))

const given = process.argv.slice(2).filter((argument) => argument !== '--watch')
const flags = given.filter(isForAva)
// npm runs a script in the root, and tells where the command was typed.
const paths = given
  .filter((argument, index) => !isForAva(argument, index))
  .map((path) => relative(root, resolve(process.env.INIT_CWD ?? '.', path)))

function isForAva(argument, index) {
  return argument.startsWith('-') || FLAGS_WITH_VALUE.has(given[index - 1])
}

function below(folder) {
  return readdirSync(join(root, folder), { recursive: true }).map((name) => join(folder, name))
}

function builtTestsOf(path) {
  const isFolder = existsSync(path) && statSync(path).isDirectory()
  const tests = (isFolder ? below(path) : [path]).filter(
    (file) => file.endsWith('.test.ts') && existsSync(file),
  )
  if (tests.length > 0) return tests.map((file) => join('dist', file.replace(/\.ts$/, '.js')))
  console.error(
    `expected a file that ends with .test.ts, or a folder with such files, found ${path}`,
  )
  return process.exit(2)
}

async function succeeds(args, env = process.env) {
  const [code] = await once(
    spawn(process.execPath, args, { cwd: root, env, stdio: 'inherit' }),
    'exit',
  )
  return code === 0
}

async function buildAndTest() {
  const files = paths.flatMap(builtTestsOf)
  const env = { ...process.env, VIVARIUM_QUICK: '1' }
  return (await succeeds(BUILD)) && succeeds([AVA, ...files.map(slashed), ...flags], env)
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
