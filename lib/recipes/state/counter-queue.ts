/**
 * Lets several processes add to one `Counter` at the same time, without starvation.
 *
 * With a compare-and-set alone, the process with the lowest latency to the leader would always
 * succeed, and the others never. So each process writes its addition as a znode into a queue. The
 * first process in the queue applies all queued additions: one transaction sets the counter and
 * writes each addition's *answer*, the resulting sum, into that addition's znode.
 *
 * Nobody may add on behalf of a session that must not write the counter. So a counter that an ACL
 * protects has a separate queue, whose ACL admits only the counter's writers. Anybody can create a
 * znode of that name, so each process checks the queue's ACL.
 *
 * A replica watches the whole queue. A client watches only its own addition and the one before it,
 * because a thousand clients would otherwise each read every addition.
 */
import { codeOf } from '../../core/base/kind.js'
import { onAbort } from '../../app/api/abort.js'
import { INTERRUPTED, SESSION_ENDED, ignore, ignoring } from '../../app/api/ignored-errors.js'
import { Log } from '../../app/api/log.js'
import { checkUnchanged, op } from '../../app/api/op.js'
import { outcomeUnknown } from '../../app/api/refusal.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import type { Acl } from '../../core/protocol/acl.js'
import { PERMS } from '../../core/protocol/acl.js'
import { payloadBytesOf } from '../common/multis.js'
import { abortable, checkAfterWrite } from '../common/requests.js'
import { contendersAmong, contendersOf, withAnyNumber } from '../common/contenders.js'
import { enter, deleteOwn } from '../common/contender-znodes.js'
import { inSessions } from '../common/session-lifecycle.js'
import { persistentWatch } from '../common/persistent-watch.js'
import type { Stat, WatchEvent } from '../common/persistent-watch.js'
import {
  childrenOf,
  fetchChildren,
  fetchTexts,
  mirrored,
  textOf,
  unlessGone,
} from '../common/reads.js'
import type { Znode } from '../common/reads.js'
import { onChange, waitFor } from '../common/wait-for.js'
import { LABEL } from '../common/znode-names.js'

const log = new Log('config')

/**
 * A process waits this many round trips per addition queued ahead of its own. Then it applies them
 * all itself.
 */
const TAKEOVER_ROUNDS = 3
/** A client waits this many times as long, because a client must read before it writes. */
const CLIENT_FACTOR = 3
/**
 * A round trip that took longer may have included an election, and says nothing about the next
 * ones.
 */
const ROUND_TRIP_MS_MAX = 50
/** The greatest number of additions in one transaction. */
const ADDITIONS_MAX = 500
/** More than the bytes that one addition takes in that transaction, without a chroot. */
const ADDITION_BYTES = 128
/**
 * Each queued addition is a znode that holds the amount. The process that applies the addition
 * overwrites the amount with `=` and the sum. If the sum is not a safe integer, it writes `!` and
 * the current value instead.
 */
const SUM = '='
const REFUSED = '!'
/** Stands for an answer that could not be read. */
const UNREAD = '?'

/** The counter's value in this process's copy of the tree. */
export interface Count {
  readonly value: number
  /** The stat of the counter's znode; `null` if it does not exist. */
  readonly stat: Stat | null
}

export interface CounterRef {
  readonly session: Coordinator
  /** The path of the counter's znode. */
  readonly path: string
  /**
   * The czxid of the counter's znode. It distinguishes the counter from a later one at the same
   * path.
   */
  readonly czxid: number
  /** The version of that znode's ACL. */
  readonly aversion: number
  /**
   * The identities that may write the counter, as an ACL with all permissions; `undefined` if
   * everybody may write.
   */
  readonly writers: readonly Acl[] | undefined
  readonly parse: (found: Znode<string> | undefined) => Count
}

interface Queued {
  readonly path: string
  readonly n: number
}

type AclVersion = Pick<CounterRef, 'czxid' | 'aversion'>

/**
 * True if other sessions have queued additions for the counter now, as far as this replica sees.
 */
export function isContended(session: Coordinator, znode: AclVersion): boolean {
  try {
    return queuesOf(znode).some((queue) => hasOthers(session, childrenOf(session, queue)))
  } catch (error) {
    return falseIfForbidden(error)
  }
}

