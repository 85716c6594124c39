/**
 * Opens the database of a replica, checks it, and increases its incarnation (the count of
 * openings).
 *
 * A temporary disk error looks like damage, because SQLite reports a failed read as corruption. So
 * damage counts only if the next attempt finds it again, after every byte of the files could be
 * read. An error of the disk is never treated as damage.
 */
import { closeSync, fstatSync, readSync } from 'node:fs'
import { dirname } from 'node:path'
import type Database from 'better-sqlite3'
import { Log } from '../logging/log.js'
import { sleep } from '../time/sleep.js'
import { openSync } from '../platform/files.js'
import { shellQuote } from '../../core/base/shell-quote.js'
import type { Zxid } from '../../core/protocol/zxid.js'
import {
  FORMAT_VERSION,
  checkSettings,
  checkpoint,
  closeUnused,
  createDatabase,
  hasWal,
  inspectHeader,
  isThere,
  openDatabase,
  putKeptWalBack,
  setWalAside,
  walFramesOf,
  walPathOf,
  withCopy,
} from './database-file.js'
import { matchFiles } from './file-match.js'
import { AckedGeneration, firstGeneration, lossOf } from './generation.js'
import { checkIdentity, mintDatabaseId } from './identity.js'
import { emptyMeta, readMeta, writeMeta } from './meta-row.js'
import type { MetaRow } from './meta-row.js'
import { PAUSES_MS, ReadError } from './disk-retries.js'
import { addColumns, readPosition, writePosition } from './position-row.js'
import { Damage, damageOf, readContents } from './recovery.js'
import type { Contents } from './recovery.js'
import { StorageError } from './storage-error.js'
import type { StorageIdentity } from './storage.js'
import { CHANGED, readLastCommit, rewriteLastCommit } from './wal-check.js'

const log = new Log('storage')

const READ_BYTES = 64 * 1024
const STALE_WAL = 'its WAL is older than the database'

export interface OpeningOptions {
  readonly path: string
  readonly identity: StorageIdentity
  /** Returns random uint32s. */
  readonly random: () => number
  /** See `Storage.open`. */
  readonly treeZxid?: Zxid | undefined
}

export interface Opened {
  readonly database: Database.Database
  readonly ackedGeneration: AckedGeneration
  /**
   * The data read from the database. Its incarnation (the count of openings) is already increased
   * and stored.
   */
  readonly contents: Contents
}

/**
 * Creates the database if there is none. A damaged database is kept aside, and an empty one
 * replaces it. The replica then loses its right to vote. After a failure, no file stays open.
 *
 * @throws StorageError if the file is foreign, has another format version, or is the only voter's
 *   damaged database.
 * @throws The error of SQLite or the file system, or a ReadError, if the disk fails.
 */
export function openIncarnation(options: OpeningOptions): Opened {
  const { path } = options
  if (!isThere(path)) create(options, '', options.identity.loss)
  putKeptWalBack(path)
  // Look for the WAL before the first attempt to open, because a failed attempt may move the WAL
  // into the database and delete it.
  const hadWal = hasWal(path)
  let finding = ''
  for (let attempt = 0; ; attempt += 1) {
    try {
      if (attempt > 0) {
        putKeptWalBack(path)
        readWhole(path)
      }
      return open(options, hadWal)
    } catch (thrown) {
      const error = damageOf(thrown)
      const isFinding = error instanceof Damage || error instanceof StorageError
      if (isFinding && error.message === finding)
        return finding === STALE_WAL ? openWithoutWal(options) : replace(options, error)
      const pauseMs = PAUSES_MS[attempt]
      if (pauseMs === undefined) {
        throw error instanceof Damage
          ? new ReadError(
              `repeated reads gave different results; the last read found: ${error.message}`,
            )
          : error
      }
      finding = isFinding ? error.message : ''
      sleep(pauseMs)
    }
  }
}

function openWithoutWal(options: OpeningOptions): Opened {
  log.debug('%s: %s, and is set aside', options.path, STALE_WAL)
  setWalAside(options.path)
  return openIncarnation(options)
}

