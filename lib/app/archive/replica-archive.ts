/**
 * Connects the archive's logic (saver.ts, founder.ts, ownership.ts) to the replica of a real
 * process. It polls the replica's status, makes local backups from its files, and makes the *last
 * save*: a final backup after the replica has stopped.
 */
import { existsSync, readdirSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { codeOf, reasonOf } from '../../core/base/kind.js'
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'
import { epochOf } from '../../core/protocol/zxid.js'
import type { Epoch } from '../../core/protocol/zxid.js'
import { firstEpoch } from '../../core/replica/first-epoch.js'
import type { ArchiveAnswer } from '../../core/replica/instance/events.js'
import type { ReplicaStatus } from '../../core/replica/view-message.js'
import type { ThreadOptions } from '../../shell/thread/thread-options.js'
import { readBackup } from '../../shell/storage/backup-file.js'
import { ownerFor } from '../../shell/platform/file-owner.js'
import { SlotLock, isLocked } from '../../shell/storage/slot-lock.js'
import { clearInterval, setInterval, setTimeout } from '../../shell/time/real-time.js'
import { systemClock } from '../../shell/time/system-clock.js'
import { warn } from '../api/warning.js'
import { CallerContext } from '../api/caller-context.js'
import { exists } from '../../shell/platform/presence.js'
import { handledElsewhere, ignore } from '../api/ignored-errors.js'
import { errorName, Log } from '../api/log.js'
import type { Status } from '../session/handle.js'
import type { TimerHandle } from '../session/lifecycle/port.js'
import { recordRestore, recordedEpochNear, successorIdOf } from '../tools/restore-record.js'
import { backupDirectory, originOf } from '../tools/write-backup.js'
import { retryWhileBusyAsync } from '../../shell/platform/files.js'
import type { Archive } from './archive.js'
import type { ArchiveReport } from './archive-report.js'
import { needsData, restoreIfEmpty, traceIn } from './auto-restore.js'
import { DirectoryArchive } from './directory-archive.js'
import { fingerprintsOf } from './fingerprint.js'
import { inWorkFolder } from './work-folder.js'
import { FileCalls } from './file-calls.js'
import { Founder } from './founder.js'
import type { Download } from './founder.js'
import { writeLastBackup } from './last-backup.js'
import { LeaderCheck } from './leader-check.js'
import { MovingDirectory } from './moving-directory.js'
import { ownDirectory } from './own-directory.js'
import { Ownership } from './ownership.js'
import { ReportPublication } from './report-publication.js'
import { Saver } from './saver.js'
import type { LocalBackup } from './saver.js'
import type { ArchiveEnv } from './archive-env.js'
import { Transfers } from './transfers.js'

const log = new Log('archive')

const TICK_MS = 1000
/**
 * The timeout of the last save. Giving up loses writes, so this is longer than the usual grace
 * periods.
 */
const LAST_SAVE_MS = 120_000
/** A failed last save is retried for this long. */
const RETRIES_MS = 20_000
const RETRY_MS = 500
/**
 * The longest time for which `join` waits in `recorded`. The write may be slow if the program keeps
 * libuv's thread pool busy.
 */
const RECORD_MS_MAX = 1000
const DOWNLOAD = 'archiving-restore'
const WILL_SAVE = /^archiving-\d+\.lock$/

type Member = Pick<ThreadOptions, 'dir' | 'ensemble' | 'secret' | 'otherSecrets'>
type TransferEnv = ArchiveEnv & { readonly files: Transfers }

export class ReplicaArchive {
  readonly #archive: Archive
  readonly #dir: MovingDirectory
  readonly #context = new CallerContext()
  /** `undefined` for a member that is no instance. */
  readonly #service: string | undefined
  readonly #fingerprints: ArchiveEnv['fingerprints']
  readonly #ownership: Ownership
  readonly #publication: ReportPublication
  readonly #running = new AbortController()
  readonly #saver: Saver
  readonly #founder: Founder
  readonly #leaderCheck: LeaderCheck
  /** Identifies the leadership and the voters that were last passed to `#ownership`. */
  #leadershipKey = ''
  /** The last status in which a leader served this process. */
  #served: Status | undefined
  #timer: TimerHandle
  /**
   * This lock tells the other processes of the directory that this process will make the last save
   * if it exits after them.
   */
  #willSave: SlotLock | undefined
  /**
   * True if the previous poll found the file of `#willSave` missing, although the replica's
   * database was there.
   */
  #wasLockMissing = false
  /** Resolves when the folder for local backups is free. */
  #folderFree: Promise<unknown> = Promise.resolve()

  constructor(given: string | Archive, { dir, ensemble, secret, otherSecrets }: Member) {
    const instance = ensemble.kind === 'instance' ? ensemble : undefined
    this.#archive =
      typeof given === 'string'
        ? new DirectoryArchive(given, new FileCalls(), () => ownerFor(this.#dir.path))
        : given
    this.#dir = new MovingDirectory(dir)
    this.#service = instance?.service
    this.#fingerprints = fingerprintsOf(secret, otherSecrets)
    this.#ownership = new Ownership(
      ownDirectory(this.#dir, typeof given === 'string' ? given : undefined),
    )
    const { signal } = this.#running
    const env = this.#envUntil(signal)
    this.#publication = new ReportPublication(this.#dir, env)
    const download: Download = (name) => this.#download(env, name)
    this.#founder = new Founder(env, download)
    this.#saver = new Saver(env, this.#ownership, (use) =>
      this.#inFolder(async (file) => {
        const { clusterId, leader: id } = this.#served!
        const { zxid } = await backupDirectory(this.#dir.path, file, { id, signal })
        await use({ clusterId, zxid, upload: (name) => env.files.upload(name, file) })
      }),
    )
    this.#leaderCheck = new LeaderCheck(this.#dir, env, (reason) =>
      this.#saver.countFailure(reason),
    )
  }

  readonly ask = async (isFirst: boolean): Promise<ArchiveAnswer> => {
    const answer = await this.#founder.answer(isFirst)
    try {
      if (answer.kind === 'restore') recordRestore(this.#dir.path, answer.clusterId, answer.epoch)
    } catch (error) {
      // The record is only needed after a rollback of the archive, so the error is ignored. The
      // replica reports a failing disk.
      ignore(error, 'record a restore')
    }
    return answer
  }

  /** For one machine. Call it before the replica starts. */
  async restoreIfEmpty(size: number, signal: AbortSignal | undefined): Promise<void> {
    const target = { dir: this.#dir.path, download: join(this.#dir.path, DOWNLOAD), size }
    await restoreIfEmpty(this.#founder, target, signal).finally(() => this.#closeArchive())
  }

  /**
   * For a listed voter, which never restores. Call it before the replica starts.
   *
   * @returns `ThreadOptions.loss`, if the directory is empty and the archive is not.
   * @throws ZooKeeperError DAMAGED in that case, if no other voter can have the data.
   */
  async findLoss(isAlone: boolean, signal: AbortSignal | undefined): Promise<string | undefined> {
    const dir = this.#dir.path
    if (!needsData(dir, join(dir, DOWNLOAD))) return undefined
    const { files } = this.#envUntil(this.#running.signal)
    const trace = await traceIn(files, signal).finally(() => this.#closeArchive())
    if (trace === undefined) return undefined
    const loss = `${dir} has no data, but its archive has ${trace}`
    if (!isAlone) return loss
    throw new ZooKeeperError(
      'DAMAGED',
      `${loss}. A member with the option \`peers\` does not restore by itself: pass the newest backup to \`vivarium restore\`. To start without data, give the service an empty archive`,
    )
  }

  ownReport(): ArchiveReport | undefined {
    return this.#saver.report()
  }

  fetchReport(): Promise<ArchiveReport> {
    return this.#publication.fetchReport(this.#served?.clusterId)
  }

  /**
   * Records the leadership. Call this method with each status of the replica's thread, because a
   * short-lived process may exit before the next poll.
   */
  onStatus(status: ReplicaStatus): void {
    const { id, clusterId, epoch, leader, epochEnds = [], voters, peers } = status
    if (leader === undefined) return
    // A process that hosts the leader in an adopted slot lacks the leader's `base`, and takes the
    // end of the previous epoch instead. That does not work for a single voter, which may keep its
    // epoch.
    const hasAdopted = peers.some((peer) => peer.id === leader && peer.adopter === id)
    const base = hasAdopted && voters.length > 1 ? epochEnds.at(-1) : status.base
    const key = [clusterId, epoch, base, voters].join()
    if (key === this.#leadershipKey) return
    this.#leadershipKey = key
    const beginning = base === undefined ? undefined : { leader, base }
    const hasAllVoters = voters.every((voter) => existsSync(join(this.#dir.path, `${voter}.db`)))
    this.#ownership.onServed({ clusterId, epoch, epochEnds, beginning, hasAllVoters })
  }

  /**
   * Waits until the leadership is recorded. A program may delete its directory right after `join`,
   * and a new file would make that fail.
   */
  recorded(): Promise<void> {
    return new Promise((resolve) => {
      const timer = systemClock.setTimer(RECORD_MS_MAX, resolve)
      const end = (): void => {
        systemClock.clearTimer(timer)
        resolve()
      }
      this.#ownership.written.then(end, end)
    })
  }

  metrics(): Record<string, number> {
    return this.#saver.metrics()
  }

  /**
   * Polls the replica's status once a second until `stop`, and saves to the archive while the
   * leader runs in this process.
   */
  follow(statusNow: () => Status): void {
    this.#dir.open()
    const status = statusNow()
    const { id, leader, adopted, established, clusterId, lastZxid: zxid } = status
    const leads = established && zxid > 0 && [id, ...adopted].some((each) => each === leader)
    // Without the database, a deletion of the directory is under way. A new file would make it
    // fail.
    const hasDatabase = existsSync(join(this.#dir.path, `${id}.db`))
    if (established) this.#onServed(status, hasDatabase)
    this.#saver.tick(leads ? { clusterId, zxid } : undefined)
    this.#leaderCheck.tick(established && !leads ? status : undefined)
    if (hasDatabase) this.#publication.publish(status, this.#saver.report())
    if (status.error === undefined)
      this.#timer = systemClock.setTimer(TICK_MS, () => this.follow(statusNow))
    else this.#willSave?.release()
  }

  #onServed(status: Status, hasDatabase: boolean): void {
    this.#served = status
    try {
      if (this.#willSave !== undefined) return this.#renew(this.#willSave, hasDatabase)
      const lock = new SlotLock(join(this.#dir.path, `archiving-${status.id}.lock`))
      if (lock.tryAcquire()) this.#willSave = lock
    } catch (error) {
      // Without the lock, another process makes one save too many.
      ignore(error, 'take the lock for the last save')
    }
  }

  /**
   * Recreates a deleted lock file, but only at the second poll, because a running deletion of the
   * directory may not have reached the database yet.
   */
  #renew(lock: SlotLock, hasDatabase: boolean): void {
    const isMissing = hasDatabase && lock.isMissingIn(this.#dir.path)
    const isDue = isMissing && this.#wasLockMissing
    this.#wasLockMissing = isMissing && !isDue
    if (isDue) lock.renewIn(this.#dir.path)
  }

  /** Stops the polling and aborts running transfers. Call this method before the replica closes. */
  stop(status: Status): void {
    if (status.clusterId !== '' && status.lastZxid > 0) this.#served = status
    systemClock.clearTimer(this.#timer)
    this.#saver.tick(undefined)
    this.#leaderCheck.tick(undefined)
    this.#running.abort()
  }

  /**
   * Makes the last save from the stopped replica's files, if the directory still has a vote and
   * this was its last process.
   *
   * @throws ZooKeeperError FOREIGN_CLUSTER if another ensemble owns the archive, and STORAGE if the
   *   save fails for another reason.
   */
  async saveLast(): Promise<void> {
    const controller = new AbortController()
    const late = (): void =>
      controller.abort(new Error(`it took more than ${LAST_SAVE_MS / 1000} s`))
    const timer = systemClock.setTimer(LAST_SAVE_MS, late)
    try {
      // The process that saves must find this one's leadership in the directory.
      await this.#ownership.written
      const localVoters =
        this.#served?.voters.filter((id) => exists(join(this.#dir.path, `${id}.db`))) ?? []
      this.#willSave?.release()
      if (localVoters.length === 0) return log.debug('no last save: this directory has no voter')
      const env = this.#envUntil(controller.signal)
      // SQLite reports a failed lock call (ENOLCK) like the lock of another process. So that answer
      // counts only the second time, each time after this process has locked a folder.
      let isSaved = false
      for (let attempt = 0; attempt < 2 && !isSaved; attempt++)
        await this.#inFolder(async (file) => {
          isSaved = await this.#saveIfLast(env, file, localVoters)
        })
      if (!isSaved) log.debug('leaves the last save to another process of this directory')
    } catch (error) {
      log.debug('no last save: %s', errorName(error))
      throw new ZooKeeperError(
        codeOf(error) === 'FOREIGN_CLUSTER' ? 'FOREIGN_CLUSTER' : 'STORAGE',
        `this voter ends without a last save to its archive, so keep ${this.#dir.path}: ${reasonOf(error)}`,
      )
    } finally {
      // Otherwise the other processes would leave the last save to this one.
      this.#willSave?.release()
      systemClock.clearTimer(timer)
      this.#closeArchive()
      await Promise.all([this.#ownership.written, this.#publication.written])
      this.#dir.close()
    }
  }

  #closeArchive(): void {
    if (this.#archive instanceof DirectoryArchive) this.#archive.close()
  }

  /** Resolves with false if another process still runs or has started, and so will save later. */
  async #saveIfLast(env: TransferEnv, file: string, voters: readonly number[]): Promise<boolean> {
    const others = readdirSync(this.#dir.path).filter((name) => WILL_SAVE.test(name))
    if (others.some((name) => isLocked(join(this.#dir.path, name)))) return false
    log.debug('begins the last save')
    try {
      await this.#saveFiles(env, file, voters)
      return true
    } catch (error) {
      if (codeOf(error) === 'SLOT_TAKEN') return false
      throw error
    }
  }

  async #saveFiles(env: TransferEnv, file: string, localVoters: readonly number[]): Promise<void> {
    const voter = localVoters.length > 1 ? undefined : localVoters[0]
    const written = await writeLastBackup(this.#dir.path, file, voter)
    const { id, zxid, decided, clusterId, voterIds } = written
    if (!voterIds.includes(id)) return
    const backup: LocalBackup = {
      clusterId,
      zxid,
      upload: (name) => env.files.upload(name, file),
    }
    const saver = new Saver(env, this.#ownership, (use) => use(backup))
    const endAt = systemClock.mono() + RETRIES_MS
    // A heartbeat must name a committed txn, but the log may end with uncommitted ones.
    const committed = { clusterId, zxid: Math.min(zxid, this.#served?.lastZxid ?? 0) }
    const shared = Math.max(decided, committed.zxid)
    const others = new Map(
      localVoters.filter((each) => voterIds.includes(each)).map((each) => [each, shared]),
    )
    others.delete(id)
    for (;;) {
      const heartbeatTimer = setInterval(() => saver.tick(committed), TICK_MS)
      try {
        return await saver
          .saveLast(backup, id, voterIds.length, others)
          .finally(() => clearInterval(heartbeatTimer))
      } catch (error) {
        if (codeOf(error) === 'FOREIGN_CLUSTER' || systemClock.mono() >= endAt) throw error
        log.debug('retries the last save in %d ms: %s', RETRY_MS, errorName(error))
        await new Promise<void>((resolve) => setTimeout(resolve, RETRY_MS))
      }
    }
  }

  /**
   * Downloads a backup and verifies its checksums. The replica's thread deletes the local file when
   * it has read it.
   */
  async #download({ files }: TransferEnv, name: string): ReturnType<Download> {
    const file = join(this.#dir.path, DOWNLOAD)
    try {
      await files.download(name, file)
      const { clusterId, time } = originOf(file)
      return {
        file,
        clusterId: successorIdOf(clusterId),
        manualEpoch: () => manualEpochOf(file, time),
        earlierEpoch: recordedEpochNear(this.#dir.path, clusterId),
      }
    } catch (error) {
      await retryWhileBusyAsync(() => rm(file, { force: true }))
      if (codeOf(error) !== 'DAMAGED') throw error
      throw new ZooKeeperError('DAMAGED', reasonOf(error).replace(file, name))
    }
  }

  /**
   * Calls `use` with a path in a temporary folder, one call at a time. The folder is named after
   * the slot, so the slot's next process removes what a killed process has left.
   */
  #inFolder(use: (file: string) => Promise<void>): Promise<void> {
    const using = this.#folderFree.then(async () => {
      const name = `archiving-${this.#served?.id}`
      await inWorkFolder(this.#dir.path, name, (folder) => use(join(folder, 'backup')))
    })
    this.#folderFree = using.catch(handledElsewhere)
    return using
  }

  #envUntil(stop: AbortSignal): TransferEnv {
    const files = new Transfers(this.#archive, stop, this.#dir, this.#context)
    const fingerprints = this.#fingerprints
    return { files, service: this.#service ?? '', fingerprints, clock: systemClock, warn }
  }
}

function manualEpochOf(file: string, time: number): Epoch {
  let epoch = 0
  for (const { part } of readBackup(file)) if (part.kind === 'end') epoch = epochOf(part.end.zxid)
  const ageMs = systemClock.wall() - time
  return firstEpoch({ epoch, ageMs, isRecovery: false, afterToken: undefined })
}
