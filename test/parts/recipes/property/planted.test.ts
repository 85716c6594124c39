/**
 * Each text that a planted bug replaces must occur once in the compiled code. Otherwise the list of bugs must be
 * updated.
 */
import test from 'ava'
import { readFileSync } from 'node:fs'
import { PLANTED } from './planted-list.js'
import { PROPERTIES } from './all.js'

for (const { name, recipe, file, edits } of PLANTED) {
  test(`the bug ${name} can still be planted`, (t) => {
    t.true(PROPERTIES.some((property) => property.name === recipe))
    const text = readFileSync(new URL(`../../../../lib/recipes/${file}`, import.meta.url), 'utf8')
    for (const [from] of edits) {
      t.is(
        text.split(from).length,
        2,
        `update test/parts/recipes/property/planted-list.ts: ${from}`,
      )
    }
  })
}
