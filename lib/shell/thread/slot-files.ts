/**
 * The files of an open slot: its lock, its database, and the files that describe it to other
 * processes. This class tells which of them were deleted, whether the directory still belongs to
 * this ensemble, and puts the files back. file-watch.ts decides when. docs/internals/directories.md
 * has the rules.
 */
import { readdirSync, statSync } from 'node:fs'
import type { Stats } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { Log } from '../logging/log.js'
import { reasonOf } from '../../core/base/kind.js'
import { formatZxid } from '../../core/protocol/zxid.js'
import type { ReplicaStatus } from '../../core/replica/view-message.js'
import { recreateDirectory } from '../directory/data-directory.js'
import { hasDatabase } from '../directory/directory-link.js'
import {
  ESSENTIAL_SETTINGS,
  OPTIONAL_SETTINGS,
  SettingsFiles,
} from '../directory/settings-files.js'
import type { MemoryUse } from '../directory/memory-use.js'
import { eraseHolder, holderOf, isRecordedHolder, recordHolder } from '../directory/slot-holder.js'
import { databasePathOf, lockPathOf } from '../directory/slots.js'
import type { Ensemble, Slot, Slots } from '../directory/slots.js'
import { VoterDatabases, recordRescue } from '../directory/voter-databases.js'
import { retryWhileBusy } from '../platform/files.js'
import { CAN_DELETE_OPEN_FILES } from '../platform/system.js'
import { DatabaseDescriptors } from '../storage/database-descriptors.js'
import { isThere } from '../storage/database-file.js'
import { fileIdentityOf } from '../storage/file-identity.js'
import { SlotLock, isLocked } from '../storage/slot-lock.js'
import { SqliteStorage } from '../storage/sqlite-storage.js'
import { StorageError, storageErrorOf } from '../storage/storage-error.js'
import type { Storage, StorageIdentity } from '../storage/storage.js'
import { sleep } from '../time/sleep.js'

const log = new Log('slots')

/**
 * How long a running deletion of the whole directory may take to get from one file of a slot to the
 * others.
 */
const DELETION_MS = 100

export const DELETION_ADVICE =
  'Keep the directory out of the reach of deployments and of cleaners of temporary files'

/**
 * - `own`: no other ensemble has taken the directory.
 * - `foreign`: another process has started in this slot, or another ensemble in this directory.
 * - `waiting`: the databases of all voters are gone. Only their processes can put them back.
 */
export type Ownership = 'own' | 'foreign' | 'waiting'

export class SlotFiles {
  /**
   * Set when the process shuts down gracefully (`drain`). A deleted database is then rescued also
   * when the replica closes.
   */
  isDraining = false
  /** The last status of the replica. */
  status: ReplicaStatus | undefined
  readonly #slots: Slots
  readonly #slot: Slot
  readonly #warn: (text: string) => void
  readonly #lock: SlotLock
  readonly #database = new DatabaseDescriptors()
  readonly #settings: SettingsFiles
  readonly #optionalSettings = new SettingsFiles(OPTIONAL_SETTINGS)
  readonly #voters = new VoterDatabases()
  /** The path of the directory at the last check that found all files. */
  #lastPath: string
  #permissions: Stats
  #directoryInode: string | undefined
  #incarnationKey: number | undefined
  #memoryUse: MemoryUse = {}
  #isHeld = false
  #hasBackup = false

  constructor(slots: Slots, slot: Slot, kind: Ensemble['kind'], warn: (text: string) => void) {
    this.#slots = slots
    this.#slot = slot
    this.#warn = warn
    this.#lock = new SlotLock(slot.lockPath)
    this.#settings = new SettingsFiles(ESSENTIAL_SETTINGS[kind])
    this.#lastPath = slots.dir
    this.#permissions = statSync(slots.dir)
    this.#directoryInode = fileIdentityOf(slots.dir)?.inode
  }

  /** Where the directory is, or where it was before it was deleted. */
  get dir(): string {
    return this.#slots.directory.isDeleted ? this.#lastPath : this.#slots.dir
  }

