// Runs the examples of the recipes with real processes. Each exits with 0 only if its claims hold.
import test from 'ava'
import { readFileSync } from 'node:fs'
import { mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { Program } from './program.js'

const STORIES = {
  cron: /worker \d runs it with token/,
  'rate-limiter': /permits in \d+ ms/,
  'live-config': /then all say good day, good day, good day/,
  'work-queue': /job 13 was tried \d+ times/,
  shards: /its shards have passed on: \d+, 0, \d+/,
}

for (const [name, line] of Object.entries(STORIES)) {
  test.serial(`the example ${name} verifies its claims`, async (t) => {
    t.timeout(180_000)
    const file = fileURLToPath(new URL(`../../../examples/recipes/${name}.js`, import.meta.url))
    const program = new Program(file, [], tmpdir())
    t.teardown(() => program.kill('SIGKILL'))
    const { code } = await program.ended
    t.is(code, 0, program.output)
    t.regex(program.output, line)
  })
}

const root = fileURLToPath(new URL('../../../../', import.meta.url))
const manual = ['recipes', 'recipes/jobs', 'recipes/queue', 'recipes/counting']
  .map((name) => readFileSync(join(root, `docs/${name}.md`), 'utf8'))
  .join('')
const PROGRAMS = [...manual.matchAll(/```js\n(import [^]*?)```/g)].map(([, code = '']) => code)

/** The last line that each program of the manual must print, in their order. */
const SAID = [
  /^tick$/,
  /^the report of .*; token \d+$/,
  /^this process has shard 7; token \d+$/,
  /^to nobody failed: no such address$/,
  /^call 12$/,
]

test('each program of the manual has an expected last line in this test', (t) => {
  t.is(PROGRAMS.length, SAID.length)
})

for (const [index, line] of SAID.entries()) {
  test.serial(`program ${index + 1} of the manual runs as it is written, alone`, async (t) => {
    t.timeout(180_000)
    const dir = await mkdtemp(join(tmpdir(), 'vivarium-manual-'))
    await mkdir(join(dir, 'node_modules'))
    await symlink(root, join(dir, 'node_modules', 'vivarium'))
    await writeFile(join(dir, 'program.mjs'), PROGRAMS[index] ?? '')
    const program = new Program('program.mjs', [], dir)
    t.teardown(async () => {
      program.kill('SIGKILL')
      await program.ended
      await rm(dir, { recursive: true })
    })
    t.regex(await program.line(line), line)
  })
}
