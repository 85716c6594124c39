/**
 * Writes the large data of a call ahead of its batch, and deletes the chunks of abandoned uploads.
 * chunks.ts has the format.
 */
import { codeOf } from '../../core/base/kind.js'
import { handled } from '../../app/api/deferred.js'
import { INTERRUPTED, handledElsewhere, ignoring } from '../../app/api/ignored-errors.js'
import { op } from '../../app/api/op.js'
import type { Op } from '../../app/api/op.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { payloadBytesOf } from '../common/multis.js'
import { withParent } from '../common/parents.js'
import { CHUNK_BYTES_MAX, PLACES, chunkCountOf, chunkPath } from './chunks.js'
import { leasePath, planUpload, recordPath } from './chunks.js'
import type { ByPlace, LargeRef, Place, UploadPlan } from './chunks.js'
import { debugLogOf } from './debug-log.js'
import { batchIdOf, readLogZnode } from './log-znodes.js'
import type { LogRef, LogZnodes, ReadableLog, UploadName } from './log-znodes.js'

/** The chunks in flight. The session's other requests wait behind them. */
const WINDOW = 2
/** The multi of a chunk has up to this many paths, each with a name of up to `NAME_BYTES`. */
const PATHS_IN_STEP = 4
const NAME_BYTES = 128
const CHUNK_BYTES_MIN = 256

interface Options {
  /** Further operations for each multi ahead of the batch. They come after its first one. */
  readonly withEach?: readonly Op[] | undefined
  /** Puts all chunks into the multi of the batch, which must have space for them. */
  readonly isInline?: boolean | undefined
}

/** One try to write the chunks, under an id of its own. */
interface Attempt {
  readonly id: string
  readonly plan: UploadPlan
  /** The answer to each multi that was sent. */
  readonly sent: Promise<unknown>[]
  failure?: { readonly error: unknown }
}

/** The large data of one call. */
export class Upload {
  readonly #log: ReadableLog
  readonly #data: ByPlace<Uint8Array>
  readonly #options: Options
  readonly #chunkBytes: number
  #attempt: Attempt | undefined
  /** Resolves when the chunks of earlier attempts are deleted. */
  #discarding: Promise<void> | undefined

  constructor(log: ReadableLog, data: ByPlace<Uint8Array>, options: Options = {}) {
    const { session, path } = log
    const pathBytes = Buffer.byteLength(session.scope.prefix + path) + NAME_BYTES
    const fitting = payloadBytesOf(session) - PATHS_IN_STEP * pathBytes
    this.#log = log
    this.#data = data
    this.#options = options
    this.#chunkBytes = Math.max(Math.min(fitting, CHUNK_BYTES_MAX), CHUNK_BYTES_MIN)
  }

  /** True if the batch may follow: all chunks are sent, or one of them has failed. */
  get isSent(): boolean {
    const attempt = this.#attempt
    if (attempt === undefined) return false
    const { sent, plan, failure } = attempt
    return this.#options.isInline === true || sent.length > plan.steps.length || !!failure
  }

  /** Returns what the batch stores in place of the data. It changes with each attempt. */
  refOf(place: Place): LargeRef | undefined {
    const bytes = this.#data[place]?.length
    if (bytes === undefined) return undefined
    return { id: this.#attempt?.id ?? '', bytes, chunkBytes: this.#chunkBytes }
  }

  /**
   * Writes the chunks, a few at a time. Never rejects: `commitOps` reports a failure.
   *
   * @param isWanted The upload stops when this returns false.
   */
  async send(isWanted: () => boolean): Promise<void> {
    await this.#discarding
    if (!isWanted()) return
    const attempt = this.#start()
    await this.#sendSteps(attempt, isWanted).catch(
      (error: unknown) => (attempt.failure = { error }),
    )
  }

