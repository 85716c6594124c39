/** The file of `vivarium start --dotenv`. */
import { writeFileSync } from 'node:fs'
import test from 'ava'
import { replace } from '../../fake-process.js'
import { EnvFile } from '../../../lib/cli/workers/env-file.js'
import { parseEnv } from '../../../lib/cli/workers/env-syntax.js'
import { temporaryDirectory } from '../../support.js'

const TEXT = 'A_1=ä\n \t\n  # OFF=1\nEMPTY= \nexport B_1 = "x y" # why\n  # a note\nC_1="1\n2"'

test('an env file gives the same variables however it was saved, or names the cause', (t) => {
  const dir = temporaryDirectory(t)
  const windows = `\ufeff${TEXT.replaceAll('\n', '\r\n')}`
  for (const saved of [TEXT, windows, Buffer.from(windows, 'utf16le')]) {
    writeFileSync(`${dir}/.env`, saved)
    t.deepEqual(new EnvFile(dir, '.env').read(), { A_1: 'ä', EMPTY: '', B_1: 'x y', C_1: '1\n2' })
  }
  writeFileSync(`${dir}/.env`, TEXT, 'latin1')
  t.throws(() => new EnvFile(dir, '.env').read(), { message: /^A_1 in .* is not UTF-8/ })
})

test('a value keeps its text, and each doubtful line is named by its number', (t) => {
  for (const [text, values, lines] of [
    ['A="The Shop" <shop@example.com> # why', ['"The Shop" <shop@example.com>'], [1]],
    ['A="{"color":"#fff"}"', ['{"color":"#fff"}'], []],
    ['A="a # b" c', ['"a # b" c'], [1]],
    ['A="x"; # why\nB=\'y\',#\nC="a";b', ['x', 'y', '"a";b'], [1, 2, 3]],
    ['A="open\nB=1\nC="x"', ['"open', '1', 'x'], [1]],
    ['A="say \\"hi\\" # now"', ['say \\"hi\\" # now'], []],
    ['A="C:\\repo\\"\nB="a\\nb"', ['C:\\repo\\', 'a\nb'], []],
    ["A='a\\n\n\nB=1'\nsecret\nC=`'\"`", ['a\\n\n\nB=1', `'"`], [4]],
    ['A="C:\\dir\\"\nB="#fff"', ['C:\\dir\\', '#fff'], []],
    ['A="key\nQQ==\nend";\nB="x"\u00a0# why\nB: secret', ['key\nQQ==\nend', 'x'], [1, 5]],
    ["A=pass#word\nB=#none\nC=it's # why", ['pass', '', "it's"], [1]],
    ['A: 1\nB:2\nmy secret=3\nexport C=\n=secret', [''], [1, 2, 3, 5]],
    ['A="a"; export X="x"\nB="b" Y="y"\nC="c";Z="z"', ['a', 'b', 'c'], [1, 2, 3]],
    ['A="a" // why\nB="b" ; why\nC="1\n#2\n3";', ['a', 'b', '1\n#2\n3'], [1, 2, 3]],
    ['A="a", "b"\nB="C:\\dir\\";', ['a", "b', 'C:\\dir\\'], [2]],
  ] as const) {
    const { variables, warnings } = parseEnv(text)
    t.deepEqual([...variables.values()], values, text)
    t.deepEqual(
      warnings.map((each) => Number(/^line (\d+) /.exec(each)?.[1])),
      lines,
      text,
    )
    t.notRegex(warnings.join(), /secret|Shop|pass/)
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
