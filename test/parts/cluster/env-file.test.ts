/** The env files of the workers. */
import { rmSync, writeFileSync } from 'node:fs'
import test from 'ava'
import { replace } from '../../fake-process.js'
import { EnvFile } from '../../../lib/cluster/env-file.js'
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

test('a value keeps its text, whatever other lines and comments contain', (t) => {
  const dir = temporaryDirectory(t)
  for (const [saved, value] of [
    ["'C:\\repo\\new'", 'C:\\repo\\new'],
    ['C:\\repo', 'C:\\repo'],
    ['"C:\\dir\\"\nB_1="b"', 'C:\\dir\\'],
    ['"a\\nb # c" # why', 'a\nb # c'],
    ['"#fff"# why', '#fff'],
    ['"b"# why', 'b'],
    ['"say \\"hi\\" # now"', 'say \\"hi\\" # now'],
    ['"{"a":"b"}" # why', '{"a":"b"}'],
    ['"key\nQQ==\n\n#end"', 'key\nQQ==\n\n#end'],
    [`'"Shop" <a@example.com>'`, '"Shop" <a@example.com>'],
    ["it's # why", "it's"],
    [' # none', ''],
    ['# none', ''],
    ['#', ''],
    ['"say \\"hi\\"\\nand go"', 'say \\"hi\\"\nand go'],
    ['"{\n \\"a\\": \\"b\\"\n}"', '{\n \\"a\\": \\"b\\"\n}'],
    ['b\n# A_1=b#c', 'b'],
    [`'"b"'\n# A_1="b"`, '"b"'],
  ] as const) {
    writeFileSync(`${dir}/.env`, `A_1=${saved}\nC_1=1`)
    t.like(new EnvFile(dir, '.env').read(), { A_1: value, C_1: '1' }, saved)
  }
})

test('a line that would be skipped or misread is refused by its number, and is not shown', (t) => {
  const dir = temporaryDirectory(t)
  const read = (line: string): unknown => {
    writeFileSync(`${dir}/.env`, `B_1="1\r\n2"\r\n\r\n${line}\r\nC_1="1"\r\n`)
    return new EnvFile(dir, '.env').read()
  }
  for (const line of [
    'A_1 secret',
    'set A_1=secret',
    'A_1="secret";',
    'A_1 = "secret";',
    'A_1="secret" D_1="b"',
    'A_1="secret',
    'A_1=secret#word',
    'A_1 = secret#word',
    'A_1=#secret',
    'A_1="{"secret":"#fff"}"',
  ])
    t.throws(
      () => read(line),
      { code: 'BAD_ARGUMENTS', message: /^line 4 of \S+ is (?!.*secret)/ },
      line,
    )
  t.throws(() => read('A_1="C:\\repo\\secret"'), {
    code: 'BAD_ARGUMENTS',
    message: /^A_1 in (?!.*secret).*carriage return/,
  })
  for (const next of ['D_1="#fff"', '\n export D_1 = "#fff"', '# as in "#fff"'])
    t.throws(() => read(`A_1="C:\\secret\\"\n${next}`), {
      code: 'BAD_ARGUMENTS',
      message: /^A_1 in (?!.*secret).*includes the next line/,
    })
})

test.serial(
  'the environment overrides the file, and only a change of such a value is stale',
  (t) => {
    const dir = temporaryDirectory(t)
    replace(t, process, 'env', { ...process.env, SAME: '1', OTHER: '1' })
    writeFileSync(`${dir}/.env`, 'SAME=0\nOTHER=2\nNEW_1=2')
    const file = new EnvFile(dir, '.env')
    t.deepEqual([file.read(), file.staleNames()], [{ NEW_1: '2' }, []])
    writeFileSync(`${dir}/.env`, 'SAME=1\nOTHER=3\nNEW_1=3')
    t.deepEqual(file.staleNames(), ['OTHER'])
    file.accept()
    t.deepEqual(file.staleNames(), [])
  },
)

for (const flags of ['--env-file=.env', '--env-file-if-exists .env', '-r dotenv/config'])
  test.serial(`with Node’s ${flags}, a changed or removed variable is stale`, (t) => {
    const dir = temporaryDirectory(t)
    replace(t, process, 'env', { ...process.env, A_1: '1', B_1: '1', C_1: '1' })
    replace(t, process, 'execArgv', flags.split(' '))
    writeFileSync(`${dir}/.env`, 'A_1=1\nB_1=1\nC_1=1')
    const file = new EnvFile(dir, undefined)
    writeFileSync(`${dir}/.env`, 'A_1=1\nB_1=2\nNEW_1=1')
    t.deepEqual(file.staleNames(), ['B_1', 'C_1'])
  })

test('an env file that is missing is named, at the start and for a later process', (t) => {
  const dir = temporaryDirectory(t)
  writeFileSync(`${dir}/.env`, '')
  const file = new EnvFile(dir, '.env')
  rmSync(`${dir}/.env`)
  t.throws(() => file.readForProcess(), {
    message: /^an unusable env file \(.*\.env cannot be read/,
  })
  t.throws(() => new EnvFile(dir, '.env'), {
    code: 'BAD_ARGUMENTS',
    message: /\.env cannot be read/,
  })
})
