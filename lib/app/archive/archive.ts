/** The option `archive`. */
import { resolve } from 'node:path'
import { badArguments, describe } from '../api/arguments.js'
import { warnIfUnexpanded } from '../api/unexpanded-path.js'

/** A place for files that outlasts all members, such as a bucket. A method rejects if it cannot be sure of its answer. */
export interface Archive {
  /** Resolves with the names of all files. */
  list(signal: AbortSignal): Promise<readonly string[]>
  get(name: string, signal: AbortSignal): Promise<Uint8Array | AsyncIterable<Uint8Array>>
  /** Stores a file whole or not at all. If the name exists, it changes nothing and resolves with false. */
  create(name: string, data: Blob, signal: AbortSignal): Promise<boolean>
  /** Also resolves if the file is missing. */
  delete(name: string, signal: AbortSignal): Promise<unknown>
}

const METHODS = ['list', 'get', 'create', 'delete'] as const

/** Returns a directory as its absolute path. */
export function checkArchive(given: unknown): string | Archive | undefined {
  if (given === undefined) return undefined
  const expected = `option 'archive' must be a directory, or an object with the methods ${METHODS.join(', ')}`
  if (typeof given === 'string' && given !== '') {
    // A URL may contain a password.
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
