/**
 * Batches many small multis, the "parts", into one request in which each part can fail alone
 * (`Parts` in core/protocol/request.ts). A part is either a "write", which is always attempted, or
 * a "choice": one of several candidates of which only the first few that succeed are applied. A
 * choice creates one ephemeral, into which the leader may write a fencing token.
 *
 * ZooKeeper's protocol lacks that request. So a client merges the writes into ordinary multis, and
 * sends each choice as a request of its own.
 */
import { MULTI_OPERATIONS_MAX } from '../../core/base/limits.js'
import type { OperationResult, Parts } from '../../core/protocol/request.js'
import type { Op } from '../../app/api/op.js'
import { INTERRUPTED, handledElsewhere, ignore } from '../../app/api/ignored-errors.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { OPERATION_BYTES, RECEIPT_OPERATIONS, payloadBytesOf } from './multis.js'

export type Results = readonly OperationResult<Coordinator['id']>[]

/** Adds a part to a batch. Resolves with the results of the operations that are not checks. */
export type Write = (ops: readonly Op[]) => Promise<Results>

export interface Part {
  /** At least one of the operations is not a check. */
  readonly ops: readonly Op[]
  /**
   * True if the part must not be merged into an ordinary multi with others. If another part failed
   * that multi, this part would be retried after later requests.
   */
  readonly mustKeepOrder?: boolean | undefined
  /** Gets the results of the operations that are not checks. */
  onApplied(results: Results): void
  /**
   * Sends the part as a request of its own, whose error shows why the part fails. Must not reject.
   */
  sendAlone(): Promise<void>
}

/**
 * Applies all `writes`, and then the first `wanted` of the `choices` that succeed. Each write that
 * fails is retried alone. If no choice has succeeded, the first `wanted` choices are retried alone
 * too. Never rejects.
 *
 * @param session A session that does not resume.
 * @param writesTokens As in `Parts`.
 */
export async function sendBatch(
  session: Coordinator,
  writes: readonly Part[],
  choices: readonly Part[] = [],
  wanted: number = 0,
  writesTokens: boolean = false,
): Promise<void> {
  if (session.access.sendParts === undefined || writes.length + choices.length === 1) {
    const requests = splitIntoRequests(
      session,
      writes.filter((part) => part.mustKeepOrder !== true),
    )
    for (const part of writes) if (part.mustKeepOrder === true) requests.push([part])
    // Each choice needs a zxid of its own.
    requests.push(...choices.slice(0, wanted).map((choice) => [choice]))
    return void (await Promise.all(requests.map((parts) => sendAtomically(session, parts))))
  }
  const requests = splitIntoRequests(session, writes)
  const [offered = []] = splitIntoRequests(session, choices)
  const isShared = splitIntoRequests(session, [...(requests.at(-1) ?? []), ...offered]).length === 1
  const last = (isShared && requests.pop()) || []
  const sending = requests.map((parts) => sendParts(session, parts, [], { wanted: 0 }))
  if (last.length + offered.length > 0)
    sending.push(sendParts(session, last, offered, { wanted, writesTokens }))
  await Promise.all(sending)
}

async function sendParts(
  session: Coordinator,
  writes: readonly Part[],
  choices: readonly Part[],
  { wanted, writesTokens }: Pick<Parts, 'wanted' | 'writesTokens'>,
): Promise<void> {
  const all = [...writes, ...choices]
  const sizes = all.map(({ ops }) => ops.length)
  const parts = { sizes, firstChoice: writes.length, wanted, writesTokens }
  let results: Results = []
  try {
    results = await session.access.sendParts!(opsOf(all), parts)
  } catch (error) {
    // The session has ended, or a path is too long. Each part gets its error when it is retried
    // alone.
    ignore(error, 'send a batch', 'BAD_ARGUMENTS', INTERRUPTED)
  }
  const applied = distribute(all, results)
  const failed = writes.filter((part) => !applied.has(part))
  if (!choices.some((part) => applied.has(part))) failed.push(...choices.slice(0, wanted))
  if (failed.length > 0) await Promise.all(failed.map((part) => part.sendAlone()))
}

/**
 * Sends the parts as one ordinary, atomic multi. If the multi fails, retries each part alone, which
 * then gets its own error.
 */
async function sendAtomically(session: Coordinator, parts: readonly Part[]): Promise<void> {
  const results =
    parts.length > 1 ? await session.patient.multi(opsOf(parts)).catch(handledElsewhere) : undefined
  if (results === undefined) await Promise.all(parts.map((part) => part.sendAlone()))
  else distribute(parts, withoutChecks(results))
}

export function withoutChecks<T extends { readonly kind: string }>(all: readonly T[]): T[] {
  return all.filter(({ kind }) => kind !== 'check')
}

/**
 * Passes each applied part its results, and returns the applied parts. A part that was not applied
 * has at most a `check` result.
 */
function distribute(parts: readonly Part[], results: Results): Set<Part> {
  const applied = new Set<Part>()
  let at = 0
  for (const part of parts) {
    if ((results[at]?.kind ?? 'check') === 'check') at += 1
    else {
      part.onApplied(results.slice(at, (at += withoutChecks(part.ops).length)))
      applied.add(part)
    }
  }
  return applied
}

function opsOf(parts: readonly Part[]): Op[] {
  const all: Op[] = []
  for (const { ops } of parts) all.push(...ops)
  return all
}

/** Divides the parts into requests that a server accepts. */
function splitIntoRequests(session: Coordinator, parts: readonly Part[]): Part[][] {
  if (parts.length < 2) return parts.map((part) => [part])
  const { prefix } = session.scope
  const payloadBytes = payloadBytesOf(session)
  const requests: Part[][] = []
  let [count, bytes] = [Infinity, 0]
  for (const part of parts) {
    let ownBytes = 0
    // A code unit takes up to three bytes.
    for (const op of part.ops) {
      const dataBytes = 'data' in op && op.data ? Buffer.byteLength(op.data) : 0
      ownBytes += OPERATION_BYTES + 3 * (prefix.length + op.path.length) + dataBytes
    }
    count += part.ops.length
    bytes += ownBytes
    if (count > MULTI_OPERATIONS_MAX - RECEIPT_OPERATIONS || bytes > payloadBytes) {
      requests.push([])
      count = part.ops.length
      bytes = ownBytes
    }
    requests.at(-1)!.push(part)
  }
  return requests
}
