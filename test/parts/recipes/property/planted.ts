/**
 * Plants bugs in the recipes, one at a time in a copy of the compiled code, and runs the recipe's
 * property until a seed fails:
 *
 *   npm run long -- planted-recipes              all bugs, one after the other, and prints a table
 *   npm run long -- planted-recipes NAME         that bug, or all of that recipe
 *
 * If the text of a change is not found, that is an error: the list must be updated.
 */
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { BuildCopy } from '../../../simulation/plant.js'
import { expectProgress } from '../../../progress.js'
import { PLANTED } from './planted-list.js'
import type { PlantedBug } from './planted-list.js'

const SEEDS = 500

const copy = new BuildCopy()
const [, , wanted] = process.argv

console.log('| recipe | planted bug | caught by | seeds |\n|---|---|---|---|')
for (const planted of PLANTED) {
  if (wanted !== undefined && planted.name !== wanted && planted.recipe !== wanted) continue
  const change = { file: `recipes/${planted.file}`, edits: planted.edits }
  const { seed, violation } = await copy.withBug(change, (folder) => hunt(planted, folder))
  if (seed === undefined) process.exitCode = 1
  const { recipe, bug, name } = planted
  console.log(`| ${recipe} | ${bug} (${name}) | ${violation} | ${seed ?? SEEDS} |`)
}
expectProgress('planted bugs', copy.bugs)

function hunt(
  { recipe }: PlantedBug,
  folder: string,
): { readonly seed: string | undefined; readonly violation: string } {
  const run = join(folder, 'dist/test/parts/recipes/property/run.js')
  const args = [run, '--recipe', recipe, '--seeds', String(SEEDS), '--until-red']
  const { stdout, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' })
  if (stdout === '') throw new Error(`the property of ${recipe} did not run: ${stderr}`)
  const [, seed, violation] = /: seed (\d+): (.*)$/m.exec(stdout) ?? []
  return { seed, violation: violation ?? 'NOBODY' }
}
