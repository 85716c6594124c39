// The examples of docs/guide/testing.md and docs/reference/testing-your-application.md work as they
// are shown.
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Child, rootPath, temporaryDirectory } from '../../support.js'
import { shownFile, testFor, titles } from './guide.js'

/** A project with the shown service, this package, and AVA. */
function project(t: ExecutionContext): string {
  const dir = temporaryDirectory(t)
  mkdirSync(join(dir, 'node_modules'))
  symlinkSync(rootPath(), join(dir, 'node_modules', 'vivarium'))
  symlinkSync(rootPath('node_modules/ava'), join(dir, 'node_modules', 'ava'))
  writeFileSync(join(dir, 'package.json'), '{ "type": "module" }')
  writeFileSync(join(dir, 'office.js'), shownFile('office.js'))
  return dir
}

for (const name of ['signup.test.js', 'reminder.test.js']) {
  test(`the guide’s ${name} passes without a warning`, async (t) => {
    const dir = project(t)
    for (const file of ['signup.js', name]) writeFileSync(join(dir, file), shownFile(file))
    const options = { cwd: dir, execArgv: ['--test-reporter=tap'] }
    const { code, stdout, stderr } = await Child.start(t, join(dir, name), [], options).end()
    t.is(code, 0, stdout)
    t.regex(stdout, /^# pass 1$/m)
    t.notRegex(stderr, /VivariumWarning/)
  })
}

test('all tests of the example pass under node:test', async (t) => {
  const dir = project(t)
  writeFileSync(join(dir, 'office.test.js'), shownFile('office.test.js'))
  const path = join(dir, 'office.test.js')
  const { code, stdout } = await Child.start(t, path, [], {
    cwd: dir,
    execArgv: ['--test-reporter=tap'],
  }).end()
  t.is(code, 0, stdout)
  t.true(titles().length >= 4)
  for (const title of titles()) t.regex(stdout, new RegExp(`^ok \\d - ${title}`, 'm'))
})

test('the example’s tests fail if the service has the defect that they look for', async (t) => {
  const dir = project(t)
  // A service that does not check its session believes forever that it is the leader.
  const careless = shownFile('office.js').replace(
    'this.#session?.alive ? this.#token : undefined',
    'this.#token',
  )
  t.not(careless, shownFile('office.js'))
  writeFileSync(join(dir, 'office.js'), careless)
  writeFileSync(join(dir, 'office.test.js'), shownFile('office.test.js'))
  const path = join(dir, 'office.test.js')
  const { code, stdout } = await Child.start(t, path, [], {
    cwd: dir,
    execArgv: ['--test-reporter=tap'],
  }).end()
  t.is(code, 1)
  t.is(stdout.match(/^not ok/gm)?.length, 3, stdout)
  t.regex(stdout, /two in office/)
})

test('all tests of the example pass under AVA', async (t) => {
  const dir = project(t)
  const imports = "import test from 'ava'\nconst afterEach = test.afterEach.always"
  writeFileSync(join(dir, 'office.test.js'), testFor(imports))
  const config = { failWithoutAssertions: false, files: ['*.test.js'], timeout: '60s' }
  writeFileSync(join(dir, 'ava.config.js'), `export default ${JSON.stringify(config)}`)
  const ava = rootPath('node_modules/ava/entrypoints/cli.mjs')
  const env = { AVA_PATH: '' }
  const child = Child.start(t, ava, ['--serial', '--tap'], { cwd: dir, env })
  const { code, stdout, stderr } = await child.end(60_000)
  t.is(code, 0, stdout + stderr)
  t.is(stdout.match(/^ok /gm)?.length, titles().length, stdout)
})
