/**
 * The file names of an archive, and what a listing of them reveals. Names and claims are a stored
 * format (docs/internals/archive.md).
 *
 * Files belong to numbered *generations*, each of which is written by one ensemble. The kinds of
 * files are:
 *
 * - `claim`: JSON that names the generation's ensemble. Only one ensemble can create it.
 * - `backup`: the state at a zxid.
 * - `alive`: an empty file, the leader's heartbeat.
 * - `ended`: an empty file that says that a voter has stopped, and that a backup has its whole log.
 */
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'
import { epochOf } from '../../core/protocol/zxid.js'
import type { Epoch, Zxid } from '../../core/protocol/zxid.js'
import { ignore } from '../api/ignored-errors.js'

/**
 * The operations on an archive, except for the upload and download of a replica's backups
 * (transfers.ts).
 */
export interface ArchiveFiles {
  list(): Promise<readonly string[]>
  read(name: string): Promise<string>
  /** Resolves with false if the name exists. */
  create(name: string, text: string): Promise<boolean>
  delete(name: string): Promise<unknown>
  /** Copies a backup, and reads the copy back. */
  copy(from: string, to: string): Promise<void>
}

/** Says which ensemble writes a generation. */
export interface Claim {
  /** The option `name`; empty for members that are no instances. */
  readonly service: string
  readonly clusterId: string
  /**
   * An epoch that the claiming ensemble may have used. It never decreases from one claim to the
   * next.
   */
  readonly epoch: Epoch
  /**
   * Set at a takeover: the newest backup of the former owner, which the new owner's state contains
   * or of which it has kept a copy.
   */
  readonly after?: string | undefined
  /** Set by founders: the time of their restore. */
  readonly restoredAt?: number | undefined
  /** Set if the claim has an older format. No file may be added to its generation then. */
  readonly isOlder?: boolean | undefined
}

export interface ArchivedFile {
  readonly name: string
  readonly kind: 'claim' | 'backup' | 'alive' | 'ended'
  readonly generation: number
  /** Zxid and time are 0 for a claim. */
  readonly zxid: Zxid
  readonly time: number
  /** Only for `ended`: the id of the voter, and the number of voters in its log. */
  readonly voter: number
  readonly voters: number
}

/** The name under which an operator puts a backup into an empty archive. */
export const FIRST_BACKUP = 'first.backup'

/**
 * The format of claims. It also stands for the format of the generation's backups: a release that
 * cannot read the newest claim neither restores, saves nor prunes. Format 1 has the same fields.
 */
const FORMAT = 2
const NAME = /^(\d{8})(?:\.claim|-(\d{16})-(\d{13})\.(?:(backup|alive)|ended-(\d+)-of-(\d+)))$/
const KEPT_NAME = /^\d{8}-\d{16}-\d{13}\.(?:kept|(other-\w+))\.backup$/

export class Listing {
  /** The oldest first. Files of other programs are left out. */
  readonly files: readonly ArchivedFile[]
  /** All names, also those of other programs. */
  readonly names: readonly string[]

  constructor(names: readonly string[]) {
    this.names = names
    this.files = names.toSorted().flatMap((name) => parseName(name) ?? [])
  }

  /** The newest generation; 0 in an empty archive. */
  get generation(): number {
    return this.files.at(-1)?.generation ?? 0
  }

  /**
   * True if another program has deleted the newest generation's claim, as a bucket's lifecycle rule
   * would.
   */
  get lacksClaim(): boolean {
    return this.files.length > 0 && this.files.at(-1)?.kind !== 'claim'
  }

  get newestBackup(): ArchivedFile | undefined {
    return this.files.findLast(({ kind }) => kind === 'backup')
  }

  /** The newest file that only a running ensemble can have written. */
  get newestActivity(): ArchivedFile | undefined {
    return this.files.findLast(({ kind }) => kind !== 'claim')
  }

  /**
   * The backups that no owner prunes: the permanent copies, and the newest backup of each history
   * that does not own the archive.
   */
  get kept(): string[] {
    const names = this.names.filter((name) => KEPT_NAME.test(name)).sort()
    return [...new Map(names.map((name) => [KEPT_NAME.exec(name)?.[1] ?? name, name])).values()]
  }

  /**
   * The last backup of a non-owner that has outlived the owner. A greater zxid alone does not show
   * that, because every restore drill has one. Nor does a later time, as of a deposed leader.
   */
  get laterBackup(): string | undefined {
    const generation = this.newestActivity?.generation
    const own = this.files.filter((file) => file.generation === generation)
    return this.kept.findLast((name) => {
      const other = parseName(name.replace(/\.other-\w+/, ''))
      return other && own.every(({ zxid, time }) => other.zxid > zxid && other.time > time)
    })
  }