/** Reads all of a database and its WAL. Throws if the disk does not return every byte. */
function readWhole(path: string): void {
  const chunk = Buffer.alloc(READ_BYTES)
  for (const each of [path, walPathOf(path)].filter(isThere)) {
    const file = openSync(each, 'r')
    try {
      const { size } = fstatSync(file)
      for (let at = 0; at < size; at += READ_BYTES) {
        const bytes = Math.min(READ_BYTES, size - at)
        if (readSync(file, chunk, 0, bytes, at) < bytes) {
          throw new ReadError(`the disk returned too few bytes, at byte ${at} of ${size}`)
        }
      }
    } finally {
      closeSync(file)
    }
  }
}

function open(options: OpeningOptions, hadWal: boolean): Opened {
  const { path, identity } = options
  if (inspectHeader(path) === 'damaged') throw new Damage('its header is damaged')
  const { wal, mismatch, isWalStale = false, isWalUndated = false } = matchFiles(path)
  if (wal.damage !== undefined) throw new Damage(wal.damage)
  if (mismatch !== undefined) throw new Damage(mismatch)
  // Like damage, this counts only if the next attempt finds it again.
  if (isWalStale) throw new Damage(STALE_WAL)
  const lastCommit = readLastCommit(walPathOf(path), wal.frames)
  const database = openDatabase(path)
  let ackedGeneration: AckedGeneration | undefined
  try {
    // If SQLite reads a wrong byte in the WAL, it treats that place as the end, without an error.
    if (walFramesOf(database) !== wal.frames) throw new ReadError(CHANGED)
    if (lastCommit !== undefined) rewriteLastCommit(walPathOf(path), lastCommit)
    markCleanIfComplete(database, hadWal, isWalUndated)
    const found = readContents(database, options.treeZxid)
    const isChanged =
      identity.haveVotersChanged === true ||
      haveVotersChanged(found) ||
      mayLackChange(found, identity)
    // In a shared directory without a recorded size, other voters may mean a wrong option.
    const mayRenew = identity.isRecorded === true || (identity.isListed === true && !isChanged)
    const contents = mayRenew ? renewIfUnusedObserver(found, identity) : found
    const isNew = isUnused(found) && found.meta.damage === undefined
    checkIdentity(path, identity, contents.meta, isChanged, isNew)
    ackedGeneration = new AckedGeneration(path)
    return {
      database,
      ackedGeneration,
      contents: begin(options, database, ackedGeneration, contents),
    }
  } catch (error) {
    try {
      ackedGeneration?.close()
    } finally {
      closeUnused(path, database)
    }
    throw error
  }
}

/**
 * Marks a database that was not closed cleanly as clean, if nothing is missing. The flag is written
 * through the WAL. So it reaches the database together with the rest of the WAL, even if this
 * thread ends meanwhile.
 *
 * @throws Damage if acknowledged writes may be missing.
 */
function markCleanIfComplete(
  database: Database.Database,
  hadWal: boolean,
  isWalUndated: boolean,
): void {
  const meta = readMeta(database)
  const position = readPosition(database)
  // `readContents` will report what is wrong with these rows.
  if (meta === undefined || position === undefined) return
  const loss = lossOf(database, meta, position, hadWal, isWalUndated)
  if (loss !== undefined) throw new Damage(loss)
  if (!meta.clean) writeMeta(database, { ...meta, clean: true })
}

/**
 * Increases the incarnation durably, and checks with this first transaction that commits are
 * synced.
 */
function begin(
  { path, random }: OpeningOptions,
  database: Database.Database,
  ackedGeneration: AckedGeneration,
  found: Contents,
): Contents {
  const meta = { ...found.meta, incarnation: found.meta.incarnation + 1, clean: false }
  const position = { ...found.position, generation: firstGeneration(random) }
  // The `.witness` file is written before the `clean` flag is cleared. So at every moment one of
  // the two proves that the database is complete.
  ackedGeneration.write(position.generation)
  database.exec('BEGIN IMMEDIATE')
  if (database.pragma('user_version', { simple: true }) !== FORMAT_VERSION)
    database.pragma(`user_version = ${FORMAT_VERSION}`)
  addColumns(database)
  writeMeta(database, meta)
  writePosition(database, position)
  database.exec('COMMIT')
  checkSettings(path, database)
  // The checkpoint clears the `clean` flag in the database file itself before any write is
  // acknowledged. It also begins a new WAL, so stale frames that a crash left at the end of the old
  // WAL cannot be mistaken for new frames.
  checkpoint(database)
  return { ...found, meta, position }
}