/** Like `isContended`, for a client. */
export function fetchIsContended(
  session: Coordinator,
  znode: AclVersion,
  signal: AbortSignal | undefined,
): Promise<boolean> {
  const listings = queuesOf(znode).map((queue) => fetchChildren(session, queue, signal))
  return Promise.all(listings).then((names) => hasOthers(session, names.flat()), falseIfForbidden)
}

function falseIfForbidden(error: unknown): false {
  if (codeOf(error) !== 'NO_AUTH') throw error
  return false
}

/** Returns the value of `CounterRef.writers` for a counter with that ACL. */
export function writersOf(acl: readonly Acl[]): Acl[] | undefined {
  const writers = acl.filter(({ perms }) => (perms & PERMS.WRITE) !== 0)
  if (writers.some(({ scheme }) => scheme === 'world')) return undefined
  return writers.map((writer) => ({ ...writer, perms: PERMS.ALL }))
}

/**
 * True if only the counter's writers have ever had a permission on its queue. The caller's addition
 * keeps the queue's znode alive.
 */
async function isQueueTrusted(counter: CounterRef): Promise<boolean> {
  const { session, writers } = counter
  if (writers === undefined) return true
  const found = await session.patient
    .getACL(queueOf(counter))
    .catch(unlessGone)
    .catch(falseIfForbidden)
  if (!found || found.stat.aversion !== 0) return false
  return found.acl.every(({ scheme, id }) =>
    writers.some((one) => one.scheme === scheme && one.id === id),
  )
}

function hasOthers({ id }: Coordinator, names: readonly string[]): boolean {
  return names.some((name) => !name.startsWith(`${id}-`))
}

/**
 * Queues the addition of `n`, and waits until some process has applied it.
 *
 * @returns The sum; `undefined` if nothing was added, because the counter's znode is gone or has
 *   another ACL, the sum was not a safe integer, or the session cannot use the queue.
 * @throws ZooKeeperError `OUTCOME_UNKNOWN` if the call is aborted, the session is closed or its end
 *   is learned from a snapshot, or the addition's znode is deleted. Another process may have
 *   applied the addition.
 */
