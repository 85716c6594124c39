/**
 * The type and the check of the option `archive`: storage outside the members' disks, to which the
 * leader saves backups (saver.ts) and from which empty instances restore (founder.ts).
 */
import { resolve } from 'node:path'
import { badArguments, describe } from '../api/arguments.js'
import { warnIfUnexpanded } from '../api/unexpanded-path.js'

/**
 * Storage for automatic backups that outlives all members, such as an S3 bucket. Pass it as the
 * option `archive`.
 *
 * A method must reject if it is not sure of its result: an empty list in place of an error would
 * let instances start without their data. Each method's `signal` aborts after 10 s, or after 10
 * minutes for the transfer of a backup.
 */
export interface Archive {
  /**
   * Resolves with the names of all files, exactly as they were passed to `create`, without any
   * prefix of the bucket.
   */
  list(signal: AbortSignal): Promise<readonly string[]>
  /**
   * Resolves with the bytes of a file, or with an async iterable of them. Rejects if the file is
   * missing.
   */
  get(name: string, signal: AbortSignal): Promise<Uint8Array | AsyncIterable<Uint8Array>>
  /**
   * Stores a file atomically, and resolves with true. If the name exists, it must change nothing
   * and resolve with false, as a conditional write does. That decides which of several ensembles
   * may use the archive.
   */
  create(name: string, data: Blob, signal: AbortSignal): Promise<boolean>
  /** Deletes a file. Must also resolve if the file is missing. The result is ignored. */
  delete(name: string, signal: AbortSignal): Promise<unknown>
}

const METHODS = ['list', 'get', 'create', 'delete'] as const

/** Checks the option `archive`. For a directory, returns its absolute path. */
export function checkArchive(given: unknown): string | Archive | undefined {
  if (given === undefined) return undefined
  const expected = `option 'archive' must be a directory, or an object with the methods ${METHODS.join(', ')}`
  if (typeof given === 'string' && given !== '') {
    // The message does not quote the URL, which may contain a password.
    if (/^\w+:\/\//.test(given)) throw badArguments(`${expected}, not a URL`)
    warnIfUnexpanded(given)
    return resolve(given)
  }
  if (typeof given !== 'object' || given === null)
    throw badArguments(`${expected}, not ${describe(given)}`)
  const missing = METHODS.find((name) => typeof (given as Archive)[name] !== 'function')
  if (missing !== undefined) throw badArguments(`${expected}, but it lacks ${missing}`)
  return given as Archive
}
