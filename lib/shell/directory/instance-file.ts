/**
 * The file `vivarium-instance.json`, which stores the replica ids of an *instance*: a directory
 * whose processes find the other members by the option `discover`. The first process of the
 * directory creates the file.
 */
import { randomInt } from 'node:crypto'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { truncated } from '../../core/base/brief.js'
import { codeOf } from '../../core/base/kind.js'
import { INSTANCE_BLOCK_IDS, INSTANCE_ID_MIN } from '../../core/protocol/descriptor.js'
import { StorageError } from '../storage/storage-error.js'
import { linkSync, readText, renameSync, rmSync, syncDirectory } from '../platform/files.js'
import { ignore } from '../logging/ignored-errors.js'
import { writeJson } from './ensemble-file.js'
import { exists } from '../platform/presence.js'

export const INSTANCE_FILE = 'vivarium-instance.json'
const VERSION = 2
/** This format is read too. It has the same fields. */
const OLDER_VERSION = 1

export interface InstanceIds {
  /**
   * The id of the main slot: the first of the block, or 1 if the data comes from the only voter of
   * a shared directory.
   */
  readonly id: number
  /** The first of the 256 ids of this directory. */
  readonly block: number
}

export function isInstance(dir: string): boolean {
  return exists(join(dir, INSTANCE_FILE))
}

/**
 * Returns the ids of the directory, and chooses them at random if it has none.
 *
 * @throws StorageError DAMAGED or NEWER_FORMAT if the file cannot be read.
 */
export function instanceIdsOf(dir: string): InstanceIds {
  const path = join(dir, INSTANCE_FILE)
  if (!isInstance(dir)) create(dir, path)
  return read(path)
}

export function hasOlderInstanceFile(dir: string): boolean {
  const path = join(dir, INSTANCE_FILE)
  return isInstance(dir) && fieldsIn(readText(path))['version'] === OLDER_VERSION
}

/** Writes a file of the older format again, in today's. */
export function upgradeInstanceFile(dir: string): void {
  if (!hasOlderInstanceFile(dir)) return
  const path = join(dir, INSTANCE_FILE)
  writeJson(path, { version: VERSION, ...read(path) }, renameSync)
  syncDirectory(path)
}

/** Turns the directory back into a shared one, after its first start as an instance has failed. */
export function removeInstanceFile(dir: string): void {
  rmSync(join(dir, INSTANCE_FILE), { force: true })
}

function create(dir: string, path: string): void {
  try {
    writeJson(path, { version: VERSION, ...firstIdsOf(dir) }, linkSync)
    syncDirectory(path)
  } catch (error) {
    // Another process of the directory was faster, and may have opened its database since.
    if (codeOf(error) !== 'EEXIST' && !isInstance(dir)) throw error
  }
}

function firstIdsOf(dir: string): InstanceIds {
  const ids = readdirSync(dir)
    .flatMap((name) => /^(\d+)\.db$/.exec(name)?.[1] ?? [])
    .map(Number)
  const own = ids.find((id) => id >= INSTANCE_ID_MIN)
  // If only the file is lost, the block of ids can be derived from the names of the databases.
  const number = own === undefined ? randomInt(INSTANCE_ID_MIN, 2 ** 32) : own
  const block = number - (number % INSTANCE_BLOCK_IDS)
  return { id: ids.includes(1) ? 1 : block, block }
}

function read(path: string): InstanceIds {
  const text = readText(path)
  const { version, id, block } = fieldsIn(text)
  if (typeof version === 'number' && version > VERSION) {
    const message = `${path} has format ${version}, but this version of Vivarium reads only formats up to ${VERSION}: upgrade Vivarium`
    throw new StorageError('NEWER_FORMAT', message)
  }
  const isBlock =
    typeof block === 'number' &&
    block >= INSTANCE_ID_MIN &&
    block < 2 ** 32 &&
    block % INSTANCE_BLOCK_IDS === 0
  const isKnown = version === VERSION || version === OLDER_VERSION
  if (isKnown && isBlock && (id === 1 || id === block)) return { id, block }
  const message = `${path} is damaged: expected the ids of the instance as JSON, found: ${truncated(text, 100)}`
  throw new StorageError('DAMAGED', message)
}

function fieldsIn(text: string): Record<string, unknown> {
  try {
    return { ...(JSON.parse(text) as object) }
  } catch (error) {
    ignore(error, 'parse the instance file', 'SyntaxError')
    return {}
  }
}