export async function addThroughQueue(
  counter: CounterRef,
  n: number,
  signal: AbortSignal | undefined,
): Promise<number | undefined> {
  const adding = async (): Promise<number | undefined> => {
    // An addition is tried in the next session only if it certainly was not applied.
    const outcome = await inSessions(counter.session, { signal }, (session) =>
      add({ ...counter, session }, n).catch((error: unknown) => {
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
    return await abortable(adding(), abort.signal)
  } finally {
    stop()
  }
}

/** How a session waits for the answer to its addition. */
interface Waiting {
  /**
   * Normally the first process in the queue applies all additions. That process may be blocked, so
   * this process applies them itself after `takeoverMs` per addition ahead of its own.
   *
   * @param own The path of this session's addition.
   * @returns `undefined` if the addition was refused, or the counter's znode is gone.
   */
  readonly awaitSum: (
    counter: CounterRef,
    own: string,
    takeoverMs: number,
  ) => Promise<number | undefined>
  /**
   * After the end of the session: returns the last known data of that addition, or `undefined` if
   * it had no answer.
   */
  readonly answerAt: (own: string | undefined, end: Error) => string | undefined
  readonly stop?: () => void
}

const CLIENT_WAITING: Waiting = { awaitSum: awaitSumAsClient, answerAt: () => UNREAD }

async function add(counter: CounterRef, n: number): Promise<number | undefined> {
  const { session } = counter
  const waiting = session.hasWholeTree ? watchAnswers(session, queueOf(counter)) : CLIENT_WAITING
  let own: string | undefined
  try {
    const sentMs = session.clock.mono()
    own = await writeAddition(counter, n)
    if (own === undefined) return undefined
    const roundTripMs = Math.min(session.clock.mono() - sentMs, ROUND_TRIP_MS_MAX)
    // No process applies the additions in an untrusted queue.
    if (!(await isQueueTrusted(counter))) return undefined
    log.debug('%s is contended, so an addition is queued as %s', counter.path, own)
    return await waiting.awaitSum(counter, own, TAKEOVER_ROUNDS * roundTripMs)
  } catch (error) {
    const end = session.endReason
    if (end === undefined) throw error
    ignore(error, 'add to a counter', INTERRUPTED)
    const answer = waiting.answerAt(own, end)
    if (answer === undefined) throw end
    if (isAnswer(answer)) return sumIn(answer)
    throw outcomeUnknown(
      'the session ended, but the addition to the counter may have been applied',
      end,
    )
  } finally {
    waiting.stop?.()
    if (own !== undefined) deleteOwn(session, own).catch(ignoring("delete a counter's addition"))
  }
}

/**
 * An addition's ephemeral is deleted with its session. So a replica records the answer, in case the
 * session ends before it is read.
 */
function watchAnswers(session: Coordinator, queue: string): Waiting {
  const answers = new Map<string | undefined, string>()
  const onEvent = ({ type, path }: WatchEvent): void => {
    if (type === 'NodeDeleted' || !path.startsWith(`${queue}/${session.id}-`)) return
    try {
      // After a snapshot, even a znode that was reported as created can already have its answer.
      if (session.local.existsSync(path)?.version !== 0) answers.set(path, answerTo(session, path))
    } catch (error) {
      ignore(
        error,
        "read the sum of a counter's addition",
        'CONNECTION_LOSS',
        SESSION_ENDED,
        'OUTCOME_UNKNOWN',
      )
      answers.set(path, UNREAD)
    }
  }
  // If the expiry was learned from a snapshot, the error has a `cause`. The watch may then have
  // missed the answer.
  const answerAt = (own: string | undefined, end: Error): string | undefined =>
    answers.get(own) ??
    (codeOf(end) === 'SESSION_EXPIRED' && end.cause === undefined ? undefined : UNREAD)
  return { awaitSum, answerAt, stop: persistentWatch(session, queue, 'subtree', { onEvent }) }
}

async function awaitSum(
  counter: CounterRef,
  own: string,
  takeoverMs: number,
): Promise<number | undefined> {
  const { session } = counter
  const queue = queueOf(counter)
  const startMs = session.clock.mono()
  const countAhead = (): number => additionsIn(session, queue).findIndex(({ path }) => path === own)
  for (;;) {
    try {
      const answer = answerTo(session, own)
      if (isAnswer(answer)) return sumIn(answer)
      const { value, stat } = counter.parse(textOf(session, counter.path))
      if (!isSameCounter(counter, stat)) {
        if (await withdraw(session, own)) return undefined
        continue
      }
      const ahead = countAhead()
      const timeoutMs = ahead * takeoverMs - (session.clock.mono() - startMs)
      const wakers = [onChange(session, queue, 'subtree')]
      if (timeoutMs > 0)
        await waitFor(session, () => countAhead() !== ahead || undefined, { wakers, timeoutMs })
      else await addAll(counter, additionsIn(session, queue), value, stat)
    } catch (error) {
      // CONNECTION_LOSS: the replica has diverged. The sync waits for its repair.
      if (codeOf(error) !== 'CONNECTION_LOSS') throw error
      await session.patient.sync()
    }
  }
}

function awaitSumAsClient(
  counter: CounterRef,
  own: string,
  takeoverMs: number,
): Promise<number | undefined> {
  const { session } = counter
  const startMs = session.clock.mono()
  return mirrored(session, own, 'znode', async () => {
    for (;;) {
      // This read also waits until the client's cache has `own`.
      const queued = await fetchQueue(session, queueOf(counter))
      const before = queued.indexOf(own)
      const timeoutMs = startMs + before * takeoverMs * CLIENT_FACTOR - session.clock.mono()
      const isNext = await awaitPrevious(session, own, queued[before - 1], timeoutMs)
      const answer = answerTo(session, own)
      if (isAnswer(answer)) return sumIn(answer)
      if (isNext === false) continue
      const count = additionsMaxOf(session)
      const near = queued.slice(Math.max(before - (count >> 1), 0)).slice(0, count)
      const [found, ...texts] = await fetchTexts(session, [counter.path, ...near])
      const additions = near.flatMap((path, index) => unanswered(path, texts[index]?.data))
      if (!additions.some(({ path }) => path === own)) continue
      const { value, stat } = counter.parse(found)
      if (isSameCounter(counter, stat)) await addAll(counter, additions, value, stat)
      else if (await withdraw(session, own)) return undefined
      const outcome = answerTo(session, own)
      if (isAnswer(outcome)) return sumIn(outcome)
    }
  })
}

/**
 * Waits until the addition `own` or the `previous` one has an answer, or until the timeout.
 *
 * @returns false if the previous addition is gone. An earlier one may then still be waiting.
 */
async function awaitPrevious(
  session: Coordinator,
  own: string,
  previous: string | undefined,
  timeoutMs: number,
): Promise<boolean | undefined> {
  if (previous === undefined || timeoutMs <= 0 || isAnswer(answerTo(session, own))) return true
  const check = (): boolean | undefined => {
    if (isAnswer(answerTo(session, own))) return true
    const stat = session.local.existsSync(previous)
    return stat?.version === 0 ? undefined : stat !== null
  }
  const wakers = [onChange(session, own), onChange(session, previous)]
  return mirrored(session, previous, 'znode', () => waitFor(session, check, { wakers, timeoutMs }))
}

/** False if the counter's znode was deleted or replaced, or its ACL has changed. */
function isSameCounter({ czxid, aversion }: CounterRef, stat: Stat | null): stat is Stat {
  return stat?.czxid === czxid && stat.aversion === aversion
}

/**
 * Takes the addition out of the queue. Returns false if another process has answered or deleted it
 * first.
 */
async function withdraw(session: Coordinator, own: string): Promise<boolean> {
  try {
    await session.patient.delete(own, 0)
    return true
  } catch (error) {
    if (codeOf(error) === 'BAD_VERSION' || codeOf(error) === 'NO_NODE') return false
    throw error
  }
}

function additionsMaxOf(session: Coordinator): number {
  const bytes = ADDITION_BYTES + Buffer.byteLength(session.scope.prefix)
  return Math.max(Math.min(Math.floor(payloadBytesOf(session) / bytes), ADDITIONS_MAX), 1)
}

/** Returns the paths of all additions in their order, also of those with an answer. */
async function fetchQueue(session: Coordinator, queue: string): Promise<string[]> {
  const labels = withAnyNumber(LABEL.addition)
  return contendersAmong(queue, await fetchChildren(session, queue), labels).map(({ path }) => path)
}

function isAnswer(data: string): boolean {
  return data.startsWith(SUM) || data.startsWith(REFUSED)
}

/** @returns `undefined` if the addition was refused. */
function sumIn(answer: string): number | undefined {
  return answer.startsWith(SUM) ? Number(answer.slice(SUM.length)) : undefined
}

/**
 * Returns the paths of the queue for a counter that everybody may write, and of the queue for a
 * protected counter.
 */
function queuesOf({ czxid, aversion }: AclVersion): readonly [string, string] {
  return [`/counters/${czxid}`, `/counters/${czxid}-${aversion}`]
}

function queueOf(counter: CounterRef): string {
  return queuesOf(counter)[counter.writers === undefined ? 0 : 1]
}

/**
 * Queues the addition of `n`. Returns the path of its znode; `undefined` if an ACL or a quota
 * forbids the create.
 */
async function writeAddition(counter: CounterRef, n: number): Promise<string | undefined> {
  const { session, writers: acl } = counter
  try {
    const path = queueOf(counter)
    const options = {
      session,
      path,
      label: LABEL.addition,
      data: String(n),
      acl,
      isOnce: true,
      atLastNumber: 'accept',
    } as const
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
function additionsIn(session: Coordinator, queue: string): Queued[] {
  return contendersOf(session, queue, [LABEL.addition]).flatMap(({ path }) =>
    unanswered(path, session.local.getDataSync(path, { encoding: 'utf8' }).data),
  )
}

function unanswered(path: string, data: string | undefined): Queued[] {
  const n = Number(data)
  return Number.isSafeInteger(n) ? [{ path, n }] : []
}

/**
 * Applies the queued additions in one transaction. It fails if the counter or an addition has
 * changed meanwhile, and the first process in the queue then tries again.
 */
async function addAll(
  { session, path }: CounterRef,
  queued: readonly Queued[],
  before: number,
  stat: Stat,
): Promise<void> {
  let value = before
  const additions = queued.slice(0, ADDITIONS_MAX)
  const answers = additions.map(({ path: addition, n }) => {
    const isSafe = Number.isSafeInteger(value + n)
    if (isSafe) value += n
    return op.setData(addition, `${isSafe ? SUM : REFUSED}${value}`, 0)
  })
  try {
    await session.patient.multi([
      checkUnchanged(path, stat),
      op.setData(path, String(value)),
      ...checkAfterWrite(path, stat),
      ...answers,
    ])
  } catch (error) {
    if (codeOf(error) !== 'BAD_VERSION' && codeOf(error) !== 'NO_NODE') throw error
  }
}
