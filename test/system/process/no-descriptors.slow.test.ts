/** The first call of a process loads code. It may lack descriptors, but the next one must work. */
import { execFile } from 'node:child_process'
import { readFileSync, readdirSync } from 'node:fs'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import type { ExecutionContext } from 'ava'
import { rootPath, slashed, temporaryDirectory } from '../../support.js'
import { onUnix } from '../../systems.js'

const test = onUnix.serial

const PRELUDE = `
import fs from 'node:fs'
import { createRequire } from 'node:module'
const require = createRequire(process.cwd() + '/')
const dir = process.argv[1]
const outcomeOf = (call) => call().then(() => 'done', (error) => error.code)
async function withFree(count, call) {
  const held = []
  try {
    for (;;) held.push(fs.openSync('/dev/null'))
  } catch {}
  for (const file of held.splice(0, count)) fs.closeSync(file)
  const outcome = await outcomeOf(call)
  for (const file of held) fs.closeSync(file)
  return outcome
}
/** Repeats the call with more and more free descriptors. Prints the first and the last outcome. */
async function repeat(call) {
  const outcomes = []
  while (outcomes.length < 100 && outcomes.at(-1) !== 'done')
    outcomes.push(await withFree(outcomes.length, call))
  console.log(outcomes[0], outcomes.at(-1))
}
`

async function run(t: ExecutionContext, program: string): Promise<string[]> {
  const script = 'ulimit -n 256; exec "$0" --input-type=module -e "$1" "$2"'
  const args = ['-c', script, process.execPath, PRELUDE + program, temporaryDirectory(t)]
  const { stdout } = await promisify(execFile)('sh', args, { cwd: rootPath('.') })
  return stdout.trim().split('\n')
}

const BUILDS = {
  'ES modules': "{ ...(await import('vivarium')), ...(await import('vivarium/admin')) }",
  CommonJS:
    "{ ...require('./dist/commonjs/index.js'), ...require('./dist/commonjs/admin/index.js') }",
}

for (const [name, library] of Object.entries(BUILDS)) {
  test(`open works once the process has descriptors again (${name})`, async (t) => {
    const program = `
      const { open } = ${library}
      // An unknown option is refused once the code is loaded.
      await repeat(() => open({ dir, unknown: 1 }).catch((error) => {
        if (error.code !== 'BAD_ARGUMENTS') throw error
      }))
      const call = async () => (await open({ dir })).close()
      console.log(await withFree(0, call), await outcomeOf(call))`
    const [loading, opening] = await run(t, program)
    t.is(loading, 'EMFILE done')
    t.regex(opening!, /^(?!done)\w+ done$/)
  })

  test(`backups and schedules work once the process has descriptors again (${name})`, async (t) => {
    const program = `
      const { backup, restore, open } = ${library}
      const shared = await open({ dir: dir + '/data' })
      await repeat(async () => shared.schedule('yearly', '0 0 1 1 *', () => {}))
      const save = () => backup(dir + '/data', dir + '/backup')
      console.log(await withFree(0, save), await outcomeOf(save))
      await shared.close()
      const load = () => restore(dir + '/backup', dir + '/restored', { afterToken: 'none' })
      console.log(await withFree(0, load), await outcomeOf(load))`
    t.deepEqual(await run(t, program), ['EMFILE done', 'EMFILE done', 'EMFILE done'])
  })
}

test('a peer is found once the process has descriptors again', async (t) => {
  const program = `
    const { loadPeer } = await import('./dist/lib/adapters/peer.js')
    await repeat(async () => loadPeer('socket.io'))`
  t.deepEqual(await run(t, program), ['EMFILE done'])
})

test('SQLite is found once the process has descriptors again', async (t) => {
  const program = `
    const { sqlite } = await import('./dist/lib/shell/storage/sqlite.js')
    await repeat(async () => sqlite())`
  t.deepEqual(await run(t, program), ['EMFILE done'])
})

test('a failed import is repeated, or its error asks for a restart', async (t) => {
  const url = pathToFileURL(rootPath('dist/lib/shell/platform/loading.js')).href
  const program = `
    const { lazyModule } = await import('${url}')
    fs.writeFileSync(dir + '/late.mjs', '')
    const late = () => import(dir + '/late.mjs')
    console.log(await withFree(0, late), await outcomeOf(late))
    console.log(await lazyModule(late)().then(() => 'done', (error) => error.code + error.message))`
  const [plain, lazy] = await run(t, program)
  const isRemembered = plain === 'EMFILE EMFILE'
  t.regex(lazy!, isRemembered ? /^INSTALLATION.*EMFILE.*Restart the process$/ : /^done$/)
})

// A command whose code cannot be loaded exits.
test('outside of the command, each dynamic import goes through lazyModule', (t) => {
  const lib = rootPath('lib')
  const names = readdirSync(lib, { recursive: true, encoding: 'utf8' }).map(slashed)
  const bare = /(?<!lazyModule\(\s*\(\) => )\bimport\('\./
  t.deepEqual(
    names
      .filter((name) => name.endsWith('.ts') && !name.startsWith('cli/'))
      .filter((name) => bare.test(readFileSync(`${lib}/${name}`, 'utf8'))),
    [],
  )
})
