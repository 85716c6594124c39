/**
 * Tells a *founder*, an empty instance that is about to bootstrap a new ensemble, what its archive
 * allows: to start empty, to wait, or to restore the newest backup. A restore waits until the
 * former ensemble has stopped, and then claims the next generation of the archive (listing.ts). The
 * replica repeats its question until it gets a final answer. docs/internals/archive.md has the
 * rules.
 */
import { codeOf, reasonOf } from '../../core/base/kind.js'
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'
import { COUNTER_MAX, clockZxid, epochOf } from '../../core/protocol/zxid.js'
import { UNSEEN_EPOCHS, epochAfterArchive } from '../../core/replica/first-epoch.js'
import type { Epoch } from '../../core/protocol/zxid.js'
import type { ArchiveAnswer } from '../../core/replica/instance/events.js'
import { objectionToStart } from '../../core/replica/start-rule.js'
import type { ArchiveEvidence } from '../../core/replica/start-rule.js'
import { ignoring } from '../api/ignored-errors.js'
import { errorName, Log } from '../api/log.js'
import { hasOtherSecret } from './fingerprint.js'
import {
  FIRST_BACKUP,
  Listing,
  claimNameOf,
  createClaim,
  keepBackup,
  readClaim,
} from './listing.js'
import type { ArchivedFile, Claim } from './listing.js'
import { SILENCE_MS } from './archive-env.js'
import type { ArchiveEnv } from './archive-env.js'

const log = new Log('archive')

/** A start fails when the archive has been unreachable for this long. */
export const UNREACHABLE_MS_MAX = 10_000
/** A warning names at most this many kept backups (permanent copies). */
const NAMES_MAX = 3
const RESTORING = { kind: 'wait', waitingFor: 'the restore from its archive' } as const
const PERMANENT_ERRORS = ['DAMAGED', 'NEWER_FORMAT', 'OLDER_FORMAT', 'FOREIGN_CLUSTER'] as const

export interface Downloaded {
  readonly file: string
  /** A new cluster id, for the ensemble that is restored from the backup. */
  readonly clusterId: string
  /** Reads the whole file, and returns the epoch with which `vivarium restore` would begin. */
  readonly manualEpoch: () => Epoch
  /**
   * The greatest epoch with which this data was restored into a directory nearby; 0 if there is
   * none.
   */
  readonly earlierEpoch: Epoch
}

interface Prepared extends Downloaded {
  readonly name: string
  /** The permanent copy of a backup that an ensemble with another secret has saved. */
  readonly kept: string | undefined
}

/** Fetches and checks a backup. */
export type Download = (name: string) => Promise<Downloaded>

export class Founder {
  readonly #env: ArchiveEnv
  readonly #download: Download
  /** The names in the last listing, and the monotonic time since which they have been unchanged. */
  #lastListing: { readonly names: string; readonly since: number } | undefined
  #downloaded: Prepared | undefined
  #failingSince: number | undefined
  /**
   * True from the first download on. A successful listing then no longer resets `#failingSince`,
   * because the download may be what fails.
   */
  #isRestoring = false
  #hasWarned = false
  #loggedDecision = ''

  constructor(env: ArchiveEnv, download: Download) {
    this.#env = env
    this.#download = download
  }

