/**
 * Decides whether this ensemble owns its archive, and takes the archive over if it may.
 *
 * A *history* is one sequence of committed txns. The *owner* is the history that has claimed the
 * newest generation (listing.ts), and only the owner prunes. The cluster id alone does not identify
 * a history, because a copy of a directory has the same id. Another history takes over only after
 * the owner has stopped, and first makes a permanent copy of the newest backup unless it contains
 * that backup. "The rule" in docs/internals/archive.md explains each decision.
 */
import { COUNTER_MAX, epochOf, makeZxid } from '../../core/protocol/zxid.js'
import type { Zxid } from '../../core/protocol/zxid.js'
import { revivalOf } from '../../core/replica/instance/lineage.js'
import { familyOf } from '../tools/restore-record.js'
import { handledElsewhere } from '../api/ignored-errors.js'
import { Log, errorName } from '../api/log.js'
import { isBeyond, lacks } from './ancestry.js'
import type { Ancestry } from './ancestry.js'
import { TakeoverRefusal } from './non-owner-backups.js'
import { FIRST_BACKUP, Listing, createClaim, keepBackup, readClaim } from './listing.js'
import type { ArchivedFile, Claim } from './listing.js'
import { SILENCE_MS } from './archive-env.js'
import type { LeadershipStart, OwnDirectory, ArchivingState, ArchiveEnv } from './archive-env.js'

const log = new Log('archive')

/**
 * The number of attempts to claim a generation. Voters that shut down together may all try to claim
 * the same one.
 */
const CLAIMS_MAX = 3
/**
 * The number of heartbeat names to remember. Old heartbeats are deleted at once, but this covers a
 * day in which deletions fail.
 */
const HEARTBEATS_MAX = 10_000
const LABEL_UNITS = 8
const ADVICE = 'Keep that archive. Only if this ensemble has the right data, give it an empty one'
const SHRUNK =
  'the archive lacks files that this ensemble has saved there: it was emptied, replaced or rolled back. The ensemble saves again now'
const UNUSED_FIRST = `this ensemble did not restore ${FIRST_BACKUP} from its archive. It saves there now, and that file no longer counts`

export interface Position {
  readonly clusterId: string
  readonly zxid: Zxid
}

/** The leader that serves this process. */
export interface Leadership extends Ancestry {
  readonly clusterId: string
  /** Set if the leader runs in this process. */
  readonly beginning: LeadershipStart | undefined
  /**
   * True if this directory has all voters. No other directory then writes for this history, so its
   * `ArchivingState` is complete.
   */
  readonly hasAllVoters: boolean
}

export interface Owned {
  /** A listing whose newest generation belongs to this ensemble. */
  readonly listing: Listing
  readonly claim: Claim
}

/** An archive with a backup, whose owner is another history. */
interface Foreign {
  readonly listing: Listing
  readonly owner: Claim
  readonly backup: ArchivedFile
  readonly activity: ArchivedFile
}

type Change = (known: ArchivingState) => ArchivingState

export class Ownership {
  readonly #directory: OwnDirectory
  #leadership: Leadership | undefined
  /** True once the archive was found to be this history's during the present leadership. */
  #isChecked = false
  /** The heartbeats that this process has written, and that may still exist. */
  readonly #heartbeats = new Set<string>()
  /**
   * The generation that belonged to this ensemble at the last successful check; 0 before the first.
   */
  #generation = 0
  /** The generation of this process's last claim, even if a shutdown has hidden its outcome. */
  #claimed = 0
  #updating: Promise<unknown> = Promise.resolve()
  /** The changes of `#record` that wait because the file could not be read, oldest first. */
  readonly #deferred: (readonly [clusterId: string, change: Change])[] = []

  constructor(directory: OwnDirectory) {
    this.#directory = directory
  }

  /** Resolves when the pending writes to the member's directory have finished. */
  get written(): Promise<unknown> {
    return this.#updating
  }

  /**
   * Records the current leadership. Call this method whenever the leader or the voters may have
   * changed, and before `own`.
   */
  onServed(leadership: Leadership): void {
    const { clusterId, beginning, hasAllVoters } = leadership
    const before = this.#leadership
    this.#leadership = leadership
    if (!hasAllVoters && before?.hasAllVoters !== false)
      this.#record(clusterId, ({ firstSeen }) => ({ clusterId, firstSeen }))
    if (isSameTerm(before, leadership)) return
    this.#isChecked = false
    if (beginning === undefined || !hasAllVoters) return
    this.#record(clusterId, (known) => ({ ...known, unchecked: known.unchecked ?? beginning }))
  }

