/** The temporary folders of saves that overlap. */
import { mkdirSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { inWorkFolder } from '../../../lib/app/archive/work-folder.js'
import { temporaryDirectory } from '../../support.js'

test('a save passes running saves, and removes only what a killed save of its slot has left', async (t) => {
  const dir = temporaryDirectory(t)
  const folders = () =>
    readdirSync(dir)
      .filter((name) => !name.includes('.lock'))
      .sort()
  const save = (use: () => Promise<void>) => inWorkFolder(dir, 'a-1', use)
  for (const name of ['a-1-7', 'a-11', 'a-2-2']) mkdirSync(join(dir, name))
  const check = async () => void t.deepEqual(folders(), ['a-1', 'a-1-2', 'a-1-3', 'a-11', 'a-2-2'])
  await save(() => save(() => save(check)))
  t.deepEqual(folders(), ['a-11', 'a-2-2'])
})
