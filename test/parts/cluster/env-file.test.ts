/** The file of `vivarium start --dotenv`. */
import { writeFileSync } from 'node:fs'
import test from 'ava'
import { replace } from '../../fake-process.js'
import { EnvFile } from '../../../lib/cli/workers/env-file.js'
import { temporaryDirectory } from '../../support.js'

const TEXT = 'A_1=ä\n \t\n  # OFF=1\nEMPTY= \nexport B_1 = "x y" # why\n  # a note\nC_1="1\n2"'

test('an env file gives the same variables however it was saved, or names the cause', (t) => {
  const dir = temporaryDirectory(t)
  const windows = `\ufeff${TEXT.replaceAll('\n', '\r\n')}`
  for (const saved of [TEXT, windows]) {
    writeFileSync(`${dir}/.env`, saved)
    t.deepEqual(new EnvFile(dir, '.env').read(), { A_1: 'ä', EMPTY: '', B_1: 'x y', C_1: '1\n2' })
  }
  for (const encoding of ['latin1', 'utf16le'] as const) {
    writeFileSync(`${dir}/.env`, TEXT, encoding)
    t.throws(() => new EnvFile(dir, '.env').read(), { message: /\.env is not UTF-8/ })
  }
})

test('a value keeps its text, or is refused with its name and without being shown', (t) => {
  const dir = temporaryDirectory(t)
  const read = (value: string): string | undefined => {
    writeFileSync(`${dir}/.env`, `A_1=${value}\nB_1=1\n`)
    return new EnvFile(dir, '.env').read()['A_1']
  }
  for (const [saved, value] of [
    ["'C:\\repo\\new'", 'C:\\repo\\new'],
    ['C:\\repo', 'C:\\repo'],
    ['"a\\nb # c" # why', 'a\nb # c'],
    [`'"Shop" <a@example.com>'`, '"Shop" <a@example.com>'],
    ["it's # why", "it's"],
  ] as const)
    t.is(read(saved), value)
  for (const [saved, message] of [
    ['"C:\\repo\\secret"', /carriage return/],
    ['"secret";', /text after it/],
    ['"secret', /no closing quote/],
    ['secret#word', /cut at a #/],
    ['"{"secret":"#fff"}"', /cut at a #/],
  ] as const) {
    const error = t.throws(() => read(saved), { code: 'USAGE', message })
    t.regex(error.message, /^A_1 in (?!.*secret)/)
  }
})

test.serial('the environment overrides the file, with a warning that shows no value', (t) => {
  const dir = temporaryDirectory(t)
  replace(t, process, 'env', { ...process.env, SAME: '1', OTHER: '1' })
  writeFileSync(`${dir}/.env`, 'SAME=1\nOTHER=secret\nNEW_1=2')
  const file = new EnvFile(dir, '.env')
  t.deepEqual(file.read(), { NEW_1: '2' })
  t.regex(file.warnings().join(), /^the environment of vivarium start overrides OTHER of .*\.env$/)
})

test('Node’s own flag causes a warning that names ours', (t) => {
  t.deepEqual(new EnvFile('/', undefined).warnings(), [])
  process.execArgv.push('--env-file=.env')
  t.regex(new EnvFile('/', undefined).warnings().join(), /--dotenv/)
  process.execArgv.pop()
})
