/**
 * A script has comments and one command per line. The indented lines after a command are its trace.
 * A run returns the same text with the new trace.
 */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { Ensemble } from './ensemble.js'
import { execute } from './language.js'
import { Words } from './words.js'

/** The scripts are beside the sources, not in `dist`. */
export const SCRIPTS_FOLDER: string = fileURLToPath(
  new URL('../../../../test/simulation/golden/scripts/', import.meta.url),
)

export interface Run {
  /** The script with the trace of this run. */
  readonly text: string
  /** Failed expectations, broken invariants and invalid commands. */
  readonly complaints: readonly string[]
}

/** Names of all scripts. */
export function scriptNames(): string[] {
  return readdirSync(SCRIPTS_FOLDER).filter((name) => name.endsWith('.txt'))
}

export function readScript(name: string): string {
  return readFileSync(join(SCRIPTS_FOLDER, name), 'utf8')
}

export function runScript(text: string): Run {
  const ensemble = new Ensemble()
  const { trace } = ensemble
  const lines: string[] = []
  for (const line of text.trimEnd().split('\n')) {
    // Indented: the trace of an earlier run.
    if (line.startsWith(' ')) continue
    lines.push(line)
    const command = line.replace(/#.*$/, '').trim()
    if (command === '') continue
    trace.begin(command)
    try {
      execute(ensemble, new Words(command))
    } catch (error) {
      trace.complain(error instanceof Error ? error.message : String(error))
    }
    lines.push(...trace.take())
  }
  return { text: `${lines.join('\n')}\n`, complaints: trace.complaints }
}
