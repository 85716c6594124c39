/**
 * Prepares the queues of a file for `vivarium import`. Their znodes are not copied. Each group of
 * jobs becomes one multi, which appends a batch to the target's log and creates its segments. So a
 * queue is valid after each step, and the calls of running processes are not lost.
 *
 * The id of each batch tells the file and the number of its jobs so far. It becomes the version of
 * those jobs, from which a second import learns where to continue.
 */
import { createHash, randomBytes } from 'node:crypto'
import { joinPath, nameOf, parentOf } from '../../core/protocol/path.js'
import { IMPLICIT_PARENT, KEPT } from '../../core/protocol/retention.js'
import type { Op } from '../../app/api/op.js'
import { FAILURE, FOLDERS, JOB_FOLDERS } from '../../recipes/queue/migration/old-format.js'
import { queueOfOldJob, roleOf } from '../../recipes/queue/migration/old-format.js'
import { CREATE_FLAGS } from '../../shell/jute/opcodes.js'
import type { WriteOperation } from '../../shell/jute/operations.js'
import { ignoreMissing } from '../commands/read.js'
import { underChroot } from '../connect-string.js'
import type { ZnodeReader } from '../connection/znode-reader.js'
import { badLine, truncate } from './export-format.js'
import type { WantedZnode } from './export-format.js'
import { lossesOf, sourceOfLines } from './import-old-jobs.js'
import type { Loss } from './import-old-jobs.js'
import { refusalAt } from './import-scan.js'
import { LOG, batchName, batchesOf, fetchOldContents, fetchTable } from './queue-contents.js'
import { hasJobs, isSegment, jobsOf, joined, parcelOf, pauseOf } from './queue-contents.js'
import { showsQueue, tableOf, uploadTo } from './queue-contents.js'
import type { QueueContents } from './queue-contents.js'

/** The lines of one queue that hold its jobs. */
interface QueueLines {
  readonly path: string
  readonly lines: WantedZnode[]
}

/**
 * Replaces the lines that hold jobs by one line with a `request` for each missing batch.
 *
 * @param root The path in the target of the file's root.
 * @throws Failure NOT_EMPTY if a queue of the target has other jobs.
 */
export async function withQueueBatches(
  reader: ZnodeReader,
  root: string,
  lines: readonly WantedZnode[],
): Promise<{ readonly lines: readonly WantedZnode[]; readonly losses: readonly Loss[] }> {
  const { queues, others } = split(lines)
  const losses: Loss[] = []
  const inTarget = (path: string): string => underChroot(root === '/' ? '' : root, path)
  for (const queue of queues.values()) {
    const { location, acl } = queue.lines[0]!
    const [target, path] = [inTarget(queue.path), joinPath(queue.path, LOG)]
    const log = others.get(path) ?? {
      location,
      path,
      data: undefined,
      acl,
      retention: IMPLICIT_PARENT,
    }
    const batches = await missingBatchesOf(reader, target, queue)
    if (batches.length > 0 || others.has(path)) others.set(path, { ...log, sequence: undefined })
    for (const [at, { text, segments, large }] of batches.entries()) {
      const create = (name: string, data: Uint8Array, flags = 0) =>
        ({ kind: 'create', path: joinPath(target, name), data, acl: log.acl, flags }) as const
      const data = Buffer.from(text)
      const add = (name: string, operations: readonly WriteOperation[]): void => {
        const line = { location, path: joinPath(path, name), data, acl: log.acl }
        others.set(line.path, { ...line, retention: KEPT, request: { kind: 'multi', operations } })
      }
      const wireOf = (ops: readonly Op[]): WriteOperation[] =>
        ops.map((one) => operationOf(one, log.acl))
      const upload = large && uploadTo(target, large)
      for (const [index, ops] of (upload ? [upload.begin, ...upload.steps] : []).entries())
        add(`${batchName(at)}-upload-${index}`, wireOf(ops))
      const operations = upload
        ? wireOf(upload.commit)
        : segments.map((segment) => create(...segment))
      // With the batch first, the leader would limit the queue to its share of the state.
      const batch = create(`${LOG}/queue-batch-`, data, CREATE_FLAGS.persistentSequential)
      add(batchName(at), [...operations, batch])
    }
    for (const loss of batches.length > 0 ? lossesOf(queue.lines) : [])
      losses.push({ ...loss, path: inTarget(loss.path) })
  }
  return { lines: [...others.values()], losses }
}

/** An upload only creates, checks and deletes. */
function operationOf(one: Op, acl: WantedZnode['acl']): WriteOperation {
  const { kind, path } = one
  if (kind !== 'create') return { kind: kind === 'check' ? kind : 'delete', path, version: -1 }
  const data = typeof one.data === 'string' ? Buffer.from(one.data) : one.data
  return { kind, path, data, acl, flags: one.options?.ephemeral ? CREATE_FLAGS.ephemeral : 0 }
}

