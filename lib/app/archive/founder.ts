/** Tells an empty instance whether it may found an empty ensemble, must wait, or restores. docs/internals/archive.md has the rules. */
import { codeOf, reasonOf } from '../../core/base/kind.js'
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'
import { COUNTER_MAX, clockZxid, epochOf } from '../../core/protocol/zxid.js'
import type { ArchiveAnswer } from '../../core/replica/instance/events.js'
import { describe } from '../api/arguments.js'
import { Listing, createClaim, readClaim } from './listing.js'
import type { ArchivedFile } from './listing.js'
import { SILENCE_MS } from './saver.js'
import type { Surroundings } from './saver.js'

/** A start fails when the archive has been unreachable for this long. */
const PATIENCE_MS = 10_000
/** The former ensemble may have held this many elections that the archive does not show. A revival skips 100. */
const SKIPPED_EPOCHS = { orderly: 10, crashed: 200 }
const LASTING = ['DAMAGED', 'NEWER_FORMAT', 'OLDER_FORMAT', 'FOREIGN_CLUSTER'] as const

/** Fetches and checks a backup. `clusterId` is a new one for the ensemble that continues it. */
export type Download = (name: string) => Promise<{ file: string; clusterId: string }>

export class Founder {
  readonly #around: Surroundings
  readonly #download: Download
  /** The last listing, and since when it has been the same. */
  #seen: { readonly names: string; readonly since: number } | undefined
  #downloaded:
    | { readonly name: string; readonly file: string; readonly clusterId: string }
    | undefined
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
    const listing = new Listing(await files.list())
    const { generation, newestBackup: backup, hasEndedInOrder } = listing
    if (generation === 0) return { kind: 'empty' }
    if (listing.lacksClaim) {
      const message = `the claim of generation ${generation} is missing. Keep the archive, restore its last backup with \`vivarium restore\`, and give that ensemble an empty archive`
      throw new ZooKeeperError('DAMAGED', message)
    }
    const claim = await readClaim(files, generation)
    if (claim.service !== service) {
      const message = `it belongs to the service ${describe(claim.service)}, but the option 'name' of this one is ${describe(service)}`
      throw new ZooKeeperError('FOREIGN_CLUSTER', message)
    }
    if (!this.#isSilent(listing) && !hasEndedInOrder) {
      const waitingFor = `its archive to stay unchanged for ${SILENCE_MS / 1000} s, because the ensemble that saves there may still run`
      return { kind: 'wait', waitingFor }
    }
    if (backup === undefined) return { kind: 'empty' }
    const restoring = { kind: 'wait', waitingFor: 'the restore from its archive' } as const
    if (!isFirst) {
      const waitingFor =
        'the founder with the lowest id to restore from the archive. It needs that option too'
      return { kind: 'wait', waitingFor }
    }
    this.#isRestoring = true
    if (this.#downloaded?.name !== backup.name) {
      this.#downloaded = undefined
      this.#downloaded = { name: backup.name, ...(await this.#download(backup.name)) }
      // A download takes time. The next question shows that this instance may still found.
      return restoring
    }
    const { file, clusterId } = this.#downloaded
    const skipped = SKIPPED_EPOCHS[hasEndedInOrder ? 'orderly' : 'crashed']
    const byClock = epochOf(clockZxid(clock.wall(), COUNTER_MAX))
    const epoch = Math.max(Math.max(claim.epoch, listing.lastEpoch) + skipped, byClock)
    if (!(await createClaim(files, generation + 1, { service, clusterId, epoch }))) return restoring
    this.#downloaded = undefined
    const warning = hasEndedInOrder ? undefined : lossWarning(backup, clock.wall())
    return { kind: 'restore', file, clusterId, epoch, warning }
  }

  #isSilent({ files }: Listing): boolean {
    const now = this.#around.clock.mono()
    const names = files.map(({ name }) => name).join()
    if (names !== this.#seen?.names) this.#seen = { names, since: now }
    return now - this.#seen.since >= SILENCE_MS
  }
}

function lossWarning({ name, time }: ArchivedFile, now: number): string {
  const age = `${Math.round((now - time) / 1000)} s old (${name})`
  return `the former ensemble has ended without a last save. The state that was restored from the archive is ${age}, and later writes are lost`
}
