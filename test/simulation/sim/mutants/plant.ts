/** Copies the built library and the simulations into a folder, and plants a bug in that copy. */
import { cpSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { Mutant } from './mutant-list.js'

const built = fileURLToPath(new URL('../../../../', import.meta.url))
const root = fileURLToPath(new URL('../../../../../', import.meta.url))

export function plantAll(mutant: Mutant, folder: string): void {
  for (const part of ['lib', 'test/simulation'])
    cpSync(join(built, part), join(folder, 'dist', part), { recursive: true })
  writeFileSync(join(folder, 'package.json'), '{ "type": "module" }')
  symlinkSync(join(root, 'node_modules'), join(folder, 'node_modules'))
  for (const { file, edits } of [mutant, ...(mutant.also === undefined ? [] : [mutant.also])])
    plant(edits, join(folder, 'dist/lib', file))
}

function plant(edits: Mutant['edits'], file: string): void {
  let text = readFileSync(file, 'utf8')
  for (const [from, to] of edits) {
    if (text.split(from).length !== 2)
      throw new Error(`the text to change is not there once: ${from}`)
    text = text.replace(from, () => to)
  }
  writeFileSync(file, text)
}
