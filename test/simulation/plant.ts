/** Plants bugs in a copy of the build. */
import {
  cpSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { expectProgress } from '../progress.js'

const ROOT = fileURLToPath(new URL('../../../', import.meta.url))

/** A change of the text that the compiler wrote. */
export interface Change {
  /** Below `lib`, e.g. `core/zab/member.js`. */
  readonly file: string
  /** Each edit has a text that occurs once in the file, and its replacement. */
  readonly edits: readonly (readonly [from: string, to: string])[]
}

/** Applies a change to a copy of `dist/lib`. */
export function plant({ file, edits }: Change, library: string): void {
  const path = join(library, file)
  let text = readFileSync(path, 'utf8')
  for (const [from, to] of edits) {
    if (text.split(from).length !== 2) throw new Error(`expected once in ${file}: ${from}`)
    text = text.replace(from, () => to)
  }
  writeFileSync(path, text)
}

/**
 * A temporary copy of the build, which has one bug at a time. All bugs of a run share it, because
 * copying takes longer than finding most of them.
 */
export class BuildCopy {
  readonly #parent = mkdtempSync(join(tmpdir(), 'vivarium-planted-'))
  #bugs = 0

  constructor() {
    process.once('exit', () => rmSync(this.#parent, { recursive: true }))
    for (const part of ['dist/lib', 'dist/test', 'test/simulation/golden/scripts'])
      cpSync(join(ROOT, part), join(this.#folder, part), { recursive: true })
    writeFileSync(join(this.#folder, 'package.json'), '{ "type": "module" }')
    symlinkSync(join(ROOT, 'node_modules'), join(this.#folder, 'node_modules'))
  }

  /** The number of bugs that were planted so far. */
  get bugs(): number {
    return this.#bugs
  }

  get #folder(): string {
    return join(this.#parent, String(this.#bugs))
  }

  /** Plants the bug, calls `use` with the root of the copy, and removes the bug again. */
  async withBug<T>(
    bug: Change & { readonly also?: Change },
    use: (folder: string) => T | Promise<T>,
  ): Promise<T> {
    // Under a new path, `import` cannot return the cached modules of the previous bug.
    const previous = this.#folder
    this.#bugs += 1
    renameSync(previous, this.#folder)
    const library = join(this.#folder, 'dist/lib')
    const changes = bug.also === undefined ? [bug] : [bug, bug.also]
    const originals = new Map(changes.map(({ file }) => [file, readFileSync(join(library, file))]))
    try {
      for (const change of changes) plant(change, library)
      return await use(this.#folder)
    } finally {
      for (const [file, original] of originals) writeFileSync(join(library, file), original)
    }
  }
}

/**
 * Plants one bug at a time, or only the one that the command line names, and runs seeds until one
 * fails. The process ends with 1 if a bug survives.
 *
 * @param module The file below `dist/test/simulation/` that exports `Simulation`.
 */
export async function huntBugs<Simulation, Bug extends Change & { name: string; bug: string }>(
  bugs: readonly Bug[],
  module: string,
  seedsMax: number,
  violationOf: (copy: Simulation, seed: number, bug: Bug) => Promise<string | undefined>,
): Promise<void> {
  const hunt = async (folder: string, bug: Bug): Promise<string | undefined> => {
    const { href } = pathToFileURL(join(folder, 'dist/test/simulation', module))
    const copy = (await import(href)) as Simulation
    for (let seed = 1; seed <= seedsMax; seed += 1) {
      const violation = await violationOf(copy, seed, bug)
      if (violation !== undefined) return `seed ${seed}, ${violation.split('\n')[0]}`
    }
    return undefined
  }
  const build = new BuildCopy()
  for (const bug of bugs) {
    if ((process.argv[2] ?? bug.name) !== bug.name) continue
    const violation = await build.withBug(bug, (folder) => hunt(folder, bug))
    console.log(`${bug.bug} (${bug.name}): ${violation ?? 'SURVIVED'}`)
    if (violation === undefined) process.exitCode = 1
  }
  expectProgress('planted bugs', build.bugs)
}
