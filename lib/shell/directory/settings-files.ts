/**
 * Keeps a copy of the small files of a directory in memory, such as `ensemble.json`, to write them
 * again after a deletion.
 */
import { statSync } from 'node:fs'
import { join } from 'node:path'
import { codeOf } from '../../core/base/kind.js'
import { linkSync, readText, renameSync } from '../platform/files.js'
import { UNREADABLE, isOneOf } from '../logging/ignored-errors.js'
import { ENSEMBLE_FILE, writeText } from './ensemble-file.js'
import { GITIGNORE, isOwnGitignore } from './gitignore.js'
import { INSTANCE_FILE } from './instance-file.js'
import type { Ensemble } from './slots.js'

/** The record of a restore or a recovery (lib/app/tools/restore-record.ts). */
export const RESTORE_RECORD = 'restored.json'

/**
 * The file that identifies the ensemble. A listed member and an instance delete `ensemble.json` on
 * purpose.
 */
export const ESSENTIAL_SETTINGS: Readonly<Record<Ensemble['kind'], readonly string[]>> = {
  shared: [ENSEMBLE_FILE],
  listed: [],
  instance: [INSTANCE_FILE],
}
export const OPTIONAL_SETTINGS: readonly string[] = [RESTORE_RECORD, GITIGNORE]

interface Copy {
  /** Changes when the file is written or replaced. */
  readonly version: string
  /** `undefined` for a file that belongs to the user. */
  readonly text: string | undefined
}

export class SettingsFiles {
  readonly #names: readonly string[]
  readonly #copies = new Map<string, Copy>()

  constructor(names: readonly string[]) {
    this.#names = names
  }

  /** Reads the files that have changed since the last call. */
  remember(dir: string): void {
    for (const name of this.#names) {
      const version = versionOf(join(dir, name))
      if (version === undefined || version === this.#copies.get(name)?.version) continue
      const text = readIfPossible(join(dir, name))
      const isOwn = name !== GITIGNORE || isOwnGitignore(text ?? '')
      // A file that could not be read is read again at the next call.
      const read = text === undefined ? '' : version
      this.#copies.set(name, { version: read, text: isOwn ? text : undefined })
    }
  }

  /** Returns the names of the files that were there before, and are gone. */
  missing(dir: string): string[] {
    return [...this.#copies]
      .filter(([name, { text }]) => text !== undefined && versionOf(join(dir, name)) === undefined)
      .map(([name]) => name)
  }

  /** Writes the missing files. Other processes of the directory may do the same at this moment. */
  putBack(dir: string): void {
    for (const [name, { text }] of this.#copies) {
      const path = join(dir, name)
      if (text === undefined) continue
      // A process that started after the deletion writes new random ids, even if it then finds its
      // port in use and exits.
      const isWrong = name === INSTANCE_FILE && readIfPossible(path) !== text
      if (!isWrong && versionOf(path) !== undefined) continue
      try {
        writeText(path, text, isWrong ? renameSync : linkSync)
      } catch (error) {
        if (codeOf(error) !== 'EEXIST') throw error
      }
    }
  }
}

function versionOf(path: string): string | undefined {
  const stats = statSync(path, { throwIfNoEntry: false })
  return stats && `${stats.ino} ${stats.mtimeMs}`
}

function readIfPossible(path: string): string | undefined {
  try {
    return readText(path)
  } catch (error) {
    // The file was just deleted, or belongs to another user.
    if (isOneOf(error, UNREADABLE)) return undefined
    throw error
  }
}
