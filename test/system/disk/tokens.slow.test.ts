/** Fencing tokens grow from one restored or recovered ensemble to the next. */
import { existsSync } from 'node:fs'
import { join as path } from 'node:path'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { backup, restore } from '../../../lib/admin/index.js'
import { join } from '../../../lib/index.js'
import { Lock } from '../../../lib/recipes/index.js'
import { recover } from '../../../lib/app/tools/recover.js'
import { jsonOf, vivarium } from '../../parts/cli/support.js'
import { temporaryDirectory } from '../../support.js'

async function tokenIn(dir: string): Promise<number> {
  const zk = await join({ dir })
  try {
    return await new Lock(zk, '/lock').with(({ token }) => token)
  } finally {
    await zk.close()
  }
}

/** Returns a directory whose parent has no other entries, as on another machine. */
function elsewhere(t: ExecutionContext): string {
  return path(temporaryDirectory(t), 'data')
}

/** Returns a backup, and a directory in which replica 2 can survive replica 1. */
async function original(t: ExecutionContext): Promise<{ dir: string; file: string }> {
  const dir = elsewhere(t)
  const file = path(temporaryDirectory(t), 'backup')
  const zk = await join({ dir })
  await backup(zk, file)
  await zk.replica.reconfigure({ size: 2 })
  await zk.close()
  return { dir, file }
}

test('nothing is restored or recovered without a token or `none`', async (t) => {
  const { dir, file } = await original(t)
  const other = elsewhere(t)
  for (const args of [
    ['restore', '--dir', other, file],
    ['recover', '--dir', dir, '--id', '2', '--lost', '1'],
  ]) {
    const { code, stderr } = await vivarium(args)
    t.is(code, 2)
    t.regex(stderr, /--after-token N .* --after-token none/)
  }
  for (const options of [undefined, {}]) {
    // @ts-expect-error The token is missing.
    await t.throwsAsync(restore(file, other, options), { message: /'afterToken' must be/ })
  }
  t.false(existsSync(other))
})

test('tokens grow from restore to restore with the token of the former one', async (t) => {
  const { file } = await original(t)
  const [one, other] = [elsewhere(t), elsewhere(t)]
  await restore(file, one, { afterToken: 'none' })
  const afterToken = await tokenIn(one)
  const { tokensAbove } = await restore(file, other, { afterToken })
  t.true(afterToken < tokensAbove && tokensAbove < (await tokenIn(other)))
})

test('tokens grow from a restore on another machine to a recovery', async (t) => {
  const { dir, file } = await original(t)
  const other = elsewhere(t)
  await restore(file, other, { afterToken: 'none' })
  const restored = await tokenIn(other)
  await recover(dir, 2, [1])
  const recovered = await tokenIn(dir)
  t.true(recovered > restored)
})

test('both commands begin after the token that they are given, and refuse one that is none', async (t) => {
  const { dir, file } = await original(t)
  const seen = 700_000 * 2 ** 32 + 5
  const other = elsewhere(t)
  for (const wrong of ['1e9', '', '12.5', '9007199254740991']) {
    const { code } = await vivarium(['restore', '--dir', other, '--after-token', wrong, file])
    t.is(code, 2, wrong)
  }
  await t.throwsAsync(restore(file, other, { afterToken: -1 }), { code: 'BAD_ARGUMENTS' })
  t.false(existsSync(other))
  await vivarium(['restore', '--dir', other, '--after-token', ` ${seen}`, file])
  t.true((await tokenIn(other)) > seen)
  const survivor = ['--dir', dir, '--id', '2', '--lost', '1', '--json']
  const hex = `0X${seen.toString(16).toUpperCase()}`
  const { stdout } = await vivarium(['recover', '-y', ...survivor, '--after-token', hex])
  const [{ tokensAbove }] = jsonOf(stdout) as [{ tokensAbove: number }]
  t.true(seen < tokensAbove && tokensAbove < (await tokenIn(dir)))
})
