/**
 * Saves an ensemble to its archive. The leader writes backups, and *heartbeats*: empty files that show that the
 * ensemble runs. A voter that stops saves once more.
 *
 * The files belong to numbered *generations*. An ensemble *claims* a generation with a file that names it as the
 * writer. docs/internals/archive.md has the rules.
 */
import { reasonOf } from '../../core/base/kind.js'
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'
import { epochOf } from '../../core/protocol/zxid.js'
import type { Zxid } from '../../core/protocol/zxid.js'
import { revivalOf } from '../../core/replica/instance/lineage.js'
import type { Clock } from '../session/port.js'
import { familyOf } from '../tools/restore-record.js'
import { Listing, createClaim, nameOf, readClaim } from './listing.js'
import type { ArchiveFiles } from './listing.js'
import { needlessFiles } from './pruning.js'

const BEAT_MS = 10_000
/** An ensemble counts as gone when it has written nothing for this long. */
export const SILENCE_MS: number = 3 * BEAT_MS
const SAVE_MS = 60_000
/** The pause after a save is at least this many times as long as the save. */
const PAUSE_FACTOR = 10
const WARN_AGAIN_MS = 600_000
/** Voters that end together may all try to claim the same generation. */
const CLAIMS_MAX = 3

/** What the archive's code takes from a real or a simulated process. */
export interface Surroundings {
  readonly files: ArchiveFiles
  readonly service: string
  readonly clock: Pick<Clock, 'mono' | 'wall'>
  readonly warn: (text: string) => void
}

export interface Position {
  readonly clusterId: string
  readonly zxid: Zxid
}

export interface LocalBackup extends Position {
  /** Stores the backup in the archive, and reads it back. */
  upload(name: string): Promise<void>
}

/** Makes a backup, and keeps it until `use` has ended. */
export type WithBackup = (use: (backup: LocalBackup) => Promise<void>) => Promise<void>

export class Saver {
  readonly #around: Surroundings
  readonly #withBackup: WithBackup
  /** `#nextBeatAt`, `#nextSaveAt` and `#warnedAt` are times of the monotonic clock. */
  #nextBeatAt = -Infinity
  #nextSaveAt = -Infinity
  #warnedAt = -Infinity
  #isBeating = false
  #isSaving = false
  #hasStopped = false
  /** The generation that belonged to this ensemble at the last successful check; 0 before the first. */
  #generation = 0
  #failures = 0
  /** The names in the archive at the last heartbeat. */
  #listed: readonly string[] = []
  /** Set while this process leads: when the last backup was made, and when the archive last had every txn, by the wall clock. */
  #times: { savedAt: number | undefined; completeAt: number } | undefined

  constructor(around: Surroundings, withBackup: WithBackup) {
    this.#around = around
    this.#withBackup = withBackup
  }

  metrics(): Record<string, number> {
    const now = this.#around.clock.wall()
    const { savedAt, completeAt } = this.#times ?? {}
    return {
      archiveFailures: this.#failures,
      ...(savedAt !== undefined && { archiveAgeMs: Math.max(now - savedAt, 0) }),
      ...(completeAt !== undefined && { archiveLagMs: Math.max(now - completeAt, 0) }),
    }
  }

