/**
 * `npm run long -- planted [NAME or GROUP …]` plants one bug at a time in a copy of the build, and
 * runs the checks that must catch it. For a single bug it prints the whole violations.
 *
 * The exit code is 1 if a bug is stale or survives. A bug that only another seed than its recorded
 * one catches passes, and the new seed is printed.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expectProgress } from '../progress.js'
import type { Bug, Check } from './bug.js'
import { GROUPS } from './bugs/all.js'
import { BuildCopy } from './build-copy.js'
import { staleEdits } from './stale.js'

const names = process.argv.slice(2)
const bugs = names.length === 0 ? Object.values(GROUPS).flat() : names.flatMap(bugsNamed)
const folder = mkdtempSync(join(tmpdir(), 'vivarium-planted-'))
process.once('exit', () => rmSync(folder, { recursive: true }))
process.once('SIGINT', () => process.exit(130))

const stale = staleEdits(bugs, join(folder, 'edited'))
for (const problem of stale) console.log(`STALE ${problem}`)
if (stale.length > 0) process.exit(1)

const copy = new BuildCopy(join(folder, 'build'))
const failed: string[] = []
for (const bug of bugs) {
  const start = process.cpuUsage()
  console.log(`${bug.name}: ${bug.description}`)
  try {
    if (!(await isCaught(bug))) failed.push(bug.name)
  } catch (error) {
    console.log('  ITS CHECKS DID NOT RUN:', error)
    failed.push(bug.name)
  }
  const { user, system } = process.cpuUsage(start)
  console.log(`  ${((user + system) / 1e6).toFixed(1)} s of processor time`)
}
console.log(`${bugs.length - failed.length} of ${bugs.length} planted bugs were caught`)
if (failed.length > 0) {
  console.log(`not caught: ${failed.join(' ')}`)
  process.exitCode = 1
}
expectProgress('planted bugs', bugs.length)

function bugsNamed(name: string): readonly Bug[] {
  const found = Object.entries(GROUPS).flatMap(([group, members]) =>
    members.filter((bug) => group === name || bug.name === name),
  )
  if (found.length > 0) return found
  console.error(`expected a bug or one of ${Object.keys(GROUPS).join(', ')}, found ${name}`)
  return process.exit(2)
}

async function isCaught(bug: Bug): Promise<boolean> {
  let failures = 0
  for (const [index, { check, violation }] of (await copy.hunt(bug)).entries()) {
    const isNewSeed = describe(check) !== describe(bug.checks[index]!)
    const title = `${describe(check)}${isNewSeed ? ' (NEW SEED)' : ''}`
    const say = (text: string): void => console.log(`  ${title}: ${text}`)
    if (violation === undefined) {
      failures += 1
      say('SURVIVED, or only threw an error of the language')
    } else if (check.kind === 'failover' && !(await copy.passesWithoutBug(check))) {
      // No other run has the cases that these bugs choose.
      failures += 1
      say(`FAILS WITHOUT THE BUG: ${violation}`)
    } else {
      say(bugs.length === 1 ? violation : violation.split('\n')[0]!.slice(0, 160))
    }
  }
  return failures === 0
}

function describe(check: Check): string {
  if (check.kind === 'script' || check.kind === 'test') return `${check.kind} ${check.name}`
  if (check.kind === 'explorer') return `space ${check.space}`
  return `${check.kind === 'recipe' ? check.name : check.kind}, seed ${check.seed}`
}
