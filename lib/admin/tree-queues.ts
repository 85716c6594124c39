/**
 * Finds the queues during a scan of a replica's tree, and surveys them. It checks no ACLs, and
 * needs no leader.
 *
 * A long queue is read from the session's copy, which follows each batch. But each such copy has a
 * watch and a timer, and a program may have a queue for each user. So the table of a short queue is
 * built from the tree whenever its log has changed, as is one that no session may read.
 */
import { chunkName, collectChunks } from '../recipes/log/chunks.js'
import type { LargeRef } from '../recipes/log/chunks.js'
import { READ_REFUSED, ignore } from '../app/api/ignored-errors.js'
import type { Session } from '../app/session/session.js'
import type { WholeState, ZnodeEntry } from '../app/view/whole-state.js'
import { joinPath, nameOf } from '../core/protocol/path.js'
import {
  ZXID_POSITIONS,
  asLogData,
  parseLogData,
  parseUploadName,
  parseZnodeName,
} from '../recipes/log/log-znodes.js'
import type { CheckpointHead, CommandBatch, ParsedName } from '../recipes/log/log-znodes.js'
import { OpenQueue } from '../recipes/queue/stored/open-queue.js'
import { queueOfWorker } from '../recipes/queue/stored/worker-format.js'
import { checkVersion, withLargeCommand } from '../recipes/queue/table/commands.js'
import type { StoredCommands } from '../recipes/queue/table/commands.js'
import type { Head, Row } from '../recipes/queue/table/job-records.js'
import { JobTable } from '../recipes/queue/table/job-table.js'
import { SCRAPE_INTERVAL_MS_MAX, addTimer, extrasOf, localTableOf } from './queue-figures.js'
import { surveyQueue, surveyTable } from './queue-figures.js'
import type { FoundExtras, Survey } from './queue-figures.js'
import { LOG, queueOf, queueOfTimer, queueToConvert } from './queue-paths.js'
import { inSlices } from './slices.js'

/** The table of such a log is built within a few ms. */
const SHORT_LOG_BYTES = 128 * 1024
/** A scan keeps at most this many tables for the next one, because each takes some KiB. */
const KEPT_MAX = 10_000

interface Found {
  readonly extras: FoundExtras
  logBytes: number
  needsConversion?: true
}

/** By the stat of the log, which is another object after each change of its children. */
const tables = new WeakMap<ZnodeEntry['stat'], Promise<JobTable>>()

export class TreeQueues {
  readonly #znodes: WholeState['znodes']
  readonly #wall: () => number
  readonly #session: Session | undefined
  readonly #found = new Map<string, Found>()
  #kept = 0

  constructor(znodes: WholeState['znodes'], wall: () => number, session: Session | undefined) {
    this.#znodes = znodes
    this.#wall = wall
    this.#session = session
  }

  get paths(): Iterable<string> {
    return this.#found.keys()
  }