  get lastEpoch(): Epoch {
    return this.files.reduce((last, { zxid }) => Math.max(last, epochOf(zxid)), 0)
  }

  /**
   * True after a clean shutdown: a majority of the voters has stopped, and the newest backup has
   * their logs, and so every write.
   */
  get hasEndedInOrder(): boolean {
    const { newestBackup: backup, generation } = this
    if (backup?.generation !== generation || backup.zxid !== this.newestActivity?.zxid) return false
    const own = this.files.filter((each) => each.generation === generation)
    // Ignore an `ended` file from an epoch before the last heartbeat, because its voter may have
    // restarted. A single voter may restart within the same epoch, so its zxid is compared instead.
    const heartbeatZxid = own.findLast(({ kind }) => kind === 'alive')?.zxid ?? 0
    const ended = own.filter(
      ({ kind, zxid, voters }) =>
        kind === 'ended' &&
        (voters === 1 ? zxid >= heartbeatZxid : epochOf(zxid) >= epochOf(heartbeatZxid)),
    )
    return 2 * new Set(ended.map(({ voter }) => voter)).size > (ended.at(-1)?.voters ?? Infinity)
  }
}

/**
 * Returns a file's name. The numbers are zero-padded, so that names sort by generation, zxid and
 * time.
 */
export function nameOf(
  generation: number,
  zxid: Zxid,
  time: number,
  suffix: 'backup' | 'alive' | `ended-${number}-of-${number}` | `other-${string}.backup`,
): string {
  return `${padded(generation, 8)}-${padded(zxid, 16)}-${padded(time, 13)}.${suffix}`
}

/**
 * Makes a permanent copy of a backup, a *kept* backup, and resolves with its name. No release
 * prunes or restores such a file by itself.
 */
export async function keepBackup(files: ArchiveFiles, { name }: ArchivedFile): Promise<string> {
  const kept = name.replace(/\.backup$/, '.kept.backup')
  await files.copy(name, kept)
  return kept
}

/** Claims a generation. Resolves with false if another ensemble has claimed it first. */
export function createClaim(
  files: ArchiveFiles,
  generation: number,
  { service, clusterId, epoch, after, restoredAt }: Claim,
): Promise<boolean> {
  const text = JSON.stringify({ format: FORMAT, service, clusterId, epoch, after, restoredAt })
  return files.create(claimNameOf(generation), `${text}\n`)
}

/** @throws ZooKeeperError DAMAGED or NEWER_FORMAT if the claim cannot be used. */
export async function readClaim(files: ArchiveFiles, generation: number): Promise<Claim> {
  const name = claimNameOf(generation)
  const { format, service, clusterId, epoch, after, restoredAt } = fieldsIn(await files.read(name))
  if (typeof format === 'number' && format > FORMAT) {
    const message = `${name} has format ${format}, but this version reads only formats up to ${FORMAT}: upgrade Vivarium`
    throw new ZooKeeperError('NEWER_FORMAT', message)
  }
  if (typeof service === 'string' && typeof clusterId === 'string' && Number.isInteger(epoch))
    return {
      service,
      clusterId,
      epoch: Number(epoch),
      ...(typeof after === 'string' && { after }),
      ...(typeof restoredAt === 'number' && { restoredAt }),
      ...(format !== FORMAT && { isOlder: true }),
    }
  const message = `${name} is damaged: expected JSON with a service, a cluster id and an epoch`
  throw new ZooKeeperError('DAMAGED', message)
}

export function claimNameOf(generation: number): string {
  return `${padded(generation, 8)}.claim`
}

function padded(number: number, digits: number): string {
  return String(Math.floor(number)).padStart(digits, '0')
}

function parseName(name: string): ArchivedFile | undefined {
  const [, generation, zxid = 0, time = 0, suffix, voter = 0, voters = 0] = NAME.exec(name) ?? []
  if (generation === undefined) return undefined
  const kind = (suffix ?? (name.endsWith('.claim') ? 'claim' : 'ended')) as ArchivedFile['kind']
  return {
    name,
    kind,
    generation: +generation,
    zxid: +zxid,
    time: +time,
    voter: +voter,
    voters: +voters,
  }
}

function fieldsIn(text: string): Record<string, unknown> {
  try {
    return { ...(JSON.parse(text.trim()) as object) }
  } catch (error) {
    ignore(error, 'parse a claim', 'SyntaxError')
    return {}
  }
}