  /**
   * Takes the slot's lock, and names this process as its holder. The lock is held for the whole
   * life of the replica, also while it opens its database again.
   *
   * @throws StorageError SLOT_TAKEN if another process holds the lock.
   */
  hold(): void {
    // The lock of a dead holder can outlast it.
    retryWhileBusy(
      () => this.#lock.acquire(),
      (error) => isSlotTaken(error) && holderOf(this.#slot).pid === undefined,
    )
    this.#isHeld = true
    recordHolder(this.#slot)
  }

  recordIncarnation(incarnationKey: number, memoryUse: MemoryUse): void {
    this.#incarnationKey = incarnationKey
    this.#memoryUse = memoryUse
    recordHolder(this.#slot, incarnationKey, memoryUse)
  }

  /** Records that an adopted replica no longer shares a tree. Idempotent. */
  recordOwnTree(): void {
    if (this.#memoryUse.sharesTree !== true) return
    this.#memoryUse = { ...this.#memoryUse, sharesTree: false }
    if (isRecordedHolder(this.#slot))
      recordHolder(this.#slot, this.#incarnationKey, this.#memoryUse)
  }

  /**
   * Returns a storage that is not open yet. If files of the database are missing, puts them back
   * first.
   *
   * @throws StorageError if that fails.
   */
  storage(identity: StorageIdentity): Storage {
    try {
      this.#putDatabaseBack()
    } catch (error) {
      throw storageErrorOf(databasePathOf(this.dir, this.#slot.id), error)
    }
    const { path, lockPath } = this.#slot
    const descriptors = CAN_DELETE_OPEN_FILES ? this.#database : undefined
    return new SqliteStorage({ path, lockPath, lock: this.#lock, descriptors, identity })
  }

  /** Records the present state of the directory. Call it only while no file is missing. */
  remember(): void {
    const { directory } = this.#slots
    const dir = directory.stableName
    const { path } = directory
    if (!directory.isDeleted) this.#lastPath = path
    this.#permissions = statSync(dir)
    this.#settings.remember(dir)
    this.#optionalSettings.remember(dir)
    this.#voters.remember(dir, this.#otherVoterIds)
  }

  /**
   * True if the directory was moved on a system where this process cannot follow it. Its files
   * cannot be checked then.
   */
  get isMovedAway(): boolean {
    const { followsMoves, path } = this.#slots.directory
    if (followsMoves || !this.#database.isLinked) return false
    return fileIdentityOf(path)?.inode !== this.#directoryInode
  }

  /** True if `path` leads to a directory that has a database, and is not this slot's directory. */
  hasOtherDataAt(path: string): boolean {
    const found = statSync(path, { bigint: true, throwIfNoEntry: false })
    if (found?.isDirectory() !== true) return false
    // The roots of two volumes often have the same inode.
    const isOwn =
      `${found.ino}` === this.#directoryInode && Number(found.dev) === this.#permissions.dev
    return !isOwn && hasDatabase(path)
  }

  /** The names of the database's files that were deleted or replaced. */
  missingDatabaseFiles(): string[] {
    return this.#database.missing(this.#databasePath).map((path) => basename(path))
  }

  /** The names of the missing files without which a new process would not join this ensemble. */
  missingEssentialFiles(): string[] {
    const lock = this.#isLockMissing ? [this.#lock.name] : []
    const settings = this.#settings.missing(this.#slots.directory.stableName)
    return [...this.missingDatabaseFiles(), ...lock, ...settings]
  }

  missingOptionalFiles(): string[] {
    return this.#optionalSettings.missing(this.#slots.directory.stableName)
  }

  putOptionalFilesBack(): void {
    this.#optionalSettings.putBack(this.dir)
  }

  ownership(): Ownership {
    const { status } = this
    const { directory, localVoterIds } = this.#slots
    const { id } = this.#slot
    const dir = directory.isDeleted ? this.#lastPath : directory.stableName
    const voters = this.#voters.find(dir, this.#otherVoterIds, status?.clusterId ?? '')
    if (this.#isLockMissing && this.#isDatabaseMissing) {
      if (isLocked(lockPathOf(dir, id)) || isThere(databasePathOf(dir, id))) return 'foreign'
      if (voters === 'unknown' || (voters === 'none' && this.#hasForeignSlots(dir)))
        return 'foreign'
    }
    // A voter's own database keeps the ensemble alive, and so do the voters of other directories.
    const hasCopyOfVoter = status?.voters.some(
      (voter) => voter === id || !localVoterIds.includes(voter),
    )
    if (voters === 'own' || hasCopyOfVoter !== false || !this.#voters.hasSeenAny) return 'own'
    // As long as this replica is in sync with a leader, that leader can still put its own database
    // back.
    return voters === 'unknown' && status?.established !== true ? 'foreign' : 'waiting'
  }

  /**
   * Creates the directory if it is gone, takes the slot's lock again, and writes the essential
   * settings and the pid file.
   *
   * @throws StorageError SLOT_TAKEN if another process holds the lock, or the error of the file
   *   system.
   */
  reclaim(): void {
    const { dir } = this
    recreateDirectory(dir, this.#permissions)
    this.#slots.directory.reopen(dir)
    this.#directoryInode = fileIdentityOf(dir)?.inode
    this.#lock.renewIn(dir)
    this.#settings.putBack(dir)
    if (!isRecordedHolder(this.#slot))
      recordHolder(this.#slot, this.#incarnationKey, this.#memoryUse)
  }

  /**
   * Called when the replica fails. If its data is no longer safe in the directory, writes a backup.
   *
   * @returns The reason, extended by the path of that backup.
   */
  rescueBeforeFailure(reason: string, onRescue: () => void): string {
    try {
      if (this.isMovedAway || (!this.#isDatabaseMissing && this.ownership() === 'own'))
        return reason
    } catch (error) {
      log.failure(error, 'the files cannot be checked')
      if (this.#database.isLinked) return reason
    }
    onRescue()
    return this.#writeBackup(reason)
  }

  /**
   * Releases the slot after its database was closed. Idempotent.
   *
   * @param isExit True if the process exits. The pid file then stays, because it helps to prove the
   *   exit (slot-death.ts).
   */
  release(isExit: boolean = false): void {
    if (!this.#isHeld) return
    this.#isHeld = false
    try {
      this.#rescueAtClose()
    } catch (error) {
      log.failure(error, 'the files cannot be checked')
    }
    try {
      // After a deletion, the pid file may be that of another process.
      if (!isExit && isRecordedHolder(this.#slot)) eraseHolder(this.#slot)
    } catch (error) {
      log.failure(error, 'the pid file stays')
    }
    this.#database.close()
    this.#lock.release()
  }

  /**
   * Tests delete their whole directory and then close, and no file may reappear after that. So a
   * deleted database is rescued only during a graceful shutdown, or if the rest of the slot is
   * still there.
   */
  #rescueAtClose(): void {
    if (this.#hasBackup || this.isMovedAway || !this.#isDatabaseMissing) return
    if (!this.isDraining && !this.#isLockMissing) sleep(DELETION_MS)
    if (!this.isDraining && this.#isLockMissing) return
    const ownership = this.ownership()
    // A leader that still runs will put its own database back.
    if (ownership === 'waiting' && this.status?.established === true) return
    if (ownership !== 'own') return void this.#writeBackup(this.describe(ownership))
    try {
      this.#putDatabaseBack()
      this.putOptionalFilesBack()
    } catch (error) {
      if (this.#isDatabaseMissing)
        this.#writeBackup(`the deleted files of ${this.dir} cannot be put back: ${reasonOf(error)}`)
    }
  }

  /** Says why the replica cannot continue in its directory. */
  describe(ownership: Exclude<Ownership, 'own'>): string {
    const deletion = `files of ${this.dir} were deleted or replaced while replica ${this.#slot.id} was running`
    return ownership === 'foreign'
      ? `${deletion}, and other data has taken their place`
      : `${deletion}, and no voter has put its database back`
  }

  #putDatabaseBack(): void {
    const names = this.isMovedAway ? [] : this.missingDatabaseFiles()
    if (names.length === 0) return
    const ownership = this.ownership()
    if (ownership !== 'own') throw new StorageError('STORAGE', this.describe(ownership))
    this.reclaim()
    const { path } = this.#slot
    const clusterId = this.status?.clusterId ?? ''
    const aside = this.#database.putBack(path, (copy) => recordRescue(path, copy, clusterId))
    const kept = aside === undefined ? '' : ` The file that had taken its place is now ${aside}.`
    this.#warn(
      `the database ${path} was deleted or replaced while it was in use (${names.toReversed().join(', ')}). It was put back, and this process keeps writing to it.${kept} ` +
        `If the directory was moved to another file system, start no process on that copy, which gets no further writes. ${DELETION_ADVICE}`,
    )
  }

  /**
   * Writes a backup into the directory, or else into the temporary directory. Warns, and returns
   * the same text.
   */
  #writeBackup(reason: string): string {
    this.#hasBackup = true
    const time = new Date().toISOString().replaceAll(/[-:]/g, '')
    const name = `rescued-${time}-${this.#slot.id}.backup`
    let outcome = ''
    for (const dir of [this.dir, tmpdir()]) {
      try {
        recreateDirectory(dir, this.#permissions)
        const file = join(dir, name)
        const { zxid } = this.#database.writeBackup(file)
        outcome =
          `Its state up to zxid ${formatZxid(zxid)} was saved in ${file}. Copy that file to a safe place. ` +
          'If no other member has the data, end all processes, move the directory aside, and pass the backup with the highest zxid to `vivarium restore`'
        break
      } catch (error) {
        outcome ||= `No backup of its state could be written: ${reasonOf(error)}`
      }
    }
    const text = `${reason}. ${outcome}`
    this.#warn(text)
    return text
  }

  /** True if the directory has the database of a slot that this kind of ensemble does not use. */
  #hasForeignSlots(dir: string): boolean {
    const { localVoterIds, observerIds } = this.#slots
    const own = new Set([...localVoterIds, ...observerIds].map((id) => `${id}.db`))
    return isThere(dir) && readdirSync(dir).some((name) => /^\d+\.db$/.test(name) && !own.has(name))
  }

  get #otherVoterIds(): number[] {
    return this.#slots.localVoterIds.filter((id) => id !== this.#slot.id)
  }

  get #databasePath(): string {
    return databasePathOf(this.#slots.directory.stableName, this.#slot.id)
  }

  get #isDatabaseMissing(): boolean {
    return this.missingDatabaseFiles().includes(`${this.#slot.id}.db`)
  }

  get #isLockMissing(): boolean {
    return this.#lock.isMissingIn(this.#slots.directory.stableName)
  }
}

function isSlotTaken(error: unknown): boolean {
  return error instanceof StorageError && error.code === 'SLOT_TAKEN'
}
