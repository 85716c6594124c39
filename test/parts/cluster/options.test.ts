// The options of `startWorkers`.
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import test from 'ava'
import { parseMemory } from '../../../lib/cli/workers/flags.js'
import { isForegroundScript } from '../../../lib/cli/workers/stop-signal.js'
import { checkWorkersOptions } from '../../../lib/cluster/options.js'

test('workers do not inherit a program that was given on the command line', (t) => {
  const { execArgv } = process
  t.teardown(() => void (process.execArgv = execArgv))
  for (const flags of [
    ['-e', 'run()'],
    ['--eval=run()'],
    ['-p', '-e', 'run()'],
    ['--input-type', 'module', '--eval', 'run()'],
    ['--input-type=module', '-e', 'run()'],
  ]) {
    process.execArgv = [...flags, '--no-warnings']
    const { program } = checkWorkersOptions({ exec: 'worker.js', dir: 'data' })
    t.deepEqual(program.execArgv, ['--no-warnings'])
  }
})

test('without a directory, workers get no variable that would make a client a replica', (t) => {
  const envOf = (options: object): unknown =>
    checkWorkersOptions({ exec: 'worker.js', ...options }).program.env
  t.deepEqual(envOf({ workers: 3 }), {})
  t.deepEqual(envOf({ size: 3 }), { VIVARIUM_SIZE: '3' })
})

test('`exec` may be a file URL as a string, which `import.meta.resolve` returns', (t) => {
  const path = resolve('my worker.js')
  for (const exec of ['my worker.js', pathToFileURL(path), pathToFileURL(path).href])
    t.is(checkWorkersOptions({ exec }).program.exec, path)
})

test('a file URL in `exec` may have a host or upper case, and an invalid one is refused by name', (t) => {
  const path = resolve('worker.js')
  const { pathname } = pathToFileURL(path)
  for (const exec of [`file://localhost${pathname}`, `FILE://${pathname}`])
    t.is(checkWorkersOptions({ exec }).program.exec, path)
  const invalid = ['file:///100%.js', 'file:///a%2Fb.js', 'file:///a%00.js']
  for (const exec of [...invalid, ...invalid.map((text) => new URL(text))])
    t.throws(() => checkWorkersOptions({ exec }), { code: 'BAD_ARGUMENTS', message: /'exec'/ })
})

test('invalid options for deployments are refused by name', (t) => {
  const invalid = { cwd: '', dotenv: '', minUptime: -1, maxRestartDelay: '1s', maxMemory: 500 }
  for (const [name, value] of Object.entries(invalid)) {
    t.throws(() => checkWorkersOptions({ exec: 'a.js', [name]: value }), {
      code: 'BAD_ARGUMENTS',
      message: new RegExp(`^option '${name}'`),
    })
  }
})

test('the options of earlier releases are refused by name', (t) => {
  for (const name of ['overlap', 'keepPortsOpen'])
    t.throws(() => checkWorkersOptions({ exec: 'a.js', [name]: true }), {
      code: 'BAD_ARGUMENTS',
      message: new RegExp(`'${name}'`),
    })
})

test('a memory limit may be typed in any usual form, but needs its unit', (t) => {
  for (const text of ['512M', '512m', ' 512 MB ', '0.5GiB', '524288k', '536870912'])
    t.is(parseMemory('--max-memory', text), 2 ** 29)
  for (const text of ['512', '', '1,5G', '-1G', '1T'])
    t.throws(() => parseMemory('--max-memory', text), { message: /^--max-memory .*as in 500M/ })
})

test('only a script that runs the command in the foreground ties it to its shell', (t) => {
  for (const script of [
    'vivarium',
    '"vivarium"',
    "'vivarium'",
    'tsc && vivarium start a.js 2>&1 | tee log',
  ])
    t.true(isForegroundScript(script), script)
  for (const script of ['', './deploy.sh', 'nohup vivarium start a.js &'])
    t.false(isForegroundScript(script), script)
})