  /**
   * Records a heartbeat as this process's own. Call this method before the heartbeat is written.
   */
  onHeartbeat(name: string): void {
    this.#heartbeats.add(name)
    const [oldest = name] = this.#heartbeats
    if (this.#heartbeats.size > HEARTBEATS_MAX) this.#heartbeats.delete(oldest)
  }

  /**
   * Lists the archive, and claims a generation if this ensemble has none and may take one.
   *
   * @param isLeading False for the last save of a voter that has stopped.
   * @throws TakeoverRefusal if another history remains the owner.
   */
  async own(env: ArchiveEnv, own: Position, isLeading: boolean): Promise<Owned> {
    const { files, service } = env
    const { clusterId } = own
    for (let claims = 0; claims < CLAIMS_MAX; claims++) {
      const leadership = this.#leadership
      const listing = new Listing(await files.list())
      const { generation, lacksClaim, newestBackup: backup, newestActivity: activity } = listing
      if (lacksClaim && generation === this.#generation) {
        const again = { clusterId, service, epoch: listing.lastEpoch }
        if (await createClaim(files, generation, again)) env.warn(SHRUNK)
      }
      const claim = generation === 0 ? undefined : await readClaim(files, generation)
      const isClaimed = claim?.clusterId === clusterId && claim.service === service
      const ownerGeneration = isClaimed ? generation : (activity?.generation ?? 0)
      const known = await this.#update(clusterId)
      // The listing must be at least as new as the leadership with which it is compared.
      if (!isSameTerm(leadership, this.#leadership)) continue
      const isBehind = this.#isBehind(listing, ownerGeneration, known)
      const hasRival = isClaimed && isLeading && !isBehind && this.#hasRival(listing)
      // The archive has lost generations, or the listing is a stale one from a cache. In the second
      // case the next claim exists already, so creating it fails and the loop lists again.
      const hasShrunk = generation < Math.max(this.#generation, known.generation ?? 0)
      if (isClaimed && !isBehind && !hasRival && !hasShrunk && claim.isOlder !== true) {
        await this.#recordOwned(clusterId, generation, leadership)
        return { listing, claim }
      }
      let after: string | undefined
      if (backup !== undefined && activity !== undefined) {
        const owner = isClaimed ? claim : await readClaim(files, ownerGeneration)
        const isForeign = owner.clusterId !== clusterId || isBehind
        if (isForeign)
          await this.#takeOver(env, own, isLeading, { listing, owner, backup, activity })
        else if (hasRival) await keep(env, backup, 'a copy of its directory saves there too')
        if (isForeign || hasRival || owner.isOlder === true) after = backup.name
      }
      const epoch = Math.max(epochOf(own.zxid), listing.lastEpoch, claim?.epoch ?? 0)
      this.#claimed = generation + 1
      if (!(await createClaim(files, generation + 1, { service, clusterId, epoch, after }))) {
        this.#claimed = 0
        continue
      }
      await this.#recordOwned(clusterId, generation + 1, leadership)
      if (hasShrunk) env.warn(SHRUNK)
      if (backup === undefined && listing.names.includes(FIRST_BACKUP)) env.warn(UNUSED_FIRST)
    }
    throw new Error("its listing does not show this ensemble's claim")
  }

  /**
   * True if `generation` has files that this history cannot have written, even if its claim has
   * this cluster id.
   */
  #isBehind({ files }: Listing, generation: number, known: ArchivingState): boolean {
    // If that claim has failed, another copy may have made it, and written files since.
    const isOwnClaim =
      generation === this.#claimed &&
      files.every((file) => file.generation !== generation || file.kind === 'claim')
    if (generation > (known.generation ?? Infinity) && !isOwnClaim) return true
    const leadership = this.#leadership
    if (leadership === undefined) return false
    // Another process of this directory may have made the first comparison with the archive, and
    // have written to it since.
    const isChecked = this.#isChecked || (leadership.hasAllVoters && known.generation !== undefined)
    const unchecked = known.unchecked ?? (isChecked ? undefined : leadership.beginning)
    return files.some((file) => {
      if (file.generation !== generation || this.#heartbeats.has(file.name)) return false
      if (file.kind === 'alive' && lacks(leadership, file.zxid)) return true
      return unchecked !== undefined && isBeyond(unchecked, file)
    })
  }

  /**
   * True if a clone of this directory has begun to write into the newest generation. The original
   * sees the clone's heartbeat before the clone sees one of the original.
   */
  #hasRival({ files, generation }: Listing): boolean {
    const { beginning, hasAllVoters = false } = this.#leadership ?? {}
    if (beginning === undefined || !hasAllVoters) return false
    const others = files.filter(({ kind, name }) => kind === 'alive' && !this.#heartbeats.has(name))
    return others.some((file) => file.generation === generation && isBeyond(beginning, file))
  }

  /**
   * Resolves if this history may claim the next generation, and otherwise rejects. First makes a
   * permanent copy of the newest backup, unless this history contains that backup.
   */
  async #takeOver(
    env: ArchiveEnv,
    own: Position,
    isLeading: boolean,
    foreign: Foreign,
  ): Promise<void> {
    const { listing, owner, backup, activity } = foreign
    const isCopy = owner.clusterId === own.clusterId
    const isRevival = revivalOf(own.clusterId, owner.clusterId) !== undefined
    const isRelated = isRevival || familyOf(owner.clusterId) === familyOf(own.clusterId)
    // An ensemble without `discover` has no service name. An ensemble with `discover` may take over
    // its data.
    const isSameService = owner.service === '' || owner.service === env.service
    const reason = `it has the data of the ensemble ${owner.clusterId}, which may be newer than that of this one, ${own.clusterId}`
    if (!isCopy && !isSameService) throw new TakeoverRefusal(`${reason}. ${ADVICE}`)
    if (!isRelated && revivalOf(owner.clusterId, own.clusterId) === undefined) {
      const command = this.#directory.restoreCommand(backup.name)
      const advice = `If this one began empty in place of that one, end all members, move their directories aside, and run \`${command}\``
      throw new TakeoverRefusal(`${reason}. ${advice}. ${ADVICE}`)
    }
    if (!isCopy && (!isRelated || own.zxid <= activity.zxid)) {
      // This history's zxids may overtake the owner's later. It must then know whether it has run
      // beside the owner.
      await this.#firstSeen(own, activity)
      throw new TakeoverRefusal(`${reason}. ${ADVICE}`, labelOf(own))
    }
    if (!isRevival) await this.#checkStopped(env, own, isLeading, foreign)
    if (isCopy) return this.#keepOriginal(env, listing, backup)
    if (!(await this.#contains(env, own, backup)))
      return keep(env, backup, 'it was restored or revived from other data')
    if (!isRevival)
      env.warn(
        `this restored ensemble takes the archive over from ${owner.clusterId}. If it is only a test, end it, and give it no archive`,
      )
  }

  /**
   * For an ensemble that runs on an older copy of the owner's directory: makes permanent copies of
   * the original's backups.
   */
  async #keepOriginal(env: ArchiveEnv, listing: Listing, newest: ArchivedFile): Promise<void> {
    // The newest backup may be the clone's own, saved before it saw a heartbeat of the original. So
    // also find the newest backup that this history lacks.
    const leadership = this.#leadership
    const lacked = listing.files.findLast(
      ({ kind, generation, zxid }) =>
        kind === 'backup' &&
        generation === newest.generation &&
        leadership &&
        lacks(leadership, zxid),
    )
    const token = makeZxid(listing.lastEpoch, COUNTER_MAX)
    const cause = `its directory is an older copy, as from a disk snapshot, so it may repeat fencing tokens up to ${token}`
    for (const backup of new Set([lacked ?? newest, newest])) await keep(env, backup, cause)
  }

  /**
   * Rejects unless the owner has stopped, and has written nothing since this ensemble first saw it
   * in the archive.
   */
  async #checkStopped(
    { clock }: ArchiveEnv,
    own: Position,
    isLeading: boolean,
    { listing, owner, activity }: Foreign,
  ): Promise<void> {
    const isCopy = owner.clusterId === own.clusterId
    // With voters elsewhere, this member may only have missed an election. So it stores nothing
    // about the owner.
    const mayBeDeposed = isCopy && this.#leadership?.hasAllVoters !== true
    const firstSeen = mayBeDeposed ? activity.name : await this.#firstSeen(own, activity)
    // Two copies of one directory have the same cluster id. So the label also has the time in the
    // name of the first file that this copy saw.
    const history = labelOf(own) + (isCopy && !mayBeDeposed ? firstSeen.split(/[-.]/)[2] : '')
    if (mayBeDeposed && !isLeading)
      throw new TakeoverRefusal(`it may have writes that this voter lacks. ${ADVICE}`, history)
    if (firstSeen !== activity.name) {
      const reason = `it has the data of the ensemble ${owner.clusterId}, which has written there while this copy of it ran`
      throw new TakeoverRefusal(`${reason}. ${ADVICE}`, history)
    }
    if (listing.hasEndedInOrder || clock.wall() - activity.time >= SILENCE_MS) return
    const waiting = `it waits until the ensemble ${owner.clusterId} no longer writes there`
    log.debug(
      'does not take over yet: the ensemble %s has just written %s',
      owner.clusterId,
      activity.name,
    )
    throw isLeading && !mayBeDeposed ? new Error(waiting) : new TakeoverRefusal(waiting, history)
  }

  async #firstSeen({ clusterId }: Position, activity: ArchivedFile): Promise<string> {
    const known = await this.#update(clusterId, (before) => ({
      ...before,
      firstSeen: before.firstSeen ?? activity.name,
    }))
    return String(known.firstSeen)
  }

  /** True if this ensemble was revived or restored from a state that includes `backup`. */
  async #contains({ files }: ArchiveEnv, own: Position, backup: ArchivedFile): Promise<boolean> {
    const { clusterId } = await readClaim(files, backup.generation)
    const survivor = revivalOf(own.clusterId, clusterId)
    if (survivor !== undefined) return survivor.zxid >= backup.zxid
    const source = this.#directory.sourceOf(own.clusterId)
    return source?.clusterId === clusterId && source.zxid === backup.zxid
  }

  async #recordOwned(clusterId: string, owned: number, at: Leadership | undefined): Promise<void> {
    if (owned !== this.#generation)
      log.debug('the ensemble %s owns generation %d', clusterId, owned)
    this.#generation = owned
    if (isSameTerm(at, this.#leadership)) this.#isChecked = true
    const generation = this.#leadership?.hasAllVoters === true ? owned : undefined
    await this.#update(clusterId, () => ({ clusterId, generation }))
  }

  /**
   * Changes the directory's `ArchivingState`, and resolves with the result. Updates are serialized.
   * The file is read each time, because other processes share it.
   */
  #update(clusterId: string, change: Change = (known) => known): Promise<ArchivingState> {
    const updating = this.#updating.then(() => this.#apply(clusterId, change))
    this.#updating = updating.catch(handledElsewhere)
    return updating
  }

  /** Like `#update`, for a change that no caller repeats. If it fails, the next update makes it. */
  #record(clusterId: string, change: Change): void {
    this.#updating = this.#updating
      .then(() => this.#apply(clusterId, change))
      .catch((error: unknown) => {
        log.debug('the leadership will be recorded later: %s', errorName(error))
        this.#deferred.push([clusterId, change])
      })
  }

  async #apply(clusterId: string, change: Change): Promise<ArchivingState> {
    const stored = await this.#directory.read()
    let state = stored
    for (const [id, earlier] of this.#deferred.splice(0)) state = earlier(stateOf(id, state))
    const changed = change(stateOf(clusterId, state))
    if (JSON.stringify(changed) !== JSON.stringify(stateOf(clusterId, stored)))
      await this.#directory.write(changed)
    return changed
  }
}

function stateOf(clusterId: string, stored: ArchivingState | undefined): ArchivingState {
  return stored?.clusterId === clusterId ? stored : { clusterId }
}

/**
 * True for the same period of leadership. The epoch is not enough, because a single voter may lead
 * the same epoch several times.
 */
function isSameTerm(a: Leadership | undefined, b: Leadership | undefined): boolean {
  return a?.epoch === b?.epoch && a?.beginning?.base === b?.beginning?.base
}

function labelOf({ clusterId }: Position): string {
  return clusterId.replaceAll(/\W/g, '').slice(0, LABEL_UNITS)
}

async function keep(env: ArchiveEnv, backup: ArchivedFile, cause: string): Promise<void> {
  const kept = await keepBackup(env.files, backup)
  env.warn(
    `the archive may have writes that this ensemble lacks: ${cause}. This ensemble saves there now, and ${kept} stays until you delete it`,
  )
}
