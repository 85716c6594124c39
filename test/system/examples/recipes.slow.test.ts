// Runs the examples of the recipes with real processes. Each exits with 0 only if its claims hold.
import test from 'ava'
import { writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { IS_WINDOWS } from '../../../lib/shell/platform/system.js'
import { PROGRAMS, patternOf, project } from './manual.js'
import { withoutSlowWarnings } from '../../support.js'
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

for (const { title, code, prints } of PROGRAMS) {
  test.serial(`the program of ${title} prints what the manual says`, async (t) => {
    t.timeout(180_000)
    const dir = project(t)
    writeFileSync(join(dir, 'try.mjs'), code)
    const program = new Program('try.mjs', [], dir)
    t.teardown(async () => {
      program.kill('SIGKILL')
      await program.ended
    })
    await t.notThrowsAsync(program.line(patternOf(prints)))
    if (/await (zk|shared)\.(close|drain)\(\)/.test(code))
      t.is((await program.ended).code, 0, program.output)
    t.notRegex(withoutSlowWarnings(program.output), /Warning/)
  })
}

/** A shutdown covers all sessions of its thread. The timer keeps a script alive for the signal. */
const SHUTDOWN = `
import { gracefulShutdown as installShutdown } from 'vivarium'
installShutdown(new Promise(() => {}), { cleanup: () => new Promise((resolve) => setTimeout(resolve, 100)) })
setInterval(() => {}, 1000)
`

for (const { title, code, prints } of PROGRAMS) {
  if (IS_WINDOWS || !title.startsWith('docs/guide/')) continue
  test.serial(`the program of ${title} exits with 0 under gracefulShutdown`, async (t) => {
    t.timeout(180_000)
    const dir = project(t)
    writeFileSync(join(dir, 'try.mjs'), SHUTDOWN + code)
    const program = new Program('try.mjs', [], dir)
    t.teardown(() => program.kill('SIGKILL'))
    await program.line(patternOf(prints))
    program.kill('SIGTERM')
    t.is((await program.ended).code, 0, program.output)
    t.notRegex(withoutSlowWarnings(program.output), /Warning/)
  })
}
