/** Fencing tokens grow from one restored or recovered ensemble to the next. */
import { existsSync, mkdirSync, readdirSync, renameSync, writeFileSync } from 'node:fs'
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

test('tokens grow from restore to restore if the former directory was moved aside', async (t) => {
  const { file } = await original(t)
  const dir = elsewhere(t)
  await restore(file, dir)
  await tokenIn(dir)
  const first = await tokenIn(dir)
  await t.throwsAsync(restore(file, dir), {
    code: 'NOT_EMPTY',
    message: /move the directory aside/,
  })
  renameSync(dir, `${dir}.old`)
  const { tokensAbove } = await restore(file, dir)
  const second = await tokenIn(dir)
  t.true(first < tokensAbove && tokensAbove < second)
  // A mount point cannot be moved, so its files go into a folder in it.
  const names = readdirSync(dir)
  mkdirSync(path(dir, 'old'))
  for (const name of names) renameSync(path(dir, name), path(dir, 'old', name))
  t.true((await restore(file, dir)).tokensAbove > second)
})

test('tokens grow from a restore on another machine to a recovery, and on to a restore nearby', async (t) => {
  const { dir, file } = await original(t)
  const other = elsewhere(t)
  await restore(file, other)
  const restored = await tokenIn(other)
  await recover(dir, 2, [1])
  const recovered = await tokenIn(dir)
  t.true(recovered > restored)
  renameSync(dir, `${dir}.old`)
  await restore(file, dir)
  t.true((await tokenIn(dir)) > recovered)
})

test('the records of other data and of other programs do not use up epochs', async (t) => {
  const { file } = await original(t)
  const dir = elsewhere(t)
  const texts = [JSON.stringify({ clusterId: 'f'.repeat(32), epoch: 500_000 }), 'null', '{']
  for (const [index, text] of texts.entries()) {
    mkdirSync(`${dir}.${index}`)
    writeFileSync(path(`${dir}.${index}`, 'restored.json'), text)
  }
  t.true((await restore(file, dir)).tokensAbove < 2000 * 2 ** 32)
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
  const { stdout } = await vivarium(['recover', ...survivor, '--after-token', hex])
  const [{ tokensAbove }] = jsonOf(stdout) as [{ tokensAbove: number }]
  t.true(seen < tokensAbove && tokensAbove < (await tokenIn(dir)))
})
