/**
 * Writes the files that stored-services.slow.test.ts opens into `stored/<version>/service/`. Run it
 * once for a release, and commit the result:
 * `npm run build && node dist/test/system/releases/write-stored-service.js VERSION [LIBRARY]`.
 * LIBRARY is the URL of the release's compiled `lib/`, by default today's.
 */
import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { programPath, rootPath } from '../../support.js'
import { TODAY } from './builds.js'
import { isSince, pack } from './service-forms.js'
import type { Form } from './service-forms.js'
import type { Task } from './service-program.js'
import type { Expected, Jobs, Reading } from './service-reading.js'

const [version, library = TODAY.library] = process.argv.slice(2) as [string, string?]
const output = rootPath(`test/system/releases/stored/${version}/service`)
if (existsSync(output)) throw new Error(`${output} exists, and a release's files must not change`)
/** The files record their path, so it names no user or machine. */
const work = `/tmp/vivarium-data-${version}`

function run(step: Task['step'], form: Form, jobs: Jobs = {}): unknown {
  const task: Task = { version, library, step, form, work, output, jobs }
  const args = [programPath('system/releases/service-program.js'), JSON.stringify(task)]
  const { signal } = spawnSync(process.execPath, args, { stdio: 'inherit', timeout: 120_000 })
  if (signal !== 'SIGKILL') throw new Error(`the step '${step}' of the form '${form}' has failed`)
  return JSON.parse(readFileSync(`${work}/result.json`, 'utf8'))
}

const forms: Form[] = ['only-voter', 'shared', 'listed']
if (isSince(version, '0.1.0')) forms.push('resized')
if (isSince(version, '0.3.0')) forms.push('instance', 'open')

mkdirSync(work)
try {
  for (const folder of ['files', 'archive']) mkdirSync(`${work}/${folder}`)
  const expected: Expected = {}
  if (isSince(version, '0.2.0')) run('crash', 'only-voter')
  for (const form of forms) {
    const writtenAt = Date.now()
    const jobs = run('write', form) as Jobs
    pack(`${work}/${form}`, `${output}/${form}-killed`)
    expected[form] = { writtenAt, jobs, reading: run('read', form, jobs) as Reading }
    if (form !== 'only-voter' || !isSince(version, '0.1.0')) continue
    expected.backup = { writtenAt, jobs, reading: run('restore', form, jobs) as Reading }
    expected.export = { writtenAt, jobs, reading: run('import', form, jobs) as Reading }
    pack(`${work}/files`, `${output}/files`)
  }
  writeFileSync(`${output}/expected.json`, `${JSON.stringify(expected, undefined, 1)}\n`)
} catch (error) {
  rmSync(output, { recursive: true, force: true })
  throw error
} finally {
  rmSync(work, { recursive: true, force: true })
}
