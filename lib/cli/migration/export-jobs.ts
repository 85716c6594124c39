/** Reads the jobs of a queue for `vivarium export`, while its workers may be running. */
import { DATA_BYTES_MAX } from '../../core/base/limits.js'
import { joinPath, nameOf } from '../../core/protocol/path.js'
import { JOB_FOLDERS } from '../../recipes/queue/migration/old-format.js'
import type { OldZnode } from '../../recipes/queue/migration/old-jobs.js'
import type { ZnodeSource } from '../../recipes/queue/migration/old-queue.js'
import { RETRY_DELAY_MS_MAX } from '../../recipes/queue/options/delays.js'
import type { Parcel } from '../../recipes/queue/stored/parcels.js'
import { piecesOf } from '../../recipes/queue/stored/segment-znodes.js'
import type { Job } from '../../recipes/queue/table/job.js'
import type { WireStat } from '../../shell/jute/records.js'
import { chunksOf, ignoreMissing } from '../commands/read.js'
import type { ZnodeReader } from '../connection/znode-reader.js'
import { EXIT, Failure } from '../failure.js'
import { READS_MAX, fetchOldContents, fetchTable, jobsOf } from './queue-contents.js'
import { joined, parcelOf, pauseOf, readAll, tooBusy } from './queue-contents.js'
import type { QueueContents } from './queue-contents.js'

/**
 * Each job that is in the queue during the whole call is in the result exactly once.
 *
 * @returns Also the path of a znode in the old format, if there is one.
 */
export async function fetchContents(
  reader: ZnodeReader,
  queue: string,
): Promise<QueueContents & { readonly sample: string | undefined }> {
  const fetchChanges = async (): Promise<string> => {
    const stats = JOB_FOLDERS.map((name) => ignoreMissing(reader.stat(joinPath(queue, name))))
    return (await Promise.all(stats)).map((stat) => stat?.pzxid).join()
  }
  for (let reads = 1; reads <= READS_MAX; reads++) {
    const before = await fetchChanges()
    const old = await fetchOldContents(sourceOf(reader), queue)
    const log = await fetchLogContents(reader, queue)
    // A conversion may have moved jobs that were read already.
    if (old.parcels.length === 0 || (await fetchChanges()) === before)
      return { ...joined(log, old), sample: old.sample }
  }
  throw new Failure(EXIT.refused, 'INEXACT', `the jobs of ${queue} are being converted: try again`)
}

/**
 * The segments of a busy queue are deleted while they are read. A job whose segment is gone has
 * finished, or a later table has its new segment.
 */
async function fetchLogContents(reader: ZnodeReader, queue: string): Promise<QueueContents> {
  let table = await fetchTable(reader, queue)
  const [first, pausedUntil] = [jobsOf(table), pauseOf(table)]
  const [segments, parcels] = [new Map<string, Buffer>(), new Map<number, Parcel>()]
  for (let [jobs, reads] = [first, 1]; jobs.length > 0; reads++) {
    const names = [...new Set(jobs.flatMap(segmentsOf))].filter((name) => !segments.has(name))
    const paths = names.map((name) => joinPath(queue, name))
    for (const { path, data } of await readAll(reader, paths)) segments.set(nameOf(path), data)
    const lacking = jobs.filter((job) => {
      const parcel = parcelOf(job, table, segments)
      if (parcel !== undefined) parcels.set(job.number, parcel)
      return parcel === undefined
    })
    if (lacking.length === 0) break
    if (reads === READS_MAX) throw tooBusy(queue)
    table = await fetchTable(reader, queue)
    jobs = lacking.flatMap((before) => {
      const job = table.jobs.get(before.number)
      if (job?.createdAt !== before.createdAt || job.run?.isCancelled) return []
      if (segmentsOf(job).join() !== segmentsOf(before).join()) return job
      const message = `a job of ${queue} has lost its value: one of the queue's znodes was deleted or changed`
      throw new Failure(EXIT.refused, 'BAD_DATA', message)
    })
  }
  return { parcels: first.flatMap(({ number }) => parcels.get(number) ?? []), pausedUntil }
}

function segmentsOf({ value, note }: Job): string[] {
  return [value, note].flatMap((one) =>
    typeof one === 'object' ? piecesOf(one).map(({ name }) => name) : [],
  )
}

/** It has no ephemerals, so the attempt of a running job counts as no crash. */
function sourceOf(reader: ZnodeReader): ZnodeSource {
  const namesIn = async (path: string): Promise<readonly string[]> =>
    (await ignoreMissing(reader.children(path)))?.children ?? []
  return {
    list: (paths) => Promise.all(paths.map(namesIn)),
    async read(path) {
      const found = await ignoreMissing(reader.data(path))
      if (found?.stat.ephemeralOwner !== 0) return undefined
      return { data: Buffer.from(found.data ?? []), stat: numbersOf(found.stat) }
    },
    async withStat(path, use) {
      const stat = await ignoreMissing(reader.stat(path))
      use(stat && numbersOf(stat))
    },
    async forEach(values, visit) {
      for (const chunk of chunksOf([...values]))
        await Promise.all(chunk.map(async (one) => visit(one)))
    },
    assume: () => ({
      now: Date.now(),
      retryDelayMs: RETRY_DELAY_MS_MAX,
      noteBytesMax: DATA_BYTES_MAX,
    }),
  }
}

function numbersOf(stat: WireStat): OldZnode['stat'] & Pick<WireStat, 'dataLength'> {
  const [czxid, mzxid] = [Number(stat.czxid), Number(stat.mzxid)]
  return { ...stat, czxid, mzxid, ctime: Number(stat.ctime), mtime: Number(stat.mtime) }
}
