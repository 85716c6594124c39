/**
 * Keeps root from writing through another user's link in a data directory, unless the link leads to
 * a file of that user. Otherwise that user could have root overwrite any file of the machine.
 */
import fs from 'node:fs'
import type { Stats } from 'node:fs'
import { dirname } from 'node:path'
import { UNREADABLE, ignore } from '../logging/ignored-errors.js'
import { isRoot, ownerFor } from '../platform/file-owner.js'
import { StorageError } from './storage-error.js'

const GROUP_WRITES = 0o020

/** @throws StorageError if this process is root, and must not write through a link at `path`. */
export function checkLink(path: string): void {
  if (!isRoot()) return
  try {
    const entry = fs.lstatSync(path, { throwIfNoEntry: false })
    if (entry !== undefined) checkTarget(path, entry, fs.statSync(path, { throwIfNoEntry: false }))
  } catch (error) {
    if (error instanceof StorageError) throw error
    // The caller meets the same error when it opens the file.
    ignore(error, 'look for a link', UNREADABLE)
  }
}

/** Opens an existing file for reading and writing, as root. Throws like `checkLink`. */
export function openAsRoot(path: string): number {
  const entry = fs.lstatSync(path)
  const { O_NOFOLLOW, O_RDWR } = fs.constants
  const file = fs.openSync(path, entry.isSymbolicLink() ? O_RDWR : O_RDWR | O_NOFOLLOW)
  try {
    checkTarget(path, entry, fs.fstatSync(file))
    return file
  } catch (error) {
    fs.closeSync(file)
    throw error
  }
}

function checkTarget(path: string, entry: Stats, target: Stats | undefined): void {
  if (entry.isSymbolicLink()) {
    if (entry.uid !== 0 && entry.uid !== target?.uid) throw refusal(path, 'symbolic', entry.uid)
  } else if (target?.isFile() === true && target.nlink > 1 && (target.mode & GROUP_WRITES) === 0) {
    const owner = ownerFor(dirname(path))
    if (owner !== undefined && owner.uid !== target.uid) throw refusal(path, 'hard', owner.uid)
  }
}

function refusal(path: string, kind: string, uid: number): StorageError {
  return new StorageError(
    'STORAGE',
    `${path} is a ${kind} link that user ${uid} controls, and it leads to no file of that user, so root does not write to it. Run this program as user ${uid}`,
  )
}
