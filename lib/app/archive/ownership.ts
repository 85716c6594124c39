/**
 * Decides whether this ensemble owns its archive, and takes the archive over if it may. "The rule" in
 * docs/internals/archive.md explains each decision.
 */
import { COUNTER_MAX, epochOf, makeZxid } from '../../core/protocol/zxid.js'
import type { Zxid } from '../../core/protocol/zxid.js'
import { revivalOf } from '../../core/replica/instance/lineage.js'
import { familyOf } from '../tools/restore-record.js'
import { isBeyond, lacks } from './ancestry.js'
import type { Ancestry } from './ancestry.js'
import { Refusal } from './aside.js'
import { FIRST_BACKUP, Listing, createClaim, keepBackup, readClaim } from './listing.js'
import type { ArchivedFile, Claim } from './listing.js'
import { SILENCE_MS } from './surroundings.js'
import type { Beginning, OwnDirectory, Remembered, Surroundings } from './surroundings.js'

/** Voters that end together may all try to claim the same generation. */
const CLAIMS_MAX = 3
/** Old heartbeats are deleted at once, but an archive may refuse that for a day. */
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
  /** Set if this process runs that leader. */
  readonly beginning: Beginning | undefined
  /** True if this directory has all voters. Nobody else then writes for this history, so its memory is complete. */
  readonly hasAllVoters: boolean
}

export interface Owned {
  /** Its newest generation belongs to this ensemble. */
  readonly listing: Listing
  readonly claim: Claim
}

/** An archive with a backup, whose owner is another history. */
interface Foreign {
  readonly listing: Listing
  readonly owner: Claim
  readonly backup: ArchivedFile
  readonly sign: ArchivedFile
}

export class Ownership {
  readonly #directory: OwnDirectory
  #leadership: Leadership | undefined
  /** True once the archive was found to be this history's during the present leadership. */
  #isChecked = false
  /** The heartbeats that this process has written, and that may still exist. */
  readonly #heartbeats = new Set<string>()
  /** The generation that belonged to this ensemble at the last successful check; 0 before the first. */
  #generation = 0
  #updating: Promise<unknown> = Promise.resolve()

  constructor(directory: OwnDirectory) {
    this.#directory = directory
  }

  /** Resolves when no write to the directory is on its way. */
  get written(): Promise<unknown> {
    return this.#updating
  }

  /** Call it whenever the leader or the voters may have changed, and before `own`. */
  onServed(leadership: Leadership): void {
    const { clusterId, beginning, hasAllVoters } = leadership
    const before = this.#leadership
    this.#leadership = leadership
    if (!hasAllVoters && before?.hasAllVoters !== false)
      void this.#update(clusterId, ({ firstSeen }) => ({ clusterId, firstSeen }))
    if (isSameTerm(before, leadership)) return
    this.#isChecked = false
    if (beginning === undefined || !hasAllVoters) return
    void this.#update(clusterId, (known) => ({ ...known, unchecked: known.unchecked ?? beginning }))
  }

