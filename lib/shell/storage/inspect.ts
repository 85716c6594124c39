/**
 * Inspects the database of a stopped replica without changing any file.
 *
 * SQLite changes a database by opening it: it recovers the WAL, and removes it when it closes. So
 * the files are copied while no replica uses them, and only the copy is read. Recovery
 * (recovery.ts) stops at the first fault; here all checks run, and each reports its result.
 */
import { closeSync, mkdtempSync, readSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type Database from 'better-sqlite3'
import { reasonOf } from '../../core/base/kind.js'
import { copyFileSync, openSync, rmSync } from '../platform/files.js'
import { exists } from '../platform/presence.js'
import {
  copyDatabase,
  damagedPathOf,
  hasWal,
  inspectHeader,
  openDatabase,
  setWalAside,
  walPathOf,
} from './database-file.js'
import { matchFiles } from './file-match.js'
import type { FileMatch } from './file-match.js'
import { lossOf, ackedGenerationPathOf } from './generation.js'
import { inspectLog, inspectSnapshots } from './inspect-rows.js'
import type { LogFinding, SnapshotFinding } from './inspect-rows.js'
import { whileUnowned } from './inspect-lock.js'
import { readMeta } from './meta-row.js'
import type { MetaRow } from './meta-row.js'
import { readPosition } from './position-row.js'
import type { Position } from './position-row.js'
import { Damage, damageOf, readContents } from './recovery.js'
import type { Contents } from './recovery.js'
import { StorageError } from './storage-error.js'

/** The result of one check of the database. */
export interface Check {
  readonly name: string
  /** What is wrong; `undefined` if the check passed. */
  readonly problem: string | undefined
}

export interface DatabaseFinding {
  /** Sizes of the database and its WAL. */
  readonly bytes: number
  readonly walBytes: number
  /** Format version in the header; `undefined` if it is not a database of Vivarium. */
  readonly format: number | undefined
  readonly meta: MetaRow | undefined
  readonly position: Position | undefined
  readonly log: LogFinding | undefined
  readonly snapshots: readonly SnapshotFinding[]
  readonly checks: readonly Check[]
  /**
   * The data with which a replica would start; `undefined` if it would replace or refuse the
   * database.
   */
  readonly contents: Contents | undefined
  /** Where an earlier, damaged database is kept. */
  readonly damagedPath: string | undefined
}

/**
 * @param use Called with the result before the temporary copy of the database is deleted, because
 *   the snapshot's znodes are read lazily from that copy.
 * @param copyDir  The directory in which the copy is made.
 * @throws StorageError SLOT_TAKEN if a living process has locked the database (which is not
 *   touched).
 * @throws StorageError STORAGE if the file is missing, or there is no free space for the copy.
 */
export function inspectDatabase<T>(
  path: string,
  lockPath: string,
  use: (found: DatabaseFinding) => T,
  copyDir: string = tmpdir(),
): T {
  const directory = mkdtempSync(join(copyDir, 'vivarium-inspect-'))
  try {
    const copy = join(directory, 'copy.db')
    const sizes = whileUnowned(lockPath, () => copyFiles(path, copy))
    const damagedPath = exists(damagedPathOf(path)) ? damagedPathOf(path) : undefined
    return inspectCopy(path, copy, (found) => use({ ...found, ...sizes, damagedPath }))
  } finally {
    rmSync(directory, { recursive: true, force: true })
  }
}

type Sizes = Pick<DatabaseFinding, 'bytes' | 'walBytes'>

function copyFiles(path: string, copy: string): Sizes {
  try {
    copyDatabase(path, copy)
    if (exists(ackedGenerationPathOf(path)))
      copyFileSync(ackedGenerationPathOf(path), ackedGenerationPathOf(copy))
  } catch (error) {
    const reason = reasonOf(error)
    throw new StorageError('STORAGE', `${path} cannot be copied: ${reason}`, error)
  }
  return { bytes: sizeOf(copy), walBytes: sizeOf(walPathOf(copy)) }
}

function sizeOf(path: string): number {
  return statSync(path, { throwIfNoEntry: false })?.size ?? 0
}

type Found = Omit<DatabaseFinding, keyof Sizes | 'damagedPath'>

const NOTHING: Found = {
  format: undefined,
  meta: undefined,
  position: undefined,
  log: undefined,
  snapshots: [],
  checks: [],
  contents: undefined,
}

function inspectCopy<T>(path: string, copy: string, use: (found: Found) => T): T {
  const format = formatOf(copy)
  const header = headerProblem(path, copy)
  const headerCheck: Check = { name: 'header', problem: header?.text }
  if (header?.isForeign === true) return use({ ...NOTHING, format, checks: [headerCheck] })
  const match = matchFiles(copy)
  if (match.isWalStale === true) setWalAside(copy)
  const wal: Check = { name: 'write-ahead log', problem: match.wal.damage }
  const checks = [headerCheck, wal]
  const hadWal = hasWal(copy)
  const database = open(copy)
  if (typeof database === 'string') {
    return use({ ...NOTHING, format, checks: [...checks, { name: 'database', problem: database }] })
  }
  try {
    return use(readAll(database, format, checks, hadWal, match))
  } finally {
    database.close()
  }
}

/** Returns the open database, or the reason why SQLite cannot read it. */
function open(path: string): Database.Database | string {
  try {
    return openDatabase(path)
  } catch (error) {
    return problemOf(error)
  }
}

/**
 * Checks the file header. `isForeign` means another format version or application; the inspection
 * then stops.
 */
function headerProblem(
  path: string,
  copy: string,
): { readonly text: string; readonly isForeign: boolean } | undefined {
  try {
    if (inspectHeader(copy) === 'sound') return undefined
    return { text: 'its header is damaged', isForeign: false }
  } catch (error) {
    if (!(error instanceof StorageError)) throw error
    return { text: error.message.replaceAll(copy, path), isForeign: true }
  }
}

/** `PRAGMA user_version`, from the file's header. */
function formatOf(path: string): number | undefined {
  const header = Buffer.alloc(100)
  const file = openSync(path, 'r')
  try {
    const bytes = readSync(file, header, 0, header.length, 0)
    const isOurs = bytes === header.length && header.toString('latin1', 68, 72) === 'vivr'
    return isOurs ? header.readUInt32BE(60) : undefined
  } finally {
    closeSync(file)
  }
}

function readAll(
  database: Database.Database,
  format: number | undefined,
  before: readonly Check[],
  hadWal: boolean,
  { mismatch, isWalUndated }: FileMatch,
): Found {
  const checks = [...before]
  /**
   * Runs `read` and records the outcome in `checks`. If `read` throws because of damage, the check
   * has failed.
   */
  const check = <T>(name: string, read: () => T): T | undefined => {
    try {
      const value = read()
      checks.push({ name, problem: undefined })
      return value
    } catch (error) {
      checks.push({ name, problem: problemOf(error) })
      return undefined
    }
  }
  const meta = check('durable variables', () => {
    const row = readMeta(database)
    if (row === undefined)
      throw new Damage("the 'meta' row (replica identity and epochs) is damaged")
    return row
  })
  const position = check('positions', () => {
    const row = readPosition(database)
    if (row === undefined) throw new Damage('the row that says where the log ends is damaged')
    return row
  })
  if (meta !== undefined && position !== undefined) {
    check('nothing is missing', () => {
      const loss = mismatch ?? lossOf(database, meta, position, hadWal, isWalUndated)
      if (loss !== undefined) throw new Damage(loss)
    })
  }
  const log = check('log', () => inspectLog(database, position))
  if (log?.problem !== undefined) checks.splice(-1, 1, { name: 'log', problem: log.problem })
  const snapshots = check('snapshots', () => inspectSnapshots(database, position)) ?? []
  const broken = snapshots.find(({ problem }) => problem !== undefined)
  if (broken !== undefined) checks.splice(-1, 1, { name: 'snapshots', problem: broken.problem })
  const contents = check('recovery', () => readContents(database))
  const isIntact = checks.every(({ problem }) => problem === undefined)
  return {
    format,
    meta,
    position,
    log,
    snapshots,
    checks,
    contents: isIntact ? contents : undefined,
  }
}

/**
 * Returns the message if the error means damage. Rethrows disk errors, because they say nothing
 * about the data.
 */
function problemOf(error: unknown): string {
  const damage = damageOf(error)
  if (damage instanceof Damage) return damage.message
  throw error
}
