/**
 * Saves an ensemble to its archive. The leader writes backups, and *heartbeats*: empty files that
 * show that the ensemble runs. A voter that stops saves once more.
 *
 * The files belong to numbered *generations*. An ensemble *claims* a generation with a file that
 * names it as the writer. docs/internals/archive.md has the rules.
 */
import { reasonOf } from '../../core/base/kind.js'
import { epochOf } from '../../core/protocol/zxid.js'
import type { Zxid } from '../../core/protocol/zxid.js'
import { ignore, ignoring } from '../api/ignored-errors.js'
import { errorName, Log } from '../api/log.js'
import type { ArchiveReport } from './archive-report.js'
import { TakeoverRefusal, saveAsNonOwner } from './non-owner-backups.js'
import { writeFingerprint } from './fingerprint.js'
import { Listing, keepBackup, nameOf } from './listing.js'
import type { ArchivedFile, Claim } from './listing.js'
import type { Owned, Ownership, Position } from './ownership.js'
import { lateBackups, prunableFiles } from './pruning.js'
import { HEARTBEAT_MS } from './archive-env.js'
import type { ArchiveEnv } from './archive-env.js'

const log = new Log('archive')

const SAVE_MS = 60_000
/** The delay until the next save is at least this many times the duration of the previous save. */
const PAUSE_FACTOR = 10
const WARN_AGAIN_MS = 600_000
/**
 * Limits the search for outdated `ended` files. An archive may have thousands, and neither
 * a heartbeat nor `close` may wait until all are deleted.
 */
const FILES_CHECKED_MAX = 30

export interface LocalBackup extends Position {
  /** Stores the backup in the archive, and reads it back. */
  upload(name: string): Promise<void>
}

/** Makes a temporary local backup, and deletes it when `use` has finished. */
export type WithBackup = (use: (backup: LocalBackup) => Promise<void>) => Promise<void>

export class Saver {
  readonly #env: ArchiveEnv
  readonly #ownership: Ownership
  readonly #withBackup: WithBackup
  /** `#nextHeartbeatAt`, `#nextSaveAt` and `#warnedAt` are times of the monotonic clock. */
  #nextHeartbeatAt = -Infinity
  #nextSaveAt = -Infinity
  #warnedAt = -Infinity
  #isHeartbeatRunning = false
  #isSaving = false
  #hasStopped = false
  /**
   * The zxid of the last save as a non-owner, and the earliest monotonic time for the next such
   * save.
   */
  #nonOwnerSave = { zxid: 0, nextAt: -Infinity }
  #failures = 0
  /** The reasons of the last attempts, if they have failed. */
  #failing: { beat?: string | undefined; save?: string | undefined } = {}
  #lastBackup: string | undefined
  #kept: readonly string[] = []
  /** The names in the archive at the last heartbeat. */
  #listed: readonly string[] = []
  /**
   * Set while this process leads: when the last backup was made, and when the archive last had
   * every txn, by the wall clock.
   */
  #times: { savedAt: number | undefined; completeAt: number } | undefined

  constructor(env: ArchiveEnv, ownership: Ownership, withBackup: WithBackup) {
    this.#ownership = ownership
    this.#env = env
    this.#withBackup = withBackup
  }

  metrics(): Record<string, number> {
    const now = this.#env.clock.wall()
    const { savedAt, completeAt } = this.#times ?? {}
    return {
      archiveFailures: this.#failures,
      ...(savedAt !== undefined && { archiveAgeMs: Math.max(now - savedAt, 0) }),
      ...(completeAt !== undefined && { archiveLagMs: Math.max(now - completeAt, 0) }),
    }
  }