function bufferOf({ data = Buffer.of() }: WantedZnode): Buffer {
  return Buffer.from(data.buffer, data.byteOffset, data.length)
}

function split(lines: readonly WantedZnode[]): {
  readonly queues: ReadonlyMap<string, QueueLines>
  readonly others: Map<string, WantedZnode>
} {
  const queues = new Map<string, QueueLines>()
  for (const { path } of lines) {
    const queue = parentOf(parentOf(path))
    if (showsQueue(nameOf(parentOf(path)), nameOf(path)))
      queues.set(queue, { path: queue, lines: [] })
  }
  const others = new Map<string, WantedZnode>()
  for (const line of lines) {
    const queue = queues.get(queueOf(line.path) ?? '')
    if (queue !== undefined) queue.lines.push(line)
    // The counter of a queue's znode has counted znodes that are not copied.
    else others.set(line.path, queues.has(line.path) ? { ...line, sequence: undefined } : line)
  }
  const parents = new Set(Array.from(others.keys(), (path) => parentOf(path)))
  for (const queue of queues.keys()) {
    for (const path of FOLDERS.map((folder) => joinPath(queue, folder))) {
      const line = others.get(path)
      if (!parents.has(path) && !line?.data?.length && !line?.quota) others.delete(path)
    }
  }
  return { queues, others }
}

/** Returns the queue to whose jobs the znode belongs, if there is a queue at that path. */
function queueOf(path: string): string | undefined {
  const [parent, name] = [parentOf(path), nameOf(path)]
  if (isSegment(path)) return parent
  if (name === FAILURE) return queueOfOldJob(parent)
  const folder = nameOf(parent)
  return (folder === LOG ? hasJobs(name) : roleOf(folder, name)) ? parentOf(parent) : undefined
}

async function contentsOf({ path, lines }: QueueLines): Promise<QueueContents> {
  const now = Date.now()
  const isInLog = (line: WantedZnode): boolean =>
    nameOf(parentOf(line.path)) === LOG && hasJobs(nameOf(line.path))
  const table = tableOf(
    lines.filter(isInLog).map((line, czxid) => ({
      path: line.path,
      data: bufferOf(line),
      stat: { czxid, ctime: now },
    })),
  )
  const segments = new Map(lines.map((line) => [nameOf(line.path), bufferOf(line)]))
  const parcels = jobsOf(table).map((job) => {
    const parcel = parcelOf(job, table, segments)
    if (parcel !== undefined) return parcel
    throw badLine(
      lines[0]!.location,
      `a segment of the queue ${truncate(path)} is missing or changed`,
    )
  })
  const old = await fetchOldContents(sourceOfLines(lines, now), path)
  return joined({ parcels, pausedUntil: pauseOf(table) }, old)
}

async function missingBatchesOf(
  reader: ZnodeReader,
  target: string,
  queue: QueueLines,
): Promise<ReturnType<typeof batchesOf>> {
  const { parcels, pausedUntil } = await contentsOf(queue)
  const hash = createHash('sha256')
  for (const { path, data = Buffer.of() } of queue.lines)
    hash.update(`${nameOf(path)}/${data.length}/`).update(data)
  const prefix = `${hash.digest('hex').slice(0, 12)}-`
  const hasOldJobs = await fetchHasOldJobs(reader, target)
  const table = await fetchTable(reader, target)
  const jobs = parcels.length > 0 ? jobsOf(table) : []
  if (
    (parcels.length > 0 && hasOldJobs) ||
    jobs.some(({ version }) => !version.startsWith(prefix))
  ) {
    const message = `the queue ${truncate(target)} has other jobs already: import it under a new name, or clear it`
    throw refusalAt(queue.lines[0]!, 'NOT_EMPTY', message)
  }
  let done = 0
  for (const { version } of jobs)
    done = Math.max(done, Number.parseInt(version.slice(prefix.length)))
  const isLonger = pausedUntil > Math.max(pauseOf(table), Date.now())
  const missing = { parcels: parcels.slice(done), pausedUntil: isLonger ? pausedUntil : 0 }
  // The name of a segment must not be used twice.
  const unique = randomBytes(4).toString('hex')
  return batchesOf(missing, (count) => `${prefix}${done + count}_${unique}`)
}

async function fetchHasOldJobs(reader: ZnodeReader, queue: string): Promise<boolean> {
  for (const folder of JOB_FOLDERS) {
    const listing = await ignoreMissing(reader.children(joinPath(queue, folder)))
    if (listing?.children.some((name) => roleOf(folder, name) === 'job')) return true
  }
  return false
}
