/**
 * What `export` and `import` share for queues. Both turn a queue's znodes into a list of jobs, and
 * that list into batches that adopt them. Such a batch has absolute times, and can be appended to a
 * log while its workers run.
 */
import { joinPath, nameOf } from '../../core/protocol/path.js'
import { CHUNK_BYTES_MAX, chunkName, collectChunks, planUpload } from '../../recipes/log/chunks.js'
import type { LargeRef, UploadPlan } from '../../recipes/log/chunks.js'
import { parseUploadName, parseZnodeName } from '../../recipes/log/log-znodes.js'
import { PAUSED, roleOf } from '../../recipes/queue/migration/old-format.js'
import { OldQueue } from '../../recipes/queue/migration/old-queue.js'
import type { ZnodeSource } from '../../recipes/queue/migration/old-queue.js'
import { GROUP_BYTES_MAX, bytesOfParcel, groupsOf } from '../../recipes/queue/stored/parcels.js'
import { pack } from '../../recipes/queue/stored/parcels.js'
import type { Parcel } from '../../recipes/queue/stored/parcels.js'
import { SEGMENT_PREFIX, bytesOfSlice } from '../../recipes/queue/stored/segment-znodes.js'
import { portableOf } from '../../recipes/queue/table/adoption.js'
import { VERSION, checkVersion, withLargeCommand } from '../../recipes/queue/table/commands.js'
import type { Header, StoredCommands } from '../../recipes/queue/table/commands.js'
import type { Head, Row } from '../../recipes/queue/table/job-records.js'
import { JobTable } from '../../recipes/queue/table/job-table.js'
import type { Job } from '../../recipes/queue/table/job.js'
import { chunksOf, ignoreMissing } from '../commands/read.js'
import type { ZnodeReader } from '../connection/znode-reader.js'
import { EXIT, Failure } from '../failure.js'
import { replay } from './log-replay.js'
import type { LogZnode } from './log-replay.js'

export const LOG = 'log'
/** The maximum number of attempts to get a consistent read of a log. */
export const READS_MAX = 50

export interface QueueContents {
  readonly parcels: readonly Parcel[]
  /** By the wall clock; 0 without a pause, and `Infinity` if it lasts until `resume`. */
  readonly pausedUntil: number
}

export interface AdoptingBatch {
  readonly text: string
  /** The names and the data of the children of the queue's znode that it refers to. */
  readonly segments: readonly (readonly [name: string, data: Uint8Array])[]
  /** Set if those are the chunks of one large segment. */
  readonly large?: { readonly id: string; readonly data: Uint8Array }
}

/** True for the name of a batch, a checkpoint, a chunk or an upload's record in a queue's log. */
export function hasJobs(name: string): boolean {
  const parsed = parseZnodeName(name) ?? parseUploadName(name)
  return parsed?.kind === 'queue' && parsed.role !== 'lock' && parsed.role !== 'lease'
}

/**
 * True if this child of a folder shows that the folder's parent is a queue. A program may have a
 * `locks/paused` or a `completed/<time>.<number>` of its own, so these alone are copied unchanged.
 */
export function showsQueue(folder: string, name: string): boolean {
  if (folder === LOG) return hasJobs(name)
  return (roleOf(folder, name) ?? 'record') !== 'record' && name !== PAUSED && !/^\d/.test(name)
}

export function batchName(position: number): string {
  return `queue-batch-${String(position).padStart(10, '0')}`
}

/** A znode of a log with its bytes, because a chunk may end within a character. */
type BinaryZnode = Omit<LogZnode, 'data'> & { readonly data: Buffer }

export function tableOf(all: readonly BinaryZnode[]): JobTable {
  const byName = new Map(all.map(({ path, data }) => [nameOf(path), data]))
  const readChunks = (ref: LargeRef): Buffer[] | undefined =>
    collectChunks(ref, (index) => byName.get(chunkName('queue', ref.id, index)))
  const znodes = all
    .filter(({ path }) => parseZnodeName(nameOf(path)))
    .map((znode) => ({ ...znode, data: znode.data.toString() }))
  const table = new JobTable()
  replay<Row, StoredCommands>(znodes, {
    onHead(head) {
      const { version, time, shiftMs, lastNumber } = head as typeof head & Head
      checkVersion(version)
      Object.assign(table, { time, shiftMs, lastNumber })
    },
    onRow: (row) => table.load(row),
    onBatch: ({ commands, seen }, wall) =>
      void table.apply(withLargeCommand(commands, readChunks), wall, String(seen)),
  })
  return table
}

/**
 * Reads a queue's table as of one moment. The znodes of a log are immutable, so it is enough that
 * no compaction has deleted one since the listing.
 */
