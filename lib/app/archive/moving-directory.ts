/**
 * Tracks the current path of a member's directory, which may be moved while the member runs, or be
 * deleted and recreated.
 */
import { SharedDirectory } from '../../shell/directory/shared-directory.js'
import { ignore } from '../api/ignored-errors.js'

export interface DirectoryRef {
  readonly path: string
}

export class MovingDirectory implements DirectoryRef {
  #path: string
  #opened: SharedDirectory | undefined

  constructor(path: string) {
    this.#path = path
  }

  /** The last known path. It follows moves between `open` and `close`, on Linux. */
  get path(): string {
    try {
      this.#opened?.reopen(this.#path)
      if (this.#opened?.isDeleted === false) this.#path = this.#opened.path
    } catch (error) {
      // The directory was deleted, and is not back yet.
      ignore(error, 'follow the data directory', 'ENOENT')
    }
    return this.#path
  }

  /** A name of the directory that fits into the path of a socket. */
  get shortName(): string {
    const { path } = this
    return this.#opened?.shortName ?? path
  }

  open(): void {
    try {
      this.#opened ??= new SharedDirectory(this.#path)
    } catch (error) {
      // The replica reports a directory that cannot be opened.
      ignore(error, 'open the data directory', 'ENOENT')
    }
  }

  close(): void {
    this.#opened?.close()
    this.#opened = undefined
  }
}
