/** Backups and exports of a member that has never had the state of its ensemble. */
import { readFileSync } from 'node:fs'
import { join as pathOf } from 'node:path'
import test from 'ava'
import { join } from 'vivarium'
import { backup } from 'vivarium/admin'
import { temporaryDirectory } from '../../support.js'
import { listed } from '../../system/listed.js'
import { vivarium } from './support.js'

test('an empty member is neither backed up nor exported, whether it runs or not', async (t) => {
  const root = temporaryDirectory(t)
  const file = pathOf(root, 'nightly.backup')
  const founded = await join({ dir: pathOf(root, 'founded') })
  await backup(founded, file)
  await founded.close()
  const bytes = readFileSync(file)

  for (const options of [listed(root, 1), { dir: pathOf(root, 'shared'), size: 3 }]) {
    const { dir } = options
    const empty = await join({ ...options, readWithoutLeader: true })
    t.teardown(() => empty.close({ timeout: 0 }))
    for (const isStopped of [false, true]) {
      if (isStopped) await empty.close({ timeout: 0 })
      for (const from of [dir, empty])
        await t.throwsAsync(backup(from, file), { code: 'STORAGE', message: /is empty/ })
      for (const command of [
        ['backup', file],
        ['export', '/'],
      ]) {
        const result = await vivarium([...command, '--dir', dir])
        t.like(result, { code: 1, stdout: '' })
        t.regex(result.stderr, /is empty/)
      }
      t.deepEqual(readFileSync(file), bytes)
      t.like(await vivarium(['ls', '--dir', dir, '/']), { code: 0 })
    }
  }
})
