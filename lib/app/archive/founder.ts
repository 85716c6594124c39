/** Tells an empty instance whether it may found an empty ensemble, must wait, or restores. docs/internals/archive.md has the rules. */
import { codeOf, reasonOf } from '../../core/base/kind.js'
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'
import { epochAfterArchive } from '../../core/replica/first-epoch.js'
import type { Epoch } from '../../core/protocol/zxid.js'
import type { ArchiveAnswer } from '../../core/replica/instance/events.js'
import { describe } from '../api/arguments.js'
import { Listing, createClaim, readClaim } from './listing.js'
import type { ArchivedFile } from './listing.js'
import { SILENCE_MS } from './saver.js'
import type { Surroundings } from './saver.js'

/** A start fails when the archive has been unreachable for this long. */
const PATIENCE_MS = 10_000
const LASTING = ['DAMAGED', 'NEWER_FORMAT', 'OLDER_FORMAT', 'FOREIGN_CLUSTER'] as const

/** The name under which an operator puts a backup into an empty archive. */
const FIRST_BACKUP = 'first.backup'

export interface Downloaded {
  readonly file: string
  /** A new one, for the ensemble that continues the backup. */
  readonly clusterId: string
  /** Reads the whole file, and returns the epoch with which `vivarium restore` would begin. */
  readonly manualEpoch: () => Epoch
}

/** Fetches and checks a backup. */
export type Download = (name: string) => Promise<Downloaded>

export class Founder {
  readonly #around: Surroundings
  readonly #download: Download
  /** The last listing, and since when it has been the same. */
  #seen: { readonly names: string; readonly since: number } | undefined
  #downloaded: (Downloaded & { readonly name: string }) | undefined
  #failingSince: number | undefined
  /** True from the first download on. A listing that works then does not end a failure. */
  #isRestoring = false

  constructor(around: Surroundings, download: Download) {
    this.#around = around
    this.#download = download
  }

  /**
   * Never rejects.
   *
   * @param isFirst True for the founder with the lowest id. Only that one restores.
   */
  async answer(isFirst: boolean): Promise<ArchiveAnswer> {
    const { clock } = this.#around
    const begunAt = clock.mono()
    try {
      const answer = await this.#decide(isFirst)
      if (!this.#isRestoring) this.#failingSince = undefined
      return answer
    } catch (error) {
      // The heartbeats of a running ensemble may have failed too, so that silence proves nothing.
      this.#seen = undefined
      this.#failingSince ??= begunAt
      const code = LASTING.find((each) => each === codeOf(error))
      if (code === undefined && clock.mono() - this.#failingSince < PATIENCE_MS)
        return { kind: 'wait', waitingFor: `its archive (${reasonOf(error)})` }
      const reason = `this instance founds no ensemble, because it cannot use its archive: ${reasonOf(error)}`
      return { kind: 'fail', code: code ?? 'STORAGE', reason }
    }
  }

  async #decide(isFirst: boolean): Promise<ArchiveAnswer> {
    const { files, service, clock } = this.#around
    const names = await files.list()
    const listing = new Listing(names)
    const { generation, newestBackup: backup, hasEndedInOrder } = listing
    const claimedEpoch = generation === 0 ? 0 : await this.#checkClaim(listing)
    if (generation > 0 && !this.#isSilent(listing) && !hasEndedInOrder) {
      const waitingFor = `its archive to stay unchanged for ${SILENCE_MS / 1000} s, because the ensemble that saves there may still run`
      return { kind: 'wait', waitingFor }
    }
    const name = backup?.name ?? firstBackupIn(names)
    if (name === undefined) return { kind: 'empty' }
    const restoring = { kind: 'wait', waitingFor: 'the restore from its archive' } as const
    if (!isFirst) {
      const waitingFor =
        'the founder with the lowest id to restore from the archive. It needs that option too'
      return { kind: 'wait', waitingFor }
    }
    this.#isRestoring = true
    if (this.#downloaded?.name !== name) {
      this.#downloaded = undefined
      this.#downloaded = { name, ...(await this.#download(name)) }
      // A download takes time. The next question shows that this instance may still found.
      return restoring
    }
    const { file, clusterId, manualEpoch } = this.#downloaded
    const newest = Math.max(claimedEpoch, listing.lastEpoch)
    const byArchive = epochAfterArchive(
      { epoch: newest, generation, hasEndedInOrder },
      clock.wall(),
    )
    const epoch = Math.max(byArchive, backup === undefined ? manualEpoch() : 0)
    if (!(await createClaim(files, generation + 1, { service, clusterId, epoch }))) return restoring
    this.#downloaded = undefined
    const warning = hasEndedInOrder ? undefined : restoreWarning(backup, clock.wall())
    return { kind: 'restore', file, clusterId, epoch, warning }
  }

  /** Resolves with the epoch of the newest claim, if that is of this service. */
  async #checkClaim({ generation, lacksClaim }: Listing): Promise<Epoch> {
    const { files, service } = this.#around
    if (lacksClaim) {
      const message = `the claim of generation ${generation} is missing. Keep the archive, and begin an empty one with a copy of its last backup, named ${FIRST_BACKUP}`
      throw new ZooKeeperError('DAMAGED', message)
    }
    const claim = await readClaim(files, generation)
    if (claim.service === service) return claim.epoch
    const message = `it belongs to the service ${describe(claim.service)}, but the option 'name' of this one is ${describe(service)}`
    throw new ZooKeeperError('FOREIGN_CLUSTER', message)
  }

  #isSilent({ files }: Listing): boolean {
    const now = this.#around.clock.mono()
    const names = files.map(({ name }) => name).join()
    if (names !== this.#seen?.names) this.#seen = { names, since: now }
    return now - this.#seen.since >= SILENCE_MS
  }
}

/** For an archive without a backup of its own. A backup under another name may be another service's. */
function firstBackupIn(names: readonly string[]): string | undefined {
  if (names.includes(FIRST_BACKUP)) return FIRST_BACKUP
  const other = names.find((name) => /\.backup$/i.test(name))
  if (other === undefined) return undefined
  const message = `it has ${describe(other)}, which no ensemble has saved there. Rename the file to ${FIRST_BACKUP} to begin with its data, or move it out of the archive`
  throw new ZooKeeperError('FOREIGN_CLUSTER', message)
}

function restoreWarning(backup: ArchivedFile | undefined, now: number): string {
  if (backup === undefined)
    return `this ensemble begins with the data of ${FIRST_BACKUP} in its archive`
  const { name, time } = backup
  const age = `${Math.round((now - time) / 1000)} s old (${name})`
  return `the former ensemble has ended without a last save. The state that was restored from the archive is ${age}, and later writes are lost`
}