  /** Call it about once a second, with a position while this process runs the established leader. */
  tick(position: Position | undefined): void {
    const { clock } = this.#around
    if (position === undefined) return (this.#times = undefined)
    this.#times ??= { savedAt: undefined, completeAt: clock.wall() }
    if (this.#isBeating || clock.mono() < this.#nextBeatAt) return
    this.#isBeating = true
    this.#nextBeatAt = clock.mono() + BEAT_MS
    void this.#beat(position)
      .catch(this.#onFailure)
      .finally(() => (this.#isBeating = false))
  }

  /** Saves the log of a voter that has stopped, unless the archive has it. Meanwhile `tick` only writes heartbeats. */
  async saveLast(backup: LocalBackup, voter: number, voters: number): Promise<void> {
    const { files, clock } = this.#around
    this.#hasStopped = true
    this.#nextBeatAt = clock.mono() + BEAT_MS
    const { generation, newestBackup: last } = await this.#ownListing(backup)
    const isMissing = last?.generation !== generation || last.zxid < backup.zxid
    const name = isMissing ? nameOf(generation, backup.zxid, clock.wall(), 'backup') : last.name
    if (isMissing) await backup.upload(name)
    await files.create(
      nameOf(generation, backup.zxid, clock.wall(), `ended-${voter}-of-${voters}`),
      '',
    )
    if (new Listing(await files.list()).generation !== generation)
      this.#around.warn(
        `other instances have claimed the archive, and may lack the last save ${name}`,
      )
    // The data is safe, and the next save prunes again.
    if (isMissing) await this.#prune(generation).catch(() => undefined)
  }

  async #beat(position: Position): Promise<void> {
    const { files, clock } = this.#around
    const listing = await this.#ownListing(position)
    const { generation, newestBackup } = listing
    const last = newestBackup?.generation === generation ? newestBackup : undefined
    const epoch = epochOf(position.zxid)
    if (last !== undefined && epochOf(last.zxid) > epoch)
      throw new Error(`${last.name} is newer than this ensemble's state`)
    const isComplete = last !== undefined && last.zxid >= position.zxid
    if (last !== undefined) this.#noteSave(last.time, isComplete ? clock.wall() : last.time)
    await files.create(nameOf(generation, position.zxid, clock.wall(), 'alive'), '')
    if (this.#hasStopped) return
    const isOld = Math.abs(clock.wall() - (last?.time ?? 0)) >= SAVE_MS - BEAT_MS / 2
    // Heartbeats go on during a long upload.
    if (!isComplete && isOld) void this.#save(generation, position).catch(this.#onFailure)
    // Deletes old heartbeats, and the `ended` files that the previous heartbeat has already listed. Such a file says
    // that a voter has stopped. But the ensemble has run on since then, and the voter may run again.
    const earlier = this.#listed
    this.#listed = listing.files.map(({ name }) => name)
    for (const { name, kind, zxid, generation: of } of listing.files) {
      const isPast =
        kind === 'alive' ? zxid <= position.zxid : kind === 'ended' && earlier.includes(name)
      if (isPast && of === generation) await files.delete(name)
    }
  }

  async #save(generation: number, { clusterId }: Position): Promise<void> {
    const { clock } = this.#around
    const [begunAt, time] = [clock.mono(), clock.wall()]
    if (this.#isSaving || begunAt < this.#nextSaveAt) return
    this.#isSaving = true
    await this.#withBackup(async (backup) => {
      if (backup.clusterId !== clusterId) throw new Error('the ensemble has changed meanwhile')
      await backup.upload(nameOf(generation, backup.zxid, time, 'backup'))
    }).finally(() => (this.#isSaving = false))
    this.#nextSaveAt = clock.mono() + PAUSE_FACTOR * (clock.mono() - begunAt)
    this.#noteSave(time, time)
    await this.#prune(generation)
  }

  #noteSave(savedAt: number, completeAt: number): void {
    if (this.#times === undefined) return
    const before = this.#times.savedAt === undefined ? 0 : this.#times.completeAt
    this.#times = { savedAt, completeAt: Math.max(before, completeAt) }
  }

  async #prune(generation: number): Promise<void> {
    const { files } = this.#around
    const listing = new Listing(await files.list())
    for (const { name } of needlessFiles(listing, generation)) await files.delete(name)
  }

  /** Returns a listing whose newest generation belongs to this ensemble. Claims one if that is allowed. */
  async #ownListing(own: Position): Promise<Listing> {
    const { files, service } = this.#around
    for (let claims = 0; claims < CLAIMS_MAX; claims++) {
      const listing = new Listing(await files.list())
      const { generation, lacksClaim } = listing
      if (lacksClaim && generation === this.#generation)
        await createClaim(files, generation, { ...own, service, epoch: listing.lastEpoch })
      const claim = generation === 0 ? undefined : await readClaim(files, generation)
      if (claim?.clusterId === own.clusterId && claim.service === service) {
        this.#generation = generation
        return listing
      }
      await this.#checkOwner(listing, own)
      const epoch = Math.max(epochOf(own.zxid), listing.lastEpoch, claim?.epoch ?? 0)
      await createClaim(files, generation + 1, { service, clusterId: own.clusterId, epoch })
    }
    throw new Error("its listing does not show this ensemble's claim")
  }

  async #checkOwner(listing: Listing, own: Position): Promise<void> {
    const { newestBackup, newestSign, hasEndedInOrder } = listing
    if (newestBackup === undefined || newestSign === undefined) return
    const { clusterId, service } = await readClaim(this.#around.files, newestSign.generation)
    if (clusterId === own.clusterId) return
    const isRevival = revivalOf(own.clusterId, clusterId) !== undefined
    const isRelated = isRevival || familyOf(clusterId) === familyOf(own.clusterId)
    // An ensemble without `discover` has no service name. An ensemble with `discover` may take over its data.
    const isSameService = service === '' || service === this.#around.service
    if (!isRelated || !isSameService || own.zxid <= newestSign.zxid) {
      const message = `it has the data of the ensemble ${clusterId}, which may be newer than that of this one, ${own.clusterId}. Keep that archive. Only if this ensemble has the right data, give it an empty one`
      throw new ZooKeeperError('FOREIGN_CLUSTER', message)
    }
    // An ensemble that was restored only to test a backup must not take the archive from the running service.
    if (!isRevival && !hasEndedInOrder && this.#around.clock.wall() - newestSign.time < SILENCE_MS)
      throw new Error(`it waits until the ensemble ${clusterId} no longer writes there`)
  }

  readonly #onFailure = (error: unknown): void => {
    const { clock, warn } = this.#around
    // The end of the leadership breaks a save off, and the next leader repeats it.
    if (this.#times === undefined || this.#hasStopped) return
    this.#failures += 1
    if (clock.mono() - this.#warnedAt < WARN_AGAIN_MS) return
    this.#warnedAt = clock.mono()
    warn(`the service goes on, but cannot save to its archive: ${reasonOf(error)}`)
  }
}
