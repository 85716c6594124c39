/**
 * Lets several processes add to one number at the same time.
 *
 * With a compare-and-set alone, the process with the lowest latency to the leader would always succeed, and the others
 * never. So each process writes its addition into a queue. The first process in the queue applies all queued additions:
 * one transaction sets the number and writes each sum into the queue.
 */
import { codeOf } from '../../core/base/kind.js'
import { onAbort } from '../../app/api/abort.js'
import { badArguments } from '../../app/api/arguments.js'
import { op } from '../../app/api/op.js'
import { outcomeUnknown } from '../../app/api/refusal.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { abortable } from '../common/requests.js'
import { contendersOf } from '../common/contenders.js'
import { enter, leave } from '../common/entry.js'
import { inSessions } from '../common/session-life.js'
import { observe } from '../common/persistent-watch.js'
import type { Stat, WatchEvent } from '../common/persistent-watch.js'
import { LABEL } from '../common/znode-names.js'

/** A process waits this many round trips per addition queued ahead of its own. Then it applies them all itself. */
const PATIENCE_ROUNDS = 3
/** The greatest number of additions in one transaction. */
const ADDITIONS_MAX = 500
/**
 * Each queued addition is a znode that holds the amount. The process that applies the addition overwrites the amount
 * with `=` and the sum. If the sum is not a safe integer, it writes `!` and the current value instead.
 */
const SUM = '='
const REFUSED = '!'
/** Stands for an answer that could not be read. */
const UNREAD = '?'

/** The counter's value in this process's copy of the tree. */
export interface Count {
  readonly value: number
  /** The stat of the number's znode; `null` if it does not exist. */
  readonly stat: Stat | null
}

export interface SharedNumber {
  readonly session: Coordinator
  /** The path of the counter's znode. */
  readonly path: string
  /** The czxid of the counter's znode. It distinguishes the counter from a later one at the same path. */
  readonly czxid: number
  readonly read: () => Count
}

/** True if other processes are adding to the number now, as far as this process sees. */
export function isShared({ session, czxid }: Pick<SharedNumber, 'session' | 'czxid'>): boolean {
  const queue = queueOf(czxid)
  if (session.local.existsSync(queue) === null) return false
  return session.local
    .getChildrenSync(queue)
    .children.some((name) => !name.startsWith(`${session.id}-`))
}

/**
 * @returns The sum; `undefined` if nothing was added, because the number's znode is gone or the session may not write
 *   to the queue.
 * @throws TypeError (`BAD_ARGUMENTS`) if the sum is not a safe integer.
 * @throws ZooKeeperError `OUTCOME_UNKNOWN` if the call is aborted, the session is closed or its end is learned from a
 *   snapshot, or the addition's znode is deleted. Another process may have applied the addition.
 */
export async function addThroughQueue(
  tally: SharedNumber,
  n: number,
  signal: AbortSignal | undefined,
): Promise<number | undefined> {
  const adding = async (): Promise<number | undefined> => {
    // An addition is tried in the next session only if it certainly was not applied.
    const outcome = await inSessions(tally.session, { signal }, (session) =>
      add({ ...tally, session }, n).catch((error: unknown) => {
        if (codeOf(error) === 'SESSION_EXPIRED') throw error
        return { error }
      }),
    )
    if (typeof outcome === 'object') throw outcome.error
    return outcome
  }
  if (signal === undefined) return adding()
  const abort = new AbortController()
  const stop = onAbort(signal, () => {
    abort.abort(outcomeUnknown('aborted, but the queued addition may be applied', signal.reason))
  })
  try {
    return await abortable(adding(), abort.signal, () => undefined)
  } finally {
    stop()
  }
}

export function unsafe(value: number, n: number): Error {
  return badArguments(
    `cannot add ${n} to the counter's value ${value}: the sum is not a safe integer`,
  )
}

