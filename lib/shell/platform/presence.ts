/**
 * Tells whether a file exists. `fs.existsSync` answers false after any error, so it takes a failing
 * disk or a missing permission for a missing file.
 */
import { accessSync } from 'node:fs'
import { reasonOf } from '../../core/base/kind.js'
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'
import { ABSENT, isOneOf } from '../logging/ignored-errors.js'
import { retryWhileBusy } from './files.js'

/**
 * Follows symbolic links.
 *
 * @throws ZooKeeperError STORAGE if the system does not tell.
 */
export function exists(path: string): boolean {
  try {
    retryWhileBusy(() => accessSync(path))
    return true
  } catch (error) {
    if (isOneOf(error, ABSENT)) return false
    throw unreadable(path, error)
  }
}

/** Returns the error for a file that may exist, but cannot be read. */
export function unreadable(path: string, cause: unknown): ZooKeeperError {
  const message = `${path} cannot be read: ${reasonOf(cause)}`
  return new ZooKeeperError('STORAGE', message, { cause })
}