  /** Call this for each znode. */
  add(path: string, { data }: ZnodeEntry): void {
    const queue = queueOf(path, data)
    if (queue === undefined) return
    const found = this.#found.get(queue) ?? { extras: {}, logBytes: 0 }
    this.#found.set(queue, found)
    const { extras } = found
    const name = parseZnodeName(nameOf(path))
    if (queueOfWorker(path) !== undefined) extras.workers = (extras.workers ?? 0) + 1
    else if (queueOfTimer(path) !== undefined) addTimer(extras, nameOf(path), this.#wall())
    else if (queueToConvert(path) !== undefined) found.needsConversion = true
    else if (parseUploadName(nameOf(path))) found.logBytes += data?.length ?? 0
    // Only a session's copy knows the order of batches without sequence numbers.
    else if (name) found.logBytes += name.position < ZXID_POSITIONS ? (data?.length ?? 0) : Infinity
  }

  /** Resolves with `undefined` if the znodes are damaged, or are not converted yet. */
  async survey(path: string): Promise<Survey | undefined> {
    const { extras = {}, logBytes = 0, needsConversion } = this.#found.get(path) ?? {}
    if (needsConversion && this.#session?.state !== 'connected') return undefined
    try {
      let survey: Survey | undefined
      if (needsConversion || logBytes > SHORT_LOG_BYTES) survey = await this.#surveyCopy(path)
      if (!needsConversion) survey ??= await this.#surveyTree(path)
      if (survey === undefined) return undefined
      return { ...survey, figures: { ...survey.figures, ...extrasOf(extras, survey.isPaused) } }
    } catch (error) {
      return ignore(error, 'read the jobs of a queue', 'BAD_DATA', 'QUOTA_EXCEEDED', 'NOT_EMPTY')
    }
  }

  /** Resolves with `undefined` if no session can read the queue. */
  async #surveyCopy(path: string): Promise<Survey | undefined> {
    if (this.#session === undefined) return undefined
    try {
      const queue = OpenQueue.of(this.#session.whole, path)
      queue.unusedMs = SCRAPE_INTERVAL_MS_MAX
      return await surveyQueue(queue, await localTableOf(queue))
    } catch (error) {
      return ignore(error, 'read a queue through a session', READ_REFUSED, 'TimeoutError')
    }
  }

  async #surveyTree(queue: string): Promise<Survey> {
    const znodes = this.#znodes
    const path = joinPath(queue, LOG)
    const stat = znodes.get(path)?.stat
    const building = (stat && tables.get(stat)) ?? buildTable(znodes, path)
    if (stat !== undefined && this.#kept++ < KEPT_MAX) tables.set(stat, building)
    const table = await building
    const now = Math.max(this.#wall() + table.shiftMs, table.time)
    return surveyTable(queue, table, now, (owner) => !znodes.has(joinPath(path, `owner-${owner}`)))
  }
}

/** Applies the newest checkpoint and the later batches, as they are at the time of the call. */
async function buildTable(znodes: WholeState['znodes'], log: string): Promise<JobTable> {
  const names = (znodes.get(log)?.childNames ?? []).flatMap((name) => parseZnodeName(name) ?? [])
  const base = names.reduce(
    (max, { role, position }) => (role === 'head' ? Math.max(max, position) : max),
    -1,
  )
  const parts = names
    .filter(({ role, position }) => (role === 'batch' ? position > base : position === base))
    .filter(({ kind, role }) => kind === 'queue' && role !== 'lock')
    .sort((left, right) => left.position - right.position || partOf(left) - partOf(right))
    .map(({ name, role }) => {
      const path = joinPath(log, name)
      const { data = new Uint8Array(), ctime } = znodes.get(path)!
      return { path, role, data, ctime }
    })
  const chunks = new Map<string, Uint8Array | undefined>()
  for (const name of znodes.get(log)?.childNames ?? [])
    if (parseUploadName(name)) chunks.set(name, znodes.get(joinPath(log, name))!.data)
  const readChunks = (ref: LargeRef): Uint8Array[] | undefined =>
    collectChunks(ref, (index) => chunks.get(chunkName('queue', ref.id, index)))
  const table = new JobTable()
  const apply = ({ role, data, ctime }: (typeof parts)[number]): void => {
    const content = parseLogData(Buffer.from(data).toString())
    if (role === 'batch') {
      const { commands, seen } = content as CommandBatch<StoredCommands>
      return void table.apply(withLargeCommand(commands, readChunks), ctime, String(seen))
    }
    const { items, version, time, shiftMs, lastNumber } = content as CheckpointHead<Row> & Head
    for (const item of items) if (!('results' in item)) table.load(item)
    if (role !== 'head') return
    checkVersion(version)
    Object.assign(table, { time, shiftMs, lastNumber })
  }
  await inSlices(parts, (part) => asLogData(part.path, () => apply(part)), 1)
  return table
}

/** The head has the last rows of its checkpoint. */
function partOf({ name, role }: ParsedName): number {
  return role === 'part' ? Number(name.slice(name.lastIndexOf('-') + 1)) : Number.MAX_SAFE_INTEGER
}