  /** Adds a failure to the metrics, and warns unless this process has done so recently. */
  countFailure(reason: string): void {
    const { clock, warn } = this.#env
    this.#failures += 1
    if (clock.mono() - this.#warnedAt < WARN_AGAIN_MS) return
    this.#warnedAt = clock.mono()
    warn(`the service goes on, but cannot save to its archive: ${reason}`)
  }

  /** Returns `undefined` unless this process runs the leader. */
  report(): ArchiveReport | undefined {
    if (this.#times === undefined) return undefined
    const { savedAt } = this.#times
    const lastBackup = savedAt === undefined ? undefined : this.#lastBackup
    return {
      lastBackup,
      savedAt,
      failure: this.#failing.beat ?? this.#failing.save,
      kept: this.#kept,
    }
  }

  /**
   * Starts a heartbeat if one is due. Call this method about once a second, with a position only
   * while the established leader runs in this process.
   */
  tick(position: Position | undefined): void {
    const { clock } = this.#env
    if (position === undefined) return (this.#times = undefined)
    this.#times ??= { savedAt: undefined, completeAt: clock.wall() }
    if (this.#isHeartbeatRunning || clock.mono() < this.#nextHeartbeatAt) return
    this.#isHeartbeatRunning = true
    this.#nextHeartbeatAt = clock.mono() + HEARTBEAT_MS
    void this.#heartbeat(position)
      .then(() => (this.#failing.beat = undefined))
      .catch((error: unknown) => this.#onFailure('beat', error))
      .finally(() => (this.#isHeartbeatRunning = false))
  }

  /**
   * Saves the log of a voter that has stopped, unless the archive has it. Meanwhile `tick` only
   * writes heartbeats.
   *
   * @param others The other stopped voters of its directory, whose logs are no newer, each with a
   *   committed zxid.
   */
  async saveLast(
    backup: LocalBackup,
    voter: number,
    voters: number,
    others: ReadonlyMap<number, Zxid> = new Map(),
  ): Promise<void> {
    const { files, clock } = this.#env
    this.#hasStopped = true
    this.#nextHeartbeatAt = clock.mono() + HEARTBEAT_MS
    const { listing, claim } = await this.#ownership
      .own(this.#env, backup, false)
      .catch(async (error: unknown) => {
        if (error instanceof TakeoverRefusal && error.suffix !== undefined)
          await saveAsNonOwner(files, error.suffix, backup, clock.wall())
        throw error
      })
    const { generation, newestBackup: last } = listing
    const isMissing = last?.generation !== generation || last.zxid < backup.zxid
    const name = isMissing ? nameOf(generation, backup.zxid, clock.wall(), 'backup') : last.name
    if (isMissing) await backup.upload(name)
    log.debug('the last save of voter %d is in %s', voter, name)
    const ends = new Map([...others, [voter, backup.zxid]])
    for (const [id, zxid] of ends)
      await files.create(nameOf(generation, zxid, clock.wall(), `ended-${id}-of-${voters}`), '')
    if (new Listing(await files.list()).generation !== generation)
      this.#env.warn(`other instances have claimed the archive, and may lack the last save ${name}`)
    // The data is safe, and the next save prunes again.
    await writeFingerprint(this.#env, listing.names).catch(
      ignoring("write the archive's fingerprint"),
    )
    if (isMissing) await this.#prune(generation, claim).catch(ignoring('prune the archive'))
    // Delete these voters' earlier `ended` files. A script that exits before its second heartbeat
    // would otherwise leave files with each run.
    await this.#deleteEndedFiles(listing, (file) => file.zxid < (ends.get(file.voter) ?? 0))
  }

  /**
   * Deletes the `ended` files of the newest generation that match `isPast`. Never rejects, because
   * a later heartbeat retries.
   */
  async #deleteEndedFiles(
    { files, generation }: Listing,
    isPast: (file: ArchivedFile) => boolean,
  ): Promise<void> {
    try {
      for (const file of files.toReversed().slice(0, FILES_CHECKED_MAX))
        if (file.kind === 'ended' && file.generation === generation && isPast(file))
          await this.#env.files.delete(file.name)
    } catch (error) {
      ignore(error, "delete the archive's outdated files", 'AbortError')
    }
  }

  /**
   * Checks the ownership, writes a heartbeat, starts a backup if one is due, and deletes outdated
   * heartbeats and `ended` files.
   */
  async #heartbeat(position: Position): Promise<void> {
    const { files, clock } = this.#env
    const { listing, claim } = await this.#ensureOwner(position)
    this.#kept = listing.kept
    const { generation, newestBackup } = listing
    const last = newestBackup?.generation === generation ? newestBackup : undefined
    const isComplete = last !== undefined && last.zxid >= position.zxid
    if (last !== undefined)
      this.#recordSave(last.name, last.time, isComplete ? clock.wall() : last.time)
    if (isComplete) this.#failing.save = undefined
    const heartbeat = nameOf(generation, position.zxid, clock.wall(), 'alive')
    this.#ownership.onHeartbeat(heartbeat)
    await files.create(heartbeat, '')
    if (this.#hasStopped) return
    // A single voter may keep its epoch across a restart. Its old `ended` file is outdated now. The
    // heartbeat is written first, because an older copy of the directory needs one of the two files
    // to notice that it is behind.
    await this.#deleteEndedFiles(
      listing,
      ({ voters, zxid }) => voters === 1 && zxid <= position.zxid,
    )
    const isOld = Math.abs(clock.wall() - (last?.time ?? 0)) >= SAVE_MS - HEARTBEAT_MS / 2
    // The save is not awaited, so that heartbeats continue during a long upload.
    if (!isComplete && isOld)
      void this.#save(generation, claim).catch((error: unknown) => this.#onFailure('save', error))
    await writeFingerprint(this.#env, listing.names)
    // Deletes old heartbeats, and the `ended` files that the previous heartbeat has already listed.
    // Such a file says that a voter has stopped. But the ensemble has run on since then, and the
    // voter may run again.
    const earlier = this.#listed
    this.#listed = listing.files.map(({ name }) => name)
    for (const { name, kind, zxid, generation: of } of listing.files) {
      const isPast =
        kind === 'alive' ? zxid <= position.zxid : kind === 'ended' && earlier.includes(name)
      if (isPast && of === generation) await files.delete(name)
    }
  }

  /**
   * Resolves if this ensemble owns the archive. Otherwise starts a save as a non-owner, and
   * rejects.
   */
  async #ensureOwner(position: Position): Promise<Owned> {
    try {
      const owned = await this.#ownership.own(this.#env, position, !this.#hasStopped)
      const { generation, newestBackup: last } = owned.listing
      if (
        this.#hasStopped ||
        last?.generation !== generation ||
        epochOf(last.zxid) <= epochOf(position.zxid)
      )
        return owned
      throw new TakeoverRefusal(
        `${last.name} is newer than this ensemble's state`,
        `epoch${epochOf(position.zxid)}`,
      )
    } catch (error) {
      if (error instanceof TakeoverRefusal)
        void this.#saveAsNonOwner(error, position).catch((cause: unknown) =>
          this.#onFailure('save', cause),
        )
      throw error
    }
  }

  async #saveAsNonOwner({ suffix }: TakeoverRefusal, { zxid }: Position): Promise<void> {
    const { files, clock } = this.#env
    const begunAt = clock.mono()
    if (suffix === undefined || this.#hasStopped || this.#isSaving) return
    if (zxid === this.#nonOwnerSave.zxid || begunAt < this.#nonOwnerSave.nextAt) return
    this.#isSaving = true
    await this.#withBackup((backup) => saveAsNonOwner(files, suffix, backup, clock.wall())).finally(
      () => (this.#isSaving = false),
    )
    const pauseMs = Math.max(SAVE_MS, PAUSE_FACTOR * (clock.mono() - begunAt))
    this.#nonOwnerSave = { zxid, nextAt: begunAt + pauseMs }
  }

  async #save(generation: number, claim: Claim): Promise<void> {
    const { clock } = this.#env
    const [begunAt, time] = [clock.mono(), clock.wall()]
    if (this.#isSaving || begunAt < this.#nextSaveAt) return
    this.#isSaving = true
    await this.#withBackup(async (backup) => {
      if (backup.clusterId !== claim.clusterId)
        throw new Error('the ensemble has changed meanwhile')
      const name = nameOf(generation, backup.zxid, time, 'backup')
      await backup.upload(name)
      this.#recordSave(name, time, time)
      log.debug('has saved %s', name)
    }).finally(() => (this.#isSaving = false))
    this.#nextSaveAt = clock.mono() + PAUSE_FACTOR * (clock.mono() - begunAt)
    this.#failing.save = undefined
    await this.#prune(generation, claim)
  }

  #recordSave(name: string, savedAt: number, completeAt: number): void {
    if (this.#times === undefined) return
    this.#lastBackup = name
    const before = this.#times.savedAt === undefined ? 0 : this.#times.completeAt
    this.#times = { savedAt, completeAt: Math.max(before, completeAt) }
  }

  async #prune(generation: number, claim: Claim): Promise<void> {
    const { files } = this.#env
    const listing = new Listing(await files.list())
    if (listing.generation !== generation) return
    await this.#keepLateBackups(listing, claim)
    for (const { name } of prunableFiles(listing, generation)) {
      log.debug('prunes %s', name)
      await files.delete(name)
    }
  }

  /**
   * Replaces the backups that a former owner has uploaded after the takeover by a permanent copy of
   * the newest one of each generation.
   */
  async #keepLateBackups(listing: Listing, claim: Claim): Promise<void> {
    const { files, warn } = this.#env
    const late = lateBackups(listing, listing.generation, claim)
    for (const backup of new Map(late.map((file) => [file.generation, file])).values()) {
      const kept = await keepBackup(files, backup)
      warn(
        `the archive may have writes that this ensemble lacks: the former ensemble has saved after it was replaced. ${kept} stays until you delete it`,
      )
    }
    for (const { name } of late) await files.delete(name)
  }

  #onFailure(task: 'beat' | 'save', error: unknown): void {
    if (log.isEnabled && this.#failing[task] !== reasonOf(error)) {
      // A refusal names only ensembles and files.
      const reason = error instanceof TakeoverRefusal ? error.message : errorName(error)
      log.debug('cannot write a %s: %s', task === 'beat' ? 'heartbeat' : 'backup', reason)
    }
    // Losing the leadership interrupts a save. That is no failure, because the next leader repeats
    // the save.
    if (this.#times === undefined || this.#hasStopped) return
    this.#failing[task] = reasonOf(error)
    this.countFailure(reasonOf(error))
  }
}