export async function fetchTable(reader: ZnodeReader, queue: string): Promise<JobTable> {
  const log = joinPath(queue, LOG)
  for (let reads = 1; reads <= READS_MAX; reads++) {
    const names = (await ignoreMissing(reader.children(log)))?.children.filter(hasJobs) ?? []
    const znodes = await readAll(
      reader,
      names.map((name) => joinPath(log, name)),
    )
    if (znodes.length === names.length) return tableOf(znodes)
  }
  throw tooBusy(queue)
}

export function tooBusy(path: string): Failure {
  const message = `${path} was compacted during each of ${READS_MAX} reads: stop its writers, or make a backup`
  return new Failure(EXIT.refused, 'INEXACT', message)
}

/** Leaves out the znodes that are missing. */
export async function readAll(
  reader: ZnodeReader,
  paths: readonly string[],
): Promise<BinaryZnode[]> {
  const all = []
  for (const chunk of chunksOf(paths)) {
    const found = await Promise.all(chunk.map((path) => ignoreMissing(reader.data(path))))
    for (const [at, one] of found.entries())
      if (one) all.push({ path: chunk[at]!, data: Buffer.from(one.data ?? []), stat: one.stat })
  }
  return all
}

/** Returns the jobs in the order in which a table must adopt them. */
export function jobsOf(table: JobTable): Job[] {
  return [...table.jobs.values()].filter(({ run }) => run?.isCancelled !== true)
}

/**
 * @param segments By the names of their znodes.
 * @returns `undefined` if a segment of the job is missing.
 */
export function parcelOf(
  job: Job,
  table: JobTable,
  segments: ReadonlyMap<string, Buffer>,
): Parcel | undefined {
  const [value, note] = [job.value, job.note].map((slice) => {
    if (slice === undefined) return undefined
    if (typeof slice === 'string') return Buffer.from(slice)
    return bytesOfSlice(slice, (name) => segments.get(name)) ?? null
  })
  if (value === null || note === null) return undefined
  return { job: portableOf(job, table), value: value ?? Buffer.of(), note }
}

export function pauseOf({ pausedUntil, shiftMs }: JobTable): number {
  return pausedUntil && pausedUntil - shiftMs
}

/** Reads the jobs that are in the old format. `sample` is the path of one of their znodes. */
export async function fetchOldContents(
  source: ZnodeSource,
  queue: string,
): Promise<QueueContents & { readonly sample: string | undefined }> {
  const old = new OldQueue(source, queue)
  const { pausedUntil = 0, paths } = await old.readPause()
  await old.scan()
  const parcels = []
  while (old.size > 0) parcels.push(...(await old.read(old.next())))
  const sample = parcels[0]?.paths[0] ?? paths[0]
  return { parcels, pausedUntil: pausedUntil ?? Infinity, sample }
}

/** A conversion goes through the jobs in their order, so those of the log come first. */
export function joined(log: QueueContents, old: QueueContents): QueueContents {
  const pausedUntil = Math.max(log.pausedUntil, old.pausedUntil)
  return { parcels: [...log.parcels, ...old.parcels], pausedUntil }
}

/**
 * The first batch has the pause, so that no worker starts a job before it.
 *
 * @param idOf Returns the id of a batch, from the number of jobs up to its end.
 */
export function batchesOf(
  { parcels, pausedUntil }: QueueContents,
  idOf: (count: number) => string,
): AdoptingBatch[] {
  const groups = [...groupsOf(parcels, (one) => [bytesOfParcel(one) / GROUP_BYTES_MAX])]
  if (groups.length === 0 && pausedUntil > 0) groups.push([])
  const pause = pausedUntil === Infinity ? null : pausedUntil || undefined
  let count = 0
  return groups.map((group, at): AdoptingBatch => {
    const id = idOf((count += group.length))
    const { command, payload: data } = pack(group, at === 0 ? pause : undefined)
    const textOf = (header: Header): string =>
      JSON.stringify({ format: 1, session: 0, seen: id, commands: [header, command] })
    if (data === undefined || data.length <= CHUNK_BYTES_MAX)
      return {
        text: textOf([VERSION, command[1]]),
        segments: data ? [[SEGMENT_PREFIX + id, data]] : [],
      }
    const { chunks } = uploadTo('/', { id, data })
    return {
      text: textOf([VERSION, data.length, { id, bytes: data.length, chunkBytes: CHUNK_BYTES_MAX }]),
      segments: Array.from(chunks, ([path, chunk]) => [nameOf(path), chunk]),
      large: { id, data },
    }
  })
}

/** Returns the operations that write a large segment of that queue. */
export function uploadTo(
  queue: string,
  { id, data }: NonNullable<AdoptingBatch['large']>,
): UploadPlan {
  const log = { path: joinPath(queue, LOG), kind: 'queue' } as const
  return planUpload(log, id, { beside: data }, CHUNK_BYTES_MAX)
}

export function isSegment(path: string): boolean {
  return /^segment-[\da-z-]+_[\da-z]+(?:\.\d+)?$/.test(nameOf(path))
}
