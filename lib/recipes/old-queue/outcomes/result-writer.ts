/**
 * Adds the record of a completed job to the multi that removes the job. If the record makes that
 * multi fail, it is sent with a smaller record, and then without one, so the job never runs again.
 */
import { codeOf, reasonOf } from '../../../core/base/kind.js'
import { joinPath } from '../../../core/protocol/path.js'
import { implicitParentOptions } from '../../../core/protocol/retention.js'
import { ZooKeeperError } from '../../../core/protocol/zookeeper-error.js'
import { INTERRUPTED, handledElsewhere, ignoring } from '../../../app/api/ignored-errors.js'
import { op } from '../../../app/api/op.js'
import type { Op } from '../../../app/api/op.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import { payloadBytesOf } from '../../common/multis.js'
import { encodeValue } from '../../../app/api/value-text.js'
import type { Claim } from '../index/claim.js'
import type { QueueItem } from '../dequeuing/queue-item.js'
import { logJob } from '../queue-log.js'
import { COMPLETED, completedPath, completionLine } from '../znodes/outcome-format.js'
import { createdAtOf, idAndKeyOf } from '../znodes/queue-format.js'
import { completionOf } from '../dequeuing/locked-item.js'
import { changeInOrder } from '../producing/call-order.js'

/** Above this share of the tree's size limit, only small records are stored. */
const STATE_SHARE = 0.75
const TIGHT_BYTES_MAX = 8192
const REASON_LENGTH_MAX = 200
/** A client assumes for this long that the folder exists, because its last record stays longer. */
const FOLDER_KNOWN_MS = 500
/** The errors that a record can cause in a multi which would succeed without it. */
const REFUSALS: readonly unknown[] = ['QUOTA_EXCEEDED', 'DATA_TOO_LARGE', 'NO_AUTH']

/** Sends the multi that removes a job, with `record` as its last operations. */
export type Removal = (record: readonly Op[]) => Promise<unknown>
/** Completes one job through `remove`, which it may call several times. */
export type Complete = (remove: Removal) => Promise<unknown>

/** For a consumer without `keepCompleted`. */
export const withoutRecord: Complete = (remove) => remove([])

type Item = QueueItem<Coordinator>

interface JobRecord {
  readonly ops: readonly Op[]
  /** Why the record lacks the result. */
  readonly reason?: string
}

export class ResultWriter {
  readonly #queueSession: Coordinator
  readonly #onError: (error: unknown, item: Item) => void
  #folderKnownUntil = -Infinity

  /** @param queueSession The session of the `Queue`, which may resume after an expiry. */
  constructor(queueSession: Coordinator, onError: (error: unknown, item: Item) => void) {
    this.#queueSession = queueSession
    this.#onError = onError
  }

  /** Serializes the result at once, because the program may change it. */
  prepare(item: Item, result: unknown): Complete {
    const record = recordOf(item, result)
    return (remove) => this.#protect(item, this.#complete(item, record, remove))
  }

  async #complete(item: Item, record: JobRecord, remove: Removal): Promise<void> {
    this.#createFolder(item.place.claim)
    const refusal = await refusalOf(remove(record.ops))
    if (refusal !== undefined) {
      const small = smallRecordOf(item, refusal)
      if (await refusalOf(remove(small.ops))) await remove([])
    }
    const reason = record.reason ?? refusal
    if (reason === undefined) return
    logJob(item.place.claim, 'is completed without its result')
    const message = `the job is completed, but its result was not stored: ${reason}`
    this.#onError(new ZooKeeperError('NO_RESULT', message, { path: item.path }), item)
  }

  /**
   * A completion may take several requests. So later calls for its id wait, and `close` sends it
   * once more without a record, which just fails if the job is gone.
   */
  #protect({ place }: Item, completing: Promise<void>): Promise<void> {
    const { session, queue, item, path } = place.claim
    const target = { session: this.#queueSession, queue, signal: undefined }
    if (item.idMarker !== undefined)
      changeInOrder(target, item.idMarker, () => completing).catch(handledElsewhere)
    const onClose = (): void => {
      session.patient
        .multi(completionOf(place))
        .catch(ignoring('complete a job', 'NO_NODE', 'BAD_VERSION', INTERRUPTED))
    }
    return completing.finally(session.jobs.begin({ name: `the item ${path}`, onClose }))
  }

  /** Saves a refused completion, whose result `close` would drop. */
  #createFolder({ session, queue }: Claim): void {
    const [folder, now] = [joinPath(queue, COMPLETED), session.clock.mono()]
    if (session.access.has(folder) === true || now < this.#folderKnownUntil) return
    this.#folderKnownUntil = now + FOLDER_KNOWN_MS
    session.patient
      .create(folder, '', implicitParentOptions())
      .catch(ignoring('create the folder of completed jobs', 'NODE_EXISTS', 'NO_NODE', INTERRUPTED))
  }
}

function recordOf(item: Item, result: unknown): JobRecord {
  const {
    claim: { session },
    stored,
  } = item.place
  const isTight = (session.access.stateBytes ?? 0) > STATE_SHARE * session.origin.stateLimitBytes()
  const fields = { ...fieldsOf(item), ...item.progressFields() }
  const bytesMax = isTight ? TIGHT_BYTES_MAX : payloadBytesOf(session)
  const withData = (line: Buffer): Op[] =>
    creationOf(item, line.length + stored.length > bytesMax ? line : Buffer.concat([line, stored]))
  let reason: string
  try {
    const line = completionLine(fields, result === undefined ? undefined : encodeValue(result))
    if (line.length <= bytesMax) return { ops: withData(line) }
    reason = `its record must have at most ${bytesMax} bytes, not ${line.length}`
    if (isTight) reason = `the state is three quarters full, so ${reason}`
  } catch (error) {
    reason = reasonOf(error).slice(0, REASON_LENGTH_MAX)
  }
  return { ops: withData(completionLine({ ...fields, error: reason })), reason }
}

function smallRecordOf(item: Item, reason: string): JobRecord {
  const line = completionLine({ ...fieldsOf(item), error: reason })
  return { ops: creationOf(item, line), reason }
}

function fieldsOf({ place, attempt }: Item): Parameters<typeof completionLine>[0] {
  const { claim, metadata, marker, stat, lockedAt } = place
  const createdAt = createdAtOf(claim.item, marker ?? stat)
  return {
    // By this beginning, the leader recognizes a result without searching the line.
    evict: true,
    createdAt,
    ...idAndKeyOf(claim.item, metadata),
    priority: claim.item.priority,
    attempts: attempt,
    startedAt: lockedAt,
  }
}

function creationOf({ place: { claim, marker, stat } }: Item, data: Buffer): Op[] {
  const first = marker ?? stat
  // The leader evicts only a result whose name has the `createdAt` of its record.
  const identity = { ctime: createdAtOf(claim.item, first), czxid: first.czxid }
  return [op.create(completedPath(claim.queue, claim.item.idMarker, identity), data)]
}

/** Resolves with the reason if the record may have failed the write, and otherwise like it. */
async function refusalOf(writing: Promise<unknown>): Promise<string | undefined> {
  try {
    return void (await writing)
  } catch (error) {
    if (!REFUSALS.includes(codeOf(error))) throw error
    return `the write was refused with ${codeOf(error)}`
  }
}
