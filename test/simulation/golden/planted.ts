/**
 * Shows that the scripts can fail. It plants one bug at a time in a copy of the built library. An
 * expectation of the bug's script must then fail; a different trace is not enough. Run
 * `node dist/test/simulation/golden/planted.js [name]`.
 */
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { expectProgress } from '../../progress.js'
import { PLANTED } from './planted-list.js'
import { PLANTED as EXPLORED } from '../explore/planted-list.js'
import { BuildCopy } from '../plant.js'

/** Returns the complaints of the script. */
function run(script: string, folder: string): string[] {
  const args = [join(folder, 'dist/test/simulation/golden/rewrite.js'), script]
  const { stdout, stderr, status } = spawnSync(process.execPath, args, {
    encoding: 'utf8',
    timeout: 60_000,
  })
  if (stdout === '' && status !== 0) throw new Error(`${script} did not run: ${stderr}`)
  return stdout.split('\n').filter((line) => line !== '' && !line.endsWith('has another trace'))
}

const wanted = process.argv[2]
const copy = new BuildCopy()
for (const { mutant, script } of PLANTED) {
  if (wanted !== undefined && mutant.name !== wanted) continue
  const complaints = await copy.withBug(mutant, (folder) => run(script, folder))
  const own = complaints.filter((line) => line.startsWith(`${script}.txt: expect `))
  console.log(`${mutant.name}: ${script}: ${own.length} expectations are red`)
  for (const line of own.slice(0, 2)) console.log(`  ${line.slice(script.length + 6, 200)}`)
  if (own.length > 0) continue
  console.log('  SURVIVED')
  process.exitCode = 1
}
// `npm run long -- planted NAME` passes the name to the explorer too.
if (!EXPLORED.some(({ name }) => name === wanted)) expectProgress('planted bugs', copy.bugs)