  async #sendSteps(attempt: Attempt, isWanted: () => boolean): Promise<void> {
    await attempt.sent[0]
    while (this.#attempt === attempt && !this.isSent && isWanted()) {
      this.#sendStep(attempt)
      await attempt.sent.at(-WINDOW)
    }
    await Promise.all(attempt.sent)
  }

  /**
   * Returns the operations for the multi of the batch.
   *
   * @throws The error of a chunk.
   */
  commitOps(): readonly Op[] {
    const { plan, failure } = this.#attempt!
    if (failure !== undefined) throw failure.error
    if (this.#options.isInline !== true) return plan.commit
    return this.#withAcl(Array.from(plan.chunks, ([path, data]) => op.create(path, data)))
  }

  /** Call this if the multi of the batch has failed, with the operation that has caused that. */
  onRefusal(cause: Op | undefined, error: unknown): void {
    if (cause && this.#attempt?.plan.commit.includes(cause)) this.#attempt.failure = { error }
  }

  /**
   * True if the upload has failed with that error, and another attempt can succeed: the lease has
   * ended with its session, or the log was deleted meanwhile.
   */
  isLost(error: unknown): boolean {
    const { failure, sent = [] } = this.#attempt ?? {}
    if (failure === undefined || failure.error !== error) return false
    // The unknown outcome of a chunk is not that of the call.
    if (codeOf(error) === 'OUTCOME_UNKNOWN') return true
    return codeOf(error) === 'NO_NODE' && sent.length > 1
  }

  /** Call this when the batch is written. */
  onCommit(): void {
    this.#attempt = undefined
  }

  /**
   * Deletes the chunks, unless their batch was written. `send` then begins again. Never rejects.
   */
  discard(): Promise<void> | undefined {
    const attempt = this.#attempt
    this.#attempt = undefined
    if (attempt?.sent.length) this.#discarding = this.#abandon(attempt)
    return this.#discarding
  }

  async #abandon({ id, sent }: Attempt): Promise<void> {
    const { session, path } = this.#log
    const endJob = session.jobs.begin({ name: `a write to ${path}` })
    const counts: Partial<Record<Place, number>> = {}
    for (const place of PLACES) counts[place] = chunkCountOf(this.refOf(place) ?? NO_DATA)
    debugLogOf(this.#log).debug('%s: deletes the chunks of a large value that was not stored', path)
    await Promise.all(sent.map((one) => one.catch(handledElsewhere)))
    await send(session, [op.delete(leasePath(this.#log, id))])
      .catch(ignoring('end an upload', 'NO_NODE'))
      .then(() => deleteUpload({ ...this.#log, session: session.current }, id, counts))
      .catch(ignoring('delete the chunks of an upload', 'NO_AUTH', INTERRUPTED))
      .finally(endJob)
  }

  #start(): Attempt {
    const { session, path } = this.#log
    // An import keeps the ids of a store's chunks, and two ensembles can have the same session ids.
    const id = batchIdOf(session) + Math.trunc(Math.abs(session.clock.wall())).toString(36)
    const plan = planUpload(this.#log, id, this.#data, this.#chunkBytes)
    const attempt: Attempt = (this.#attempt = { id, plan, sent: [] })
    if (this.#options.isInline === true) return attempt
    debugLogOf(this.#log).debug('%s: uploads a large value (chunks: %d)', path, plan.steps.length)
    const begin = (): Promise<unknown> => this.#send(plan.begin)
    attempt.sent.push(handled(session.scope.held.overtake(() => withParent(session, path, begin))))
    return attempt
  }

  #sendStep({ plan, sent }: Attempt): void {
    sent.push(handled(this.#send(plan.steps[sent.length - 1]!)))
  }

  async #send(ops: readonly Op[]): Promise<unknown> {
    return send(
      this.#log.session,
      this.#withAcl(ops).toSpliced(1, 0, ...(this.#options.withEach ?? [])),
    )
  }

  #withAcl(ops: readonly Op[]): Op[] {
    const acl = this.#log.source.childAcl()
    return ops.map((one) =>
      one.kind === 'create' ? op.create(one.path, one.data, { ...one.options, acl }) : one,
    )
  }
}

const NO_DATA = { bytes: 0, chunkBytes: 1 }

/** Returns the ids of the uploads that have a record, but no lease. */
export function abandonedIn(names: Iterable<UploadName>): string[] {
  const all = [...names]
  const leased = new Set(all.flatMap(({ role, id }) => (role === 'lease' ? id : [])))
  return all.flatMap(({ id }) => (leased.has(id) ? [] : id))
}

/**
 * Deletes the chunks and the records of the abandoned uploads.
 *
 * @param znodes The local znodes, at one point in time.
 */
export async function deleteAbandoned(log: LogRef, { uploads }: LogZnodes): Promise<void> {
  const deleting = abandonedIn(uploads).map(async (id) => {
    const counts = readLogZnode(log.session, recordPath(log, id), (all: ByPlace<number>) => all)
    debugLogOf(log).debug('%s: deletes the chunks of a writer that has ended', log.path)
    await deleteUpload(log, id, counts)
  })
  await Promise.all(deleting)
}

/**
 * The lease must be gone. Each deletion checks the record, so it has no effect if the batch was
 * written. It is unknown how many of the chunks exist.
 */
async function deleteUpload(log: LogRef, id: string, counts: ByPlace<number>): Promise<void> {
  const record = recordPath(log, id)
  const remove = (path: string): Promise<unknown> =>
    send(log.session, [op.check(record), op.delete(path)]).catch(
      ignoring('delete a znode of an upload', 'NO_NODE'),
    )
  const paths = PLACES.flatMap((place) =>
    Array.from({ length: counts[place] ?? 0 }, (_, index) => chunkPath(log, place, id, index)),
  )
  await Promise.all(paths.map(remove))
  await remove(record)
}

/** The calls that wait in a log must keep waiting. */
function send(session: Coordinator, ops: readonly Op[]): Promise<unknown> {
  return session.scope.held.overtake(() => session.patient.multi(ops))
}
