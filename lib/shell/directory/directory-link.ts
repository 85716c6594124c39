/**
 * Restores the symbolic link that the program has passed as its directory. If the link is deleted,
 * the files stay where they are, but the next process would create a new directory in the link's
 * place, and start a second ensemble there.
 */
import { existsSync, lstatSync, readdirSync, readlinkSync, symlinkSync } from 'node:fs'
import { dirname } from 'node:path'
import { codeOf } from '../../core/base/kind.js'
import { fileIdentityOf, isAt } from '../storage/file-identity.js'

/** True if the directory contains the database of any replica. */
export function hasDatabase(dir: string): boolean {
  return readdirSync(dir).some((name) => /^\d+\.db$/.test(name))
}

export class DirectoryLink {
  readonly path: string
  readonly #ownDir: () => string
  /**
   * `undefined` as long as `path` has not been seen as a link, and after the directory was moved
   * there.
   */
  #target: string | undefined

  /** @param ownDir Returns a path that leads to the replica's directory, also after a move. */
  constructor(path: string, ownDir: () => string) {
    this.path = path
    this.#ownDir = ownDir
  }

  /**
   * Records the link's current target. So a link that somebody has redirected is left alone, like a
   * directory that was moved.
   */
  remember(): void {
    if (this.#entry()?.isSymbolicLink() === true) this.#target = readlinkSync(this.path)
    else if (this.#target !== undefined && this.#leadsToOwnDir) this.#target = undefined
  }

  /**
   * True if the link was deleted. False if its parent directory is gone too, as when a deployment
   * removes an old release.
   */
  get isMissing(): boolean {
    return (
      this.#target !== undefined && this.#entry() === undefined && existsSync(dirname(this.path))
    )
  }

  /** True if another directory with a database has taken the place of the link. */
  get isTaken(): boolean {
    if (this.#target === undefined || this.#entry()?.isDirectory() !== true) return false
    return !this.#leadsToOwnDir && hasDatabase(this.path)
  }

  putBack(): void {
    try {
      if (this.#target !== undefined && this.isMissing) symlinkSync(this.#target, this.path)
    } catch (error) {
      // Another process of the directory was faster.
      if (codeOf(error) !== 'EEXIST') throw error
    }
  }

  get #leadsToOwnDir(): boolean {
    return isAt(this.path, fileIdentityOf(this.#ownDir()))
  }

  #entry(): ReturnType<typeof lstatSync> {
    return lstatSync(this.path, { throwIfNoEntry: false })
  }
}
