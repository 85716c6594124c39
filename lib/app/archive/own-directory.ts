/**
 * Reads and writes the small JSON files about the archive in a member's own directory. They are
 * written again if they are deleted.
 */
import { Buffer } from 'node:buffer'
import { randomUUID } from 'node:crypto'
import { constants, open, readFile, rename, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { shellQuote } from '../../core/base/shell-quote.js'
import { retryWhileBusyAsync } from '../../shell/platform/files.js'
import { giveFile } from '../../shell/platform/file-owner.js'
import { setAccess } from '../../shell/storage/file-access.js'
import { recordedSource } from '../tools/restore-record.js'
import { HOST_FAULTS, ignore, ignoring, isOneOf } from '../api/ignored-errors.js'
import type { DirectoryRef } from './moving-directory.js'
import type { OwnDirectory, ArchivingState } from './archive-env.js'

/** @param archive The archive's directory, if it has one. */
export function ownDirectory(dir: DirectoryRef, archive: string | undefined): OwnDirectory {
  const path = (): string => join(dir.path, 'archiving-state.json')
  /**
   * The state that could not be written to disk. It is served from memory until a write succeeds.
   */
  let unwritten: ArchivingState | undefined
  return {
    read: async () => unwritten ?? ((await readJson(path())) as ArchivingState | undefined),
    write: async (state) => {
      unwritten = (await writeJson(path(), state)) ? undefined : state
    },
    sourceOf: (clusterId) => recordedSource(dir.path, clusterId),
    restoreCommand: (name) =>
      `vivarium restore --dir ${shellQuote(dir.path)} --after-token N ${shellQuote(join(archive ?? '', name))}`,
  }
}

/**
 * Resolves with `undefined` if the file is missing or damaged. Rejects after a fault of the host.
 */
export async function readJson(path: string): Promise<object | undefined> {
  try {
    return { ...(JSON.parse(await readFile(path, 'utf8')) as object) }
  } catch (error) {
    if (isOneOf(error, HOST_FAULTS)) throw error
    ignore(error, 'read a local file about the archive', 'ENOENT', 'SyntaxError')
    return undefined
  }
}

/** Replaces the file atomically. Resolves with false if that fails. */
export async function writeJson(path: string, value: object): Promise<boolean> {
  const unfinished = `${path}.${randomUUID()}`
  try {
    const file = await open(unfinished, 'wx', 0o600)
    try {
      setAccess(unfinished, file.fd)
      giveFile(unfinished, file.fd)
      await file.writeFile(`${JSON.stringify(value)}\n`)
      await file.sync()
    } finally {
      await file.close()
    }
    await retryWhileBusyAsync(() => rename(unfinished, path))
    return true
  } catch (error) {
    ignore(error, 'write a local file about the archive', 'ENOENT')
    await rm(unfinished, { force: true }).catch(ignoring('delete an unfinished file'))
    return false
  }
}

/**
 * Writes into the existing file, and so adds no entry to the directory, which would make a running
 * `rm -r` fail. A reader may find the file damaged at that moment. Resolves with false if the file
 * is missing, or cannot be written.
 */
export async function overwriteJson(path: string, value: object): Promise<boolean> {
  try {
    const file = await open(path, constants.O_WRONLY | constants.O_NOFOLLOW)
    try {
      const text = Buffer.from(`${JSON.stringify(value)}\n`)
      const padding = Buffer.alloc(Math.max(0, (await file.stat()).size - text.length), ' ')
      await file.writeFile(Buffer.concat([text, padding]))
      return true
    } finally {
      await file.close()
    }
  } catch (error) {
    ignore(error, 'overwrite a local file about the archive', 'ENOENT')
    return false
  }
}