  /** Call it before each heartbeat is written. */
  onHeartbeat(name: string): void {
    this.#heartbeats.add(name)
    const [oldest = name] = this.#heartbeats
    if (this.#heartbeats.size > HEARTBEATS_MAX) this.#heartbeats.delete(oldest)
  }

  /**
   * Lists the archive, and claims a generation if this ensemble has none and may take one.
   *
   * @param isLeading False for the last save of a voter that has stopped.
   * @throws Refusal if the archive stays another history's.
   */
  async own(around: Surroundings, own: Position, isLeading: boolean): Promise<Owned> {
    const { files, service } = around
    const { clusterId } = own
    for (let claims = 0; claims < CLAIMS_MAX; claims++) {
      const leadership = this.#leadership
      const listing = new Listing(await files.list())
      const { generation, lacksClaim, newestBackup: backup, newestSign: sign } = listing
      if (lacksClaim && generation === this.#generation) {
        const again = { clusterId, service, epoch: listing.lastEpoch }
        if (await createClaim(files, generation, again)) around.warn(SHRUNK)
      }
      const claim = generation === 0 ? undefined : await readClaim(files, generation)
      const isClaimed = claim?.clusterId === clusterId && claim.service === service
      const ownerGeneration = isClaimed ? generation : (sign?.generation ?? 0)
      const known = await this.#update(clusterId)
      // The listing must be at least as new as the leadership with which it is compared.
      if (!isSameTerm(leadership, this.#leadership)) continue
      const isBehind = this.#isBehind(listing, ownerGeneration, known)
      const hasRival = isClaimed && isLeading && !isBehind && this.#hasRival(listing)
      // The listing may also be an old one from a cache. The next claim then exists already.
      const hasShrunk = generation < Math.max(this.#generation, known.generation ?? 0)
      if (isClaimed && !isBehind && !hasRival && !hasShrunk) {
        await this.#noteOwned(clusterId, generation, leadership)
        return { listing, claim }
      }
      let after: string | undefined
      if (backup !== undefined && sign !== undefined) {
        const owner = isClaimed ? claim : await readClaim(files, ownerGeneration)
        const isForeign = owner.clusterId !== clusterId || isBehind
        if (isForeign)
          await this.#takeOver(around, own, isLeading, { listing, owner, backup, sign })
        else if (hasRival) await keep(around, backup, 'a copy of its directory saves there too')
        if (isForeign || hasRival) after = backup.name
      }
      const epoch = Math.max(epochOf(own.zxid), listing.lastEpoch, claim?.epoch ?? 0)
      if (!(await createClaim(files, generation + 1, { service, clusterId, epoch, after })))
        continue
      await this.#noteOwned(clusterId, generation + 1, leadership)
      if (hasShrunk) around.warn(SHRUNK)
      if (backup === undefined && listing.names.includes(FIRST_BACKUP)) around.warn(UNUSED_FIRST)
    }
    throw new Error("its listing does not show this ensemble's claim")
  }

  /** True if that generation shows what this history cannot have written, even if it has this cluster id. */
  #isBehind({ files }: Listing, generation: number, known: Remembered): boolean {
    if (generation > (known.generation ?? Infinity)) return true
    const leadership = this.#leadership
    if (leadership === undefined) return false
    // Another process of this directory may have taken the first look, and have written since.
    const isChecked = this.#isChecked || (leadership.hasAllVoters && known.generation !== undefined)
    const unchecked = known.unchecked ?? (isChecked ? undefined : leadership.beginning)
    return files.some((file) => {
      if (file.generation !== generation || this.#heartbeats.has(file.name)) return false
      if (file.kind === 'alive' && lacks(leadership, file.zxid)) return true
      return unchecked !== undefined && isBeyond(unchecked, file)
    })
  }

  /** True if a clone has begun to write into this generation. The original meets the clone's heartbeat before the clone meets its own. */
  #hasRival({ files, generation }: Listing): boolean {
    const { beginning, hasAllVoters = false } = this.#leadership ?? {}
    if (beginning === undefined || !hasAllVoters) return false
    const others = files.filter(({ kind, name }) => kind === 'alive' && !this.#heartbeats.has(name))
    return others.some((file) => file.generation === generation && isBeyond(beginning, file))
  }

  /** Resolves if this history may claim the next generation. Keeps a copy of the newest backup first, unless it contains that. */
  async #takeOver(
    around: Surroundings,
    own: Position,
    isLeading: boolean,
    foreign: Foreign,
  ): Promise<void> {
    const { listing, owner, backup, sign } = foreign
    const isCopy = owner.clusterId === own.clusterId
    const isRevival = revivalOf(own.clusterId, owner.clusterId) !== undefined
    const isRelated = isRevival || familyOf(owner.clusterId) === familyOf(own.clusterId)
    // An ensemble without `discover` has no service name. An ensemble with `discover` may take over its data.
    const isSameService = owner.service === '' || owner.service === around.service
    const reason = `it has the data of the ensemble ${owner.clusterId}, which may be newer than that of this one, ${own.clusterId}`
    if (!isCopy && !isSameService) throw new Refusal(`${reason}. ${ADVICE}`)
    if (!isRelated && revivalOf(owner.clusterId, own.clusterId) === undefined) {
      const command = this.#directory.restoreCommand(backup.name)
      const advice = `If this one began empty in place of that one, end all members, move their directories aside, and run \`${command}\``
      throw new Refusal(`${reason}. ${advice}. ${ADVICE}`)
    }
    if (!isCopy && (!isRelated || own.zxid <= sign.zxid))
      throw new Refusal(`${reason}. ${ADVICE}`, labelOf(own))
    if (!isRevival) await this.#checkStopped(around, own, isLeading, foreign)
    if (isCopy) return this.#keepOriginal(around, listing, backup)
    if (!(await this.#contains(around, own, backup)))
      return keep(around, backup, 'it was restored or revived from other data')
    if (!isRevival)
      around.warn(
        `this restored ensemble takes the archive over from ${owner.clusterId}. If it is only a test, end it, and give it no archive`,
      )
  }

  async #keepOriginal(around: Surroundings, listing: Listing, newest: ArchivedFile): Promise<void> {
    // A clone may have saved before it met a heartbeat of its original.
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
    for (const backup of new Set([lacked ?? newest, newest])) await keep(around, backup, cause)
  }

  async #checkStopped(
    { clock }: Surroundings,
    own: Position,
    isLeading: boolean,
    { listing, owner, sign }: Foreign,
  ): Promise<void> {
    const isCopy = owner.clusterId === own.clusterId
    // With voters elsewhere, this member may only have missed an election. So it stores nothing about the owner.
    const mayBeDeposed = isCopy && this.#leadership?.hasAllVoters !== true
    const firstSeen = mayBeDeposed ? sign.name : await this.#firstSeen(own, sign)
    // Two copies of one directory differ only in the time at which they have met the archive.
    const history = labelOf(own) + (isCopy && !mayBeDeposed ? firstSeen.split(/[-.]/)[2] : '')
    if (mayBeDeposed && !isLeading)
      throw new Refusal(`it may have writes that this voter lacks. ${ADVICE}`, history)
    if (firstSeen !== sign.name) {
      const reason = `it has the data of the ensemble ${owner.clusterId}, which has written there while this copy of it ran`
      throw new Refusal(`${reason}. ${ADVICE}`, history)
    }
    if (listing.hasEndedInOrder || clock.wall() - sign.time >= SILENCE_MS) return
    const waiting = `it waits until the ensemble ${owner.clusterId} no longer writes there`
    throw isLeading && !mayBeDeposed ? new Error(waiting) : new Refusal(waiting, history)
  }

  async #firstSeen({ clusterId }: Position, sign: ArchivedFile): Promise<string> {
    const known = await this.#update(clusterId, (before) => ({
      ...before,
      firstSeen: before.firstSeen ?? sign.name,
    }))
    return String(known.firstSeen)
  }

  async #contains({ files }: Surroundings, own: Position, backup: ArchivedFile): Promise<boolean> {
    const { clusterId } = await readClaim(files, backup.generation)
    const survivor = revivalOf(own.clusterId, clusterId)
    if (survivor !== undefined) return survivor.zxid >= backup.zxid
    const source = this.#directory.sourceOf(own.clusterId)
    return source?.clusterId === clusterId && source.zxid === backup.zxid
  }

  async #noteOwned(clusterId: string, owned: number, at: Leadership | undefined): Promise<void> {
    this.#generation = owned
    if (isSameTerm(at, this.#leadership)) this.#isChecked = true
    const generation = this.#leadership?.hasAllVoters === true ? owned : undefined
    await this.#update(clusterId, () => ({ clusterId, generation }))
  }

  /** Resolves with what the directory remembers after the change. It is read each time, because other processes share it. */
  #update(
    clusterId: string,
    change: (known: Remembered) => Remembered = (known) => known,
  ): Promise<Remembered> {
    const updating = this.#updating.then(async () => {
      const stored = await this.#directory.read()
      const known = stored?.clusterId === clusterId ? stored : { clusterId }
      const changed = change(known)
      if (JSON.stringify(changed) !== JSON.stringify(known)) await this.#directory.write(changed)
      return changed
    })
    this.#updating = updating
    return updating
  }
}

/** An only voter may lead the same epoch several times. */
function isSameTerm(a: Leadership | undefined, b: Leadership | undefined): boolean {
  return a?.epoch === b?.epoch && a?.beginning?.base === b?.beginning?.base
}

function labelOf({ clusterId }: Position): string {
  return clusterId.replaceAll(/\W/g, '').slice(0, LABEL_UNITS)
}

async function keep(around: Surroundings, backup: ArchivedFile, cause: string): Promise<void> {
  const kept = await keepBackup(around.files, backup)
  around.warn(
    `the archive may have writes that this ensemble lacks: ${cause}. This ensemble saves there now, and ${kept} stays until you delete it`,
  )
}
