/** Reads a small file of settings that a user has named. */
import { closeSync, openSync, readSync } from 'node:fs'
import { reasonOf } from '../../core/base/kind.js'
import { NOT_UTF8, decodeUserText } from './user-text.js'

const FILE_MIB_MAX = 4

type Refuse = (message: string) => Error

/** @param refuse Makes the error if the file cannot be read, is too large, or is not text. */
export function readSettingsText(path: string, refuse: Refuse): string {
  const text = decodeUserText(readSettingsFile(path, refuse))
  if (text === undefined) throw refuse(`${path} ${NOT_UTF8}`)
  return text
}

/**
 * Reads no more than the limit. `readFileSync` has none, and would fill the memory with
 * `--secret-file /dev/urandom`.
 */
export function readSettingsFile(path: string, refuse: Refuse): Buffer {
  const bytes = Buffer.allocUnsafe(FILE_MIB_MAX * 2 ** 20 + 1)
  let length = 0
  try {
    const file = openSync(path, 'r')
    try {
      for (let count = 1; count > 0 && length < bytes.length; length += count)
        count = readSync(file, bytes, length, bytes.length - length, null)
    } finally {
      closeSync(file)
    }
  } catch (error) {
    throw refuse(`${path} cannot be read: ${reasonOf(error)}`)
  }
  if (length < bytes.length) return bytes.subarray(0, length)
  throw refuse(`${path} is larger than ${FILE_MIB_MAX} MiB, the limit for a file of settings`)
}
