/**
 * Decides whether this ensemble owns its archive, and takes the archive over if it may. "The rule" in
 * docs/internals/archive.md explains each decision.
 */
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'
import { epochOf } from '../../core/protocol/zxid.js'
import type { Epoch, Zxid } from '../../core/protocol/zxid.js'
import { revivalOf } from '../../core/replica/instance/lineage.js'
import { familyOf } from '../tools/restore-record.js'
import { Listing, createClaim, keepBackup, readClaim } from './listing.js'
import type { ArchivedFile, Claim } from './listing.js'
import { SILENCE_MS } from './surroundings.js'
import type { Beginning, OwnDirectory, Remembered, Surroundings } from './surroundings.js'

/** Voters that end together may all try to claim the same generation. */
const CLAIMS_MAX = 3

export interface Position {
  readonly clusterId: string
  readonly zxid: Zxid
}

/** The leader that serves this process. */
export interface Leadership {
  readonly clusterId: string
  readonly epoch: Epoch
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
  #ledEpoch: Epoch | undefined
  /** Takes the place of `Remembered.unchecked` while other directories have votes, and ends with its epoch. */
  #unchecked: Beginning | undefined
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
    const { clusterId, epoch, beginning, hasAllVoters } = leadership
    const before = this.#leadership
    this.#leadership = leadership
    if (epoch !== before?.epoch) this.#unchecked = undefined
    if (!hasAllVoters && before?.hasAllVoters !== false)
      void this.#update(clusterId, ({ firstSeen }) => ({ clusterId, firstSeen }))
    if (beginning === undefined || epoch === this.#ledEpoch) return
    this.#ledEpoch = epoch
    this.#unchecked = beginning
    if (hasAllVoters)
      void this.#update(clusterId, (known) => ({
        ...known,
        unchecked: known.unchecked ?? beginning,
      }))
  }

  /**
   * Lists the archive, and claims a generation if this ensemble has none and may take one.
   *
   * @param isLeading False for the last save of a voter that has stopped.
   * @throws ZooKeeperError FOREIGN_CLUSTER if the archive stays another history's.
   */
  async own(around: Surroundings, own: Position, isLeading: boolean): Promise<Owned> {
    const { files, service } = around
    const { clusterId } = own
    for (let claims = 0; claims < CLAIMS_MAX; claims++) {
      const leadership = this.#leadership
      const listing = new Listing(await files.list())
      const { generation, lacksClaim, newestBackup: backup, newestSign: sign } = listing
      if (lacksClaim && generation === this.#generation)
        await createClaim(files, generation, { clusterId, service, epoch: listing.lastEpoch })
      const claim = generation === 0 ? undefined : await readClaim(files, generation)
      const isClaimed = claim?.clusterId === clusterId && claim.service === service
      const ownerGeneration = isClaimed ? generation : (sign?.generation ?? 0)
      const known = await this.#update(clusterId)
      const isBehind = this.#isBehind(listing, ownerGeneration, known)
      // The listing may also be an old one from a cache. The next claim then exists already.
      const hasShrunk = generation < Math.max(this.#generation, known.generation ?? 0)
      if (isClaimed && !isBehind && !hasShrunk) {
        if (this.#leadership?.epoch !== leadership?.epoch) continue
        await this.#noteOwned(clusterId, generation)
        return { listing, claim }
      }
      let after: string | undefined
      if (backup !== undefined && sign !== undefined) {
        const owner = isClaimed ? claim : await readClaim(files, ownerGeneration)
        if (owner.clusterId !== clusterId || isBehind) {
          await this.#takeOver(around, own, isLeading, { listing, owner, backup, sign })
          after = backup.name
        }
      }
      const epoch = Math.max(epochOf(own.zxid), listing.lastEpoch, claim?.epoch ?? 0)
      if (!(await createClaim(files, generation + 1, { service, clusterId, epoch, after })))
        continue
      if (hasShrunk)
        around.warn(
          'the archive lacks files that this ensemble has saved there: it was emptied, replaced or rolled back. The ensemble saves again now',
        )
      await this.#noteOwned(clusterId, generation + 1)
    }
    throw new Error("its listing does not show this ensemble's claim")
  }

  /** True if that generation shows what this history cannot have written, even if it has this cluster id. */
  #isBehind({ files }: Listing, generation: number, known: Remembered): boolean {
    if (generation > (known.generation ?? Infinity)) return true
    const unchecked = this.#leadership?.hasAllVoters === true ? known.unchecked : this.#unchecked
    if (unchecked === undefined) return false
    return files.some(
      (file) =>
        file.generation === generation &&
        file.zxid > unchecked.base &&
        (file.kind === 'alive' || (file.kind === 'ended' && file.voter === unchecked.leader)),
    )
  }

  /** Resolves if this history may claim the next generation. Keeps a copy of the newest backup first, unless it contains that. */
  async #takeOver(
    around: Surroundings,
    own: Position,
    isLeading: boolean,
    foreign: Foreign,
  ): Promise<void> {
    const { owner, backup, sign } = foreign
    const isCopy = owner.clusterId === own.clusterId
    const isRevival = revivalOf(own.clusterId, owner.clusterId) !== undefined
    const isRelated = isRevival || familyOf(owner.clusterId) === familyOf(own.clusterId)
    // An ensemble without `discover` has no service name. An ensemble with `discover` may take over its data.
    const isSameService = owner.service === '' || owner.service === around.service
    if (!isCopy && (!isRelated || !isSameService || own.zxid <= sign.zxid)) {
      const reason = `it has the data of the ensemble ${owner.clusterId}, which may be newer than that of this one, ${own.clusterId}`
      throw this.#refusal(reason, backup)
    }
    if (!isRevival) await this.#checkStopped(around, own, isLeading, foreign)
    if (!isCopy && (await this.#contains(around, own, backup))) return
    const kept = await keepBackup(around.files, backup)
    const cause = isCopy
      ? 'its directory is an older copy, as from a disk snapshot, so fencing tokens may repeat'
      : 'it was restored or revived from other data'
    around.warn(
      `the archive may have writes that this ensemble lacks: ${cause}. This ensemble now saves there, and ${kept} stays until you delete it`,
    )
  }

  async #checkStopped(
    { clock }: Surroundings,
    { clusterId }: Position,
    isLeading: boolean,
    { listing, owner, backup, sign }: Foreign,
  ): Promise<void> {
    // With voters elsewhere, this member may only have missed an election. It then draws no lasting conclusion.
    const mayBeDeposed = owner.clusterId === clusterId && this.#leadership?.hasAllVoters !== true
    if (mayBeDeposed && !isLeading)
      throw this.#refusal('it may have writes that this voter lacks', backup)
    if (!mayBeDeposed) {
      const { firstSeen } = await this.#update(clusterId, (known) => ({
        ...known,
        firstSeen: known.firstSeen ?? sign.name,
      }))
      if (firstSeen !== sign.name) {
        const reason = `it has the data of the ensemble ${owner.clusterId}, which has written there while this copy of it ran`
        throw this.#refusal(reason, backup)
      }
    }
    if (!listing.hasEndedInOrder && clock.wall() - sign.time < SILENCE_MS)
      throw new Error(`it waits until the ensemble ${owner.clusterId} no longer writes there`)
  }

  async #contains({ files }: Surroundings, own: Position, backup: ArchivedFile): Promise<boolean> {
    const { clusterId } = await readClaim(files, backup.generation)
    const survivor = revivalOf(own.clusterId, clusterId)
    if (survivor !== undefined) return survivor.zxid >= backup.zxid
    const source = this.#directory.sourceOf(own.clusterId)
    return source?.clusterId === clusterId && source.zxid === backup.zxid
  }

  #refusal(reason: string, { name }: ArchivedFile): ZooKeeperError {
    const command = this.#directory.restoreCommand(name)
    const message = `${reason}. Keep that archive. If it has the right data, end all members, move their directories aside, and run \`${command}\`. Only if this ensemble has the right data, give it an empty archive`
    return new ZooKeeperError('FOREIGN_CLUSTER', message)
  }

  async #noteOwned(clusterId: string, owned: number): Promise<void> {
    this.#generation = owned
    this.#unchecked = undefined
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