  /**
   * Lists the archive, and decides what the founder does next. Never rejects.
   *
   * @param isFirst True for the founder with the lowest id, which is the only one that restores.
   */
  async answer(isFirst: boolean): Promise<ArchiveAnswer> {
    const { clock } = this.#env
    const begunAt = clock.mono()
    try {
      const answer = await this.#decide(isFirst)
      if (answer.kind === 'wait') this.#logDecision(`waits for ${answer.waitingFor}`)
      else this.#logDecision(answer.kind === 'empty' ? 'starts without data' : 'restores a backup')
      if (!this.#isRestoring) this.#failingSince = undefined
      return answer
    } catch (error) {
      this.#logDecision(`cannot use its archive: ${errorName(error)}`)
      // While the archive fails, a running ensemble cannot write heartbeats either. So the wait for
      // silence must start again.
      this.#lastListing = undefined
      this.#failingSince ??= begunAt
      const code = PERMANENT_ERRORS.find((each) => each === codeOf(error))
      if (code === undefined && clock.mono() - this.#failingSince < UNREACHABLE_MS_MAX)
        return { kind: 'wait', waitingFor: `its archive (${reasonOf(error)})` }
      const reason = `this process founds no ensemble, because it cannot use its archive: ${reasonOf(error)}`
      return { kind: 'fail', code: code ?? 'STORAGE', reason }
    }
  }

  async #decide(isFirst: boolean): Promise<ArchiveAnswer> {
    const { files, service, warn } = this.#env
    const names = await files.list()
    const listing = new Listing(names)
    const { generation, newestBackup: backup, hasEndedInOrder } = listing
    const former =
      generation === 0 || listing.lacksClaim ? undefined : await readClaim(files, generation)
    const mayRun = generation > 0 && !this.#isSilent(listing) && !hasEndedInOrder
    const evidence = evidenceOf(listing, former, service, !mayRun)
    const objection = objectionToStart(evidence)
    if (objection?.code !== undefined) throw new ZooKeeperError(objection.code, objection.message)
    const name = evidence.backup
    if (mayRun) {
      const waitingFor = `its archive to stay unchanged for ${SILENCE_MS / 1000} s, because the ensemble that saves there may still run`
      return { kind: 'wait', waitingFor }
    }
    if (name === undefined) {
      // A read-only archive must fail the start now, before any data depends on it.
      await this.#probe()
      if (objection !== undefined && !this.#hasWarned) warn(objection.message)
      this.#hasWarned = objection !== undefined
      return { kind: 'empty' }
    }
    if (!isFirst) {
      const waitingFor =
        'the founder with the lowest id to restore from the archive. It needs that option too'
      return { kind: 'wait', waitingFor }
    }
    this.#isRestoring = true
    if (this.#downloaded?.name !== name) {
      this.#downloaded = undefined
      const downloaded = await this.#download(name)
      const isDoubtful = backup !== undefined && hasOtherSecret(this.#env, names)
      const kept = isDoubtful ? await keepBackup(files, backup) : undefined
      this.#downloaded = { ...downloaded, name, kept }
      // A download takes time. Claim only when the replica asks again, which shows that the
      // conditions for founding still hold.
      return RESTORING
    }
    return this.#claim(listing, former, this.#downloaded)
  }

  async #claim(
    listing: Listing,
    former: Claim | undefined,
    prepared: Prepared,
  ): Promise<ArchiveAnswer> {
    const { files, service, clock } = this.#env
    const { generation, newestBackup: backup, newestActivity: activity, hasEndedInOrder } = listing
    const { file, clusterId, manualEpoch, earlierEpoch, kept } = prepared
    const now = clock.wall()
    const known = Math.max(former?.epoch ?? 0, listing.lastEpoch)
    const clockEpochAt = (wall: number): Epoch => epochOf(clockZxid(wall, COUNTER_MAX))
    // The epoch grows with the age of the archive, so that a second restore of the same files gets
    // a greater epoch. It grows at half the rate of the epochs that are derived from the clock, so
    // that the clock still catches up.
    const aged = Math.floor(
      Math.max(0, clockEpochAt(now) - clockEpochAt(activity?.time ?? now)) / 2,
    )
    const isOutdated = backup !== undefined && earlierEpoch > known
    const restoredAt = former?.restoredAt
    const epoch = Math.max(
      epochAfterArchive({ epoch: known + aged, generation, hasEndedInOrder, restoredAt }, now),
      backup === undefined ? manualEpoch() : 0,
      earlierEpoch > known ? earlierEpoch + UNSEEN_EPOCHS.crashed : 0,
    )
    const claim = { service, clusterId, epoch, after: backup?.name, restoredAt: now }
    if (!(await createClaim(files, generation + 1, claim))) return RESTORING
    this.#downloaded = undefined
    const others = listing.kept.filter((name) => name !== kept)
    const warnings = [
      !hasEndedInOrder && restoreWarning(backup, now),
      kept !== undefined && otherSecretWarning(kept),
      others.length > 0 &&
        `the archive may have writes that this ensemble lacks, in ${others.slice(-NAMES_MAX).join(', ')}`,
      isOutdated &&
        'a directory nearby was restored later than the archive shows. If the archive was rolled back, the writes since then are missing',
    ].filter(Boolean)
    return {
      kind: 'restore',
      file,
      clusterId,
      epoch,
      warning: warnings.join('. Also, ') || undefined,
    }
  }

  /**
   * Checks that the archive is writable. The name is new each time, because an archive may report
   * an existing file without trying to write.
   */
  async #probe(): Promise<void> {
    const { files, clock } = this.#env
    const name = `probe-${Math.floor(clock.wall())}-${Math.floor(clock.mono() * 1000)}`
    await files.create(name, '')
    // A failed deletion is tolerated, because an archive that cannot delete still keeps all
    // backups.
    await files.delete(name).catch(ignoring("delete the archive's probe file"))
  }

  #logDecision(decision: string): void {
    if (decision !== this.#loggedDecision) log.debug('this empty member %s', decision)
    this.#loggedDecision = decision
  }

  #isSilent({ files }: Listing): boolean {
    const now = this.#env.clock.mono()
    const names = files.map(({ name }) => name).join()
    if (names !== this.#lastListing?.names) this.#lastListing = { names, since: now }
    return now - this.#lastListing.since >= SILENCE_MS
  }
}

function evidenceOf(
  listing: Listing,
  claim: Claim | undefined,
  service: string,
  hasStopped: boolean,
): ArchiveEvidence {
  const { names, files, generation } = listing
  const lastOf = (kind: ArchivedFile['kind']): string | undefined =>
    files.findLast((file) => file.kind === kind)?.name
  const followsBackup = (claim?.after ?? claim?.restoredAt) !== undefined
  return {
    place: 'archive',
    service,
    claimedService: claim?.service,
    unclaimedGeneration: listing.lacksClaim ? generation : undefined,
    hasStopped,
    backup: lastOf('backup') ?? names.find((name) => name === FIRST_BACKUP),
    laterBackup: listing.newestBackup && listing.laterBackup,
    anyBackup: names.find((name) => /\.backup$/i.test(name)),
    proofOfBackup: followsBackup ? claimNameOf(generation) : lastOf('ended'),
    heartbeat: lastOf('alive'),
  }
}

function restoreWarning(backup: ArchivedFile | undefined, now: number): string {
  if (backup === undefined)
    return `this ensemble begins with the data of ${FIRST_BACKUP} in its archive`
  const { name, time } = backup
  const age = `${Math.round((now - time) / 1000)} s old (${name})`
  return `the former ensemble has ended without a last save. The state that was restored from the archive is ${age}, and later writes are lost`
}

function otherSecretWarning(kept: string): string {
  return `this ensemble has restored data that was saved with another secret. Unless you have changed the secret, another service or environment uses the same archive: give each its own archive and \`name\`. ${kept} has that data, and stays until you delete it`
}
