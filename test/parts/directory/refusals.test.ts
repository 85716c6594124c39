/** The errors for a directory whose `ensemble.json` is damaged, too new, or marks it incomplete. */
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import * as file from '../../../lib/shell/directory/ensemble-file.js'
import { temporaryDirectory } from '../../support.js'

test('a damaged or newer ensemble.json is refused with its content or its format', (t) => {
  const dir = temporaryDirectory(t)
  const path = join(dir, 'ensemble.json')
  const good = { version: 4, size: 2 }
  const wrong: object[] = [{ version: 0 }, { version: '4' }]
  for (const name of ['size', 'formerSizes', 'resizedAt']) wrong.push({ [name]: null })
  const texts = wrong.map((change) => JSON.stringify({ ...good, ...change }))
  for (const text of [...texts, 'null', '7', 'x'.repeat(101)]) {
    writeFileSync(path, text)
    const message = `${path} is damaged: expected the ensemble's settings as JSON, found: ${text.replace(/(?<=^.{100}).+/, '…')}`
    t.throws(() => file.sizeOf(dir), { code: 'DAMAGED', message })
    t.deepEqual(file.incompleteIn(dir), [])
  }
  writeFileSync(path, '{"version":5}')
  const message = `${path} has format 5, but this version of Vivarium reads only formats up to 4: upgrade Vivarium`
  t.throws(() => file.sizeOf(dir), { code: 'NEWER_FORMAT', message })
  writeFileSync(path, `\ufeff${JSON.stringify(good)}`)
  t.deepEqual(file.sizesOf(dir), [2])
})

test('an incomplete directory names the command that was interrupted', (t) => {
  const dir = temporaryDirectory(t)
  const refuses = (rest: string) =>
    t.throws(() => file.checkComplete(dir), {
      code: 'DAMAGED',
      message: `${dir} is incomplete${rest}`,
    })
  file.markIncomplete(dir, [1])
  refuses(': a restore into it still runs or was interrupted. Run the same restore again')
  mkdirSync(join(dir, 'recovering-a'))
  refuses(
    ' and contains recovering-a, so a recovery may have been interrupted. Its databases may be in the directory and in before-recovery-…: copy them all into a new directory, the latter last, and look at it with `vivarium inspect`',
  )
  file.markIncomplete(dir, [1], { former: '../a', fresh: '../b', isCleared: false })
  refuses(': a recovery in it still runs or was interrupted. Run the same `vivarium recover` again')
  t.deepEqual(file.exchangeIn(dir), { former: 'a', fresh: 'b', isCleared: false })
  file.markComplete(dir, 1, [3])
  t.notThrows(() => file.checkNoRecovery(dir))
  t.deepEqual(file.sizesOf(dir), [3, 1])
})
