// What a command does if its standard output is slow or broken.
import { spawnSync } from 'node:child_process'
import { closeSync, existsSync, openSync } from 'node:fs'
import test from 'ava'
import { rootPath } from '../../support.js'

test('a slow reader gets more than a million results, in their order', (t) => {
  const count = 1_100_000
  const program = `
    import { Output } from '${new URL('../../../lib/cli/output.js', import.meta.url).href}'
    const output = new Output(true)
    for (let n = 0; n < ${count}; n++) output.result(n)`
  const { status, stdout, stderr } = spawnSync(
    process.execPath,
    ['--input-type=module', '--eval', program],
    { encoding: 'utf8', maxBuffer: Infinity },
  )
  t.is(status, 0, stderr)
  t.true(stdout === Array.from({ length: count }, (_, n) => `${n}\n`).join(''))
})

const withFullDevice = existsSync('/dev/full') ? test : test.skip

withFullDevice('a command that cannot write its output says why', (t) => {
  const full = openSync('/dev/full', 'w')
  t.teardown(() => closeSync(full))
  const { status, stderr } = spawnSync(process.execPath, [rootPath('dist/module/cli.js'), '-V'], {
    encoding: 'utf8',
    stdio: ['ignore', full, 'pipe'],
  })
  t.is(status, 1)
  t.regex(stderr, /^vivarium: .*ENOSPC/)
})