async function add(tally: SharedNumber, n: number): Promise<number | undefined> {
  const { session, czxid } = tally
  const queue = queueOf(czxid)
  // The answer is deleted with the session. This watch keeps it, in case the session ends before the answer is read.
  const answers = new Map<string, string>()
  const onEvent = ({ type, path }: WatchEvent): void => {
    if (type === 'NodeDeleted' || !path.startsWith(`${queue}/${session.id}-`)) return
    try {
      // After a snapshot even a new znode can have its answer.
      if (session.local.existsSync(path)?.version !== 0) answers.set(path, answerTo(session, path))
    } catch {
      answers.set(path, UNREAD)
    }
  }
  const stop = observe(session, queue, 'persistentRecursive', { onEvent, onEnd: () => undefined })
  let own: string | undefined
  try {
    own = await writeAddition(session, queue, n)
    return own === undefined ? undefined : await awaitSum(tally, own, n)
  } catch (error) {
    const end = session.endReason
    if (end === undefined || codeOf(error) === 'BAD_ARGUMENTS') throw error
    const answer = own === undefined ? undefined : answers.get(own)
    const sum = sumIn(answer ?? '', n)
    if (sum !== undefined) return sum
    // After a snapshot the error has a cause. The watch may then have missed the answer.
    const isCertain = codeOf(end) === 'SESSION_EXPIRED' && end.cause === undefined
    if (isCertain && answer === undefined) throw end
    throw outcomeUnknown(
      'the session ended, but the addition to the counter may have been applied',
      end,
    )
  } finally {
    stop()
    if (own !== undefined) leave(session, own).catch(() => undefined)
  }
}

/** Waits until a process has applied the queued addition `own`. Returns `undefined` if the number's znode is gone. */
async function awaitSum(tally: SharedNumber, own: string, n: number): Promise<number | undefined> {
  const { session, czxid, read } = tally
  for (let round = 0; ; round += 1) {
    const sum = sumIn(answerTo(session, own), n)
    if (sum !== undefined) return sum
    const { value, stat } = read()
    if (stat === null) return undefined
    const before = additionsIn(session, queueOf(czxid)).findIndex(({ path }) => path === own)
    // Normally the first process in the queue applies all additions. That process may be blocked, so this process
    // applies them itself after `PATIENCE_ROUNDS` round trips per addition ahead of its own.
    if (before * PATIENCE_ROUNDS <= round) await addAll(tally, value, stat.version)
    else await session.patient.sync()
  }
}

/** @returns `undefined` if the addition of `n` has no answer yet. */
function sumIn(answer: string, n: number): number | undefined {
  if (answer.startsWith(REFUSED)) throw unsafe(Number(answer.slice(REFUSED.length)), n)
  return answer.startsWith(SUM) ? Number(answer.slice(SUM.length)) : undefined
}

function queueOf(czxid: number): string {
  return `/counters/${czxid}`
}

/** Queues the addition of `n`. Returns the path of its znode; `undefined` if an ACL or a quota forbids the create. */
async function writeAddition(
  session: Coordinator,
  queue: string,
  n: number,
): Promise<string | undefined> {
  try {
    const options = { session, path: queue, label: LABEL.addition, data: String(n) }
    return (await enter(options, undefined)).path
  } catch (error) {
    if (codeOf(error) === 'NO_AUTH' || codeOf(error) === 'QUOTA_EXCEEDED') return undefined
    throw error
  }
}

/** Returns the data of the addition's znode. */
function answerTo(session: Coordinator, own: string): string {
  if (session.local.existsSync(own) === null)
    throw outcomeUnknown(
      `the counter addition queued at ${own} was deleted; it may have been applied`,
    )
  return session.local.getDataSync(own, { encoding: 'utf8' }).data
}

/** Returns the additions that no process has applied or refused yet. */
function additionsIn(session: Coordinator, queue: string): { path: string; n: number }[] {
  return contendersOf(session, queue, [LABEL.addition]).flatMap(({ path }) => {
    const n = Number(session.local.getDataSync(path, { encoding: 'utf8' }).data)
    return Number.isSafeInteger(n) ? [{ path, n }] : []
  })
}

/**
 * Applies the queued additions in one transaction, which fails if the number or an addition has changed meanwhile. Then
 * the first process in the queue tries again.
 */
async function addAll(
  { session, path, czxid }: SharedNumber,
  before: number,
  version: number,
): Promise<void> {
  let value = before
  const additions = additionsIn(session, queueOf(czxid)).slice(0, ADDITIONS_MAX)
  const answers = additions.map(({ path: addition, n }) => {
    const isSafe = Number.isSafeInteger(value + n)
    if (isSafe) value += n
    return op.setData(addition, `${isSafe ? SUM : REFUSED}${value}`, 0)
  })
  try {
    await session.patient.multi([op.setData(path, String(value), version), ...answers])
  } catch (error) {
    if (codeOf(error) !== 'BAD_VERSION' && codeOf(error) !== 'NO_NODE') throw error
  }
}
