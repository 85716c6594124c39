/** A copy of the build that has one bug at a time, and runs checks on it. */
import { copyFileSync, cpSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { Worker } from 'node:worker_threads'
import type { Bug, Check } from './bug.js'
import { editedFiles, LIBRARY } from './edits.js'
import type { Finding, Task } from './hunt.js'

const ROOT = fileURLToPath(new URL('../../../', import.meta.url))

export class BuildCopy {
  readonly #folder: string

  constructor(folder: string) {
    this.#folder = folder
    const filter = (path: string): boolean => !path.endsWith('.map')
    for (const part of ['dist/lib', 'dist/test', 'test/simulation/golden/scripts'])
      cpSync(join(ROOT, part), join(folder, part), { recursive: true, filter })
    writeFileSync(join(folder, 'package.json'), '{ "type": "module" }')
    symlinkSync(join(ROOT, 'node_modules'), join(folder, 'node_modules'), 'junction')
    // The explorer's invariants call the library, so they must not see the bug.
    for (const file of ['explore.js', 'spaces.js']) {
      const original = JSON.stringify(new URL(`../simulation/explore/${file}`, import.meta.url))
      writeFileSync(join(folder, 'dist/test/simulation/explore', file), `export * from ${original}`)
    }
  }

  /** Plants the bug, runs its checks, and removes it again. */
  async hunt(bug: Bug): Promise<Finding[]> {
    const files = editedFiles(bug)
    const pathOf = (file: string): string => join(this.#folder, 'dist/lib', file)
    try {
      for (const [file, text] of files) writeFileSync(pathOf(file), text)
      return await this.#run({ checks: bug.checks, searches: true })
    } finally {
      for (const file of files.keys()) copyFileSync(new URL(file, LIBRARY), pathOf(file))
    }
  }

  async passesWithoutBug(check: Check): Promise<boolean> {
    const findings = await this.#run({ checks: [check], searches: false })
    return findings.every(({ violation }) => violation === undefined)
  }

  /** A new thread has no cached modules of the previous bug. */
  #run(workerData: Task): Promise<Finding[]> {
    const program = join(this.#folder, 'dist/test/planted/hunt.js')
    // The simulated processes warn about their faults.
    const worker = new Worker(program, { workerData, execArgv: ['--no-warnings'] })
    return new Promise((resolve, reject) => {
      worker.once('message', (findings: Finding[]) => {
        resolve(findings)
        // A run that a violation has cut short may leave timers behind.
        void worker.terminate()
      })
      worker.on('error', reject)
      worker.once('exit', () => reject(new Error('the checks have not finished')))
    })
  }
}
