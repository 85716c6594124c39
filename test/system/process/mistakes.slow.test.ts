/** Likely mistakes that only a real process shows. */
import { existsSync, readdirSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { COMMAND } from '../../parts/cli/support.js'
import { Child, programPath, temporaryDirectory } from '../../support.js'

const PROGRAM = programPath('system/process/mistakes-program.js')

for (const way of [
  'open',
  'onChange',
  'join',
  'catch',
  'stopped',
  'onError',
  'listener',
  'once',
  'close',
  'closeReplica',
  'drain',
  'elsewhere',
]) {
  test.serial(`a worker whose replica has failed ends with 1 (${way})`, async (t) => {
    const { code, stderr } = await Child.start(t, PROGRAM, [temporaryDirectory(t), way]).end()
    t.is(code, 1)
    t.regex(stderr, /this process ends with code 1: .*the thread of the replica/)
  })
}

for (const way of ['exitCode', 'again']) {
  test.serial(
    `a worker that chooses its end after a failure keeps its exit code (${way})`,
    async (t) => {
      const { code, stderr } = await Child.start(t, PROGRAM, [temporaryDirectory(t), way]).end()
      t.is(code, 0, stderr)
    },
  )
}

test.serial('a graceful shutdown after a failure of the replica ends with 1', async (t) => {
  const { code } = await Child.start(t, PROGRAM, [temporaryDirectory(t), 'shutdown']).end()
  t.is(code, 1)
})

test.serial('a ~ is refused in a new data directory, and else gets one warning', async (t) => {
  const cwd = temporaryDirectory(t)
  for (const dir of ['~/data', 'file:///data']) {
    const { stderr } = await Child.start(t, PROGRAM, [dir, 'again'], { cwd }).end()
    t.regex(stderr, /so it cannot be a new data directory/)
  }
  t.deepEqual(readdirSync(cwd), [])
  await Child.start(t, PROGRAM, ['old/data', 'again'], { cwd }).end()
  renameSync(join(cwd, 'old'), join(cwd, '~'))
  for (const [program, ...args] of [
    [PROGRAM, '~/data', 'again'],
    [COMMAND, 'inspect', '--dir=~/data'],
    [COMMAND, 'backup', '--dir=~/data', '~/backup'],
    [COMMAND, 'restore', '--after-token=none', '--dir=~/restored', '~/backup'],
  ]) {
    const { code, stderr } = await Child.start(t, program!, args, { cwd }).end()
    t.deepEqual([code, stderr.match(/only a shell expands the ~/g)?.length], [0, 1], stderr)
  }
  t.true(existsSync(join(cwd, '~/restored')))
})