function create(
  { path, identity, random }: OpeningOptions,
  clusterId: string,
  damage: string | undefined,
): void {
  const { replicaId, voterIds } = identity
  const meta = emptyMeta(clusterId, mintDatabaseId(random))
  createDatabase(path, { replicaId, voterIds, meta, incarnation: 0, damage, clean: true })
}

/**
 * Replaces a damaged database by an empty one.
 *
 * @throws `finding` if it is a StorageError, which an empty database would not solve.
 * @throws StorageError if the database belongs to another replica, or to the only voter.
 */
function replace(options: OpeningOptions, finding: Damage | StorageError): Opened {
  if (finding instanceof StorageError) throw finding
  const { path, identity } = options
  const found = salvageMeta(path)
  // The log may have contained a change of the voters, so other voter ids are accepted here.
  if (found !== undefined) checkIdentity(path, identity, found, true)
  refuseIfAlone(options, found, finding.message)
  create(options, found?.meta.clusterId ?? '', finding.message)
  return open(options, false)
}

/** Reads the `meta` row of a damaged database; `undefined` if that row is damaged too. */
function salvageMeta(path: string): MetaRow | undefined {
  try {
    return withCopy(path, readMeta)
  } catch (error) {
    if (damageOf(error) instanceof Damage) return undefined
    throw error
  }
}

function haveVotersChanged({ meta, entries }: Contents): boolean {
  if (meta.meta.registry.voterIds !== undefined) return true
  return entries.some(
    ({ registration }) => registration !== undefined && 'voterIds' in registration,
  )
}

/**
 * True if this replica may have missed a reconfiguration and can learn it from another voter. False
 * if it is configured as the only voter: it could ask nobody, and would lead without the writes of
 * the former voters.
 */
function mayLackChange({ position }: Contents, { replicaId, voterIds }: StorageIdentity): boolean {
  return position.last > 0 && voterIds.some((id) => id !== replicaId)
}

/** True if the database has no log and no vote, as after a start that has reached no leader. */
function isUnused({ meta, position }: Contents): boolean {
  return position.last === 0 && !meta.meta.voter
}

/**
 * Gives an observer's unused database the voters of the options, as a new database would get them.
 * Otherwise one failed start, for example with a wrong secret, would block the slot after the next
 * change of the voters. A voter's database keeps its list, which prevents voters that have lost
 * their files from forming a new ensemble with a shorter one. But a recorded size shows that this
 * slot is no voter, whatever a start with a wrong `id` has left in it.
 */
function renewIfUnusedObserver(
  found: Contents,
  { replicaId, voterIds, isRecorded = false }: StorageIdentity,
): Contents {
  const wasVoter = !isRecorded && found.meta.voterIds.includes(replicaId)
  const isObserver = !voterIds.includes(replicaId) && !wasVoter
  return isObserver && isUnused(found) ? { ...found, meta: { ...found.meta, voterIds } } : found
}

/**
 * Throws if this replica is the only voter. No other replica could restore its data, so its damaged
 * database must stay for people to examine. The damage may hide a change of the voters, so the
 * advice must be safe for both cases.
 */
function refuseIfAlone(
  { path, identity }: OpeningOptions,
  found: MetaRow | undefined,
  damage: string,
): void {
  const first = identity.haveVotersChanged === true ? identity : (found ?? identity)
  const voterIds = found?.meta.registry.voterIds ?? first.voterIds
  if (voterIds.length > 1 || !voterIds.includes(identity.replicaId)) return
  throw new StorageError(
    'DAMAGED',
    `${path} is damaged: ${damage}. It was not changed. As far as this process can tell, it belongs to the only voter, so no leader can refill it. ` +
      `\`vivarium inspect --dir ${shellQuote(dirname(path))}\` shows all databases here. ` +
      'If the directory is a copy, stop the original, and copy it again into an empty directory. ' +
      'If voters on other machines were added, move the directory aside, and start this member with all voters in `peers`. ' +
      'Otherwise end all members. Then run `vivarium recover` for the intact database of an observer, or move the directory aside and restore a backup',
  )
}
