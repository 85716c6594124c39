/**
 * Pauses a queue, until `resume` or for a duration. Each kind of pause is a znode of its own, so
 * neither ends the other. A timed pause is deleted when it is over by the leader's clock: by the
 * process that has asked for it, and by every consumer. If that clock was set back since the pause
 * began, each of them counts the duration from the moment when it has first seen the pause.
 */
import { codeOf } from '../../../core/base/kind.js'
import { checkSameZnode, op } from '../../../app/api/op.js'
import type { Op } from '../../../app/api/op.js'
import { withoutContext } from '../../../app/api/caller-context.js'
import { INTERRUPTED, SESSION_ENDED, ignore } from '../../../app/api/ignored-errors.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import { fetchLeaderTime } from '../../common/leader-time.js'
import { Users, perPath } from '../../common/per-path.js'
import { fetchStat, fetchZnode, unlessGone } from '../../common/reads.js'
import { abortable } from '../../common/requests.js'
import { serialized } from '../../common/serialize.js'
import { waitFor } from '../../common/wait-for.js'
import { multiInReserve } from '../znodes/queue-folders.js'
import {
  LOCKS,
  PAUSED,
  PAUSED_FOR,
  RACE_CODES,
  pathIn,
  pauseEndOf,
} from '../znodes/queue-format.js'
import { TICK_MS, isInFuture } from './due-timer.js'
import { logQueue } from '../queue-log.js'

const RETRY_MS = 1000

/**
 * Kept while a session has `setPause` calls in progress: when its last timed pause was sent and its
 * earliest end (monotonic).
 */
class LastPause {
  readonly calls: Users
  sentAt = -Infinity
  endAt = -Infinity

  constructor(session: Coordinator, forget: () => void) {
    this.calls = new Users(session, forget)
  }
}

interface TimedPause {
  readonly czxid: number
  readonly version: number
  readonly durationMs: number
  /** `undefined` if the leader's clock was set back since the pause began. */
  readonly restMs: number | undefined
}

/** A session's wait for the end of a timed pause. */
class PauseTimer {
  readonly stopping = new AbortController()
}

/**
 * Pauses or resumes. The calls of one session are serialized, because a pause may have to resend
 * its write, which must not undo a later `resume`. Many jobs may ask for a timed pause at once, so
 * a call is skipped if another's write covers it.
 *
 * @param durationMs `Infinity` pauses until `resume`, and `undefined` resumes.
 */
export function setPause(
  session: Coordinator,
  queue: string,
  durationMs: number | undefined,
  signal: AbortSignal | undefined,
): Promise<void> {
  const [path, timed] = [pathIn(queue, LOCKS, PAUSED), pathIn(queue, LOCKS, PAUSED_FOR)]
  const calledAt = session.clock.mono()
  const last = perPath(session, LastPause).ensure(queue, (forget) => new LastPause(session, forget))
  const run = async (): Promise<void> => {
    if (durationMs === undefined) {
      last.endAt = -Infinity
      const deletion = (one: string): Promise<unknown> =>
        session.patient.delete(one, -1, { signal }).catch(unlessGone)
      await Promise.all([deletion(path), deletion(timed)])
    } else if (durationMs === Infinity) await write(session, queue, [op.create(path, '')], signal)
    else if (last.sentAt < calledAt || last.endAt < calledAt + durationMs) {
      const sentAt = session.clock.mono()
      await pauseFor(session, queue, durationMs, signal)
      Object.assign(last, { sentAt, endAt: sentAt + durationMs })
      awaitPauseEnd(session.current, queue)
    }
  }
  return serialized(session, path, signal, run).finally(last.calls.add())
}

export async function fetchIsPaused(session: Coordinator, queue: string): Promise<boolean> {
  const [stat, timed] = await Promise.all([
    fetchStat(session, pathIn(queue, LOCKS, PAUSED)),
    fetchTimedPause(session, queue),
  ])
  return stat !== null || (timed?.restMs ?? timed?.durationMs ?? 0) > 0
}

/**
 * Deletes the current timed pause when it is over. Call it for each new timed pause, which may end
 * earlier than the previous one.
 *
 * @param isShown Tells whether the calling index still sees a timed pause. A client gets no event
 *   if one pause has replaced another during an outage.
 */
export function awaitPauseEnd(session: Coordinator, queue: string, isShown?: () => boolean): void {
  const kind = isShown ? 'index' : ''
  perPath(session, PauseTimer).get(queue, kind)?.stopping.abort()
  const timer = new PauseTimer()
  const { signal } = timer.stopping
  const forget = perPath(session, PauseTimer).set(queue, timer, kind)
  const path = pathIn(queue, LOCKS, PAUSED_FOR)
  let seen: (TimedPause & { readonly mono: number }) | undefined
  /** Returns the time until the next check; `undefined` if none is needed. */
  const endIfOver = async (): Promise<number | undefined> => {
    const pause = await fetchTimedPause(session, queue)
    if (pause === undefined) return isShown?.() === true ? RETRY_MS : undefined
    const mono = session.clock.mono()
    const isNew = seen?.czxid !== pause.czxid || seen.version !== pause.version
    if (isNew) seen = { ...pause, mono }
    const { restMs = seen!.mono + pause.durationMs - mono } = pause
    if (restMs > 0 && isNew) logQueue(session, queue, 'the pause ends in %d ms', restMs)
    if (restMs <= 0)
      await write(session, queue, [
        checkSameZnode(path, pause.czxid),
        op.delete(path, pause.version),
      ])
    return Math.max(restMs, 1)
  }
  const retryLater = (error: unknown): number => {
    ignore(error, 'end the pause of a queue', INTERRUPTED)
    return RETRY_MS
  }
  const run = async (): Promise<void> => {
    for (let restMs; (restMs = await endIfOver().catch(retryLater)) !== undefined;) {
      // During an outage, a shorter pause may replace this one without an event.
      const [{ state }, timeoutMs] = [session, Math.min(restMs, TICK_MS)]
      const hasChanged = (): true | undefined => session.state !== state || undefined
      await waitFor(session, hasChanged, { timeoutMs, signal })
    }
  }
  void withoutContext(() =>
    run().then(forget, (error: unknown) => {
      ignore(error, 'wait for the end of a pause', SESSION_ENDED, signal)
      forget()
    }),
  )
}

/** Creates a timed pause, or extends the current one. Never shortens a pause. */
async function pauseFor(
  session: Coordinator,
  queue: string,
  durationMs: number,
  signal: AbortSignal | undefined,
): Promise<void> {
  const [path, data] = [pathIn(queue, LOCKS, PAUSED_FOR), String(Math.ceil(durationMs))]
  while (!(await write(session, queue, [op.create(path, data)], signal))) {
    const pause = await abortable(fetchTimedPause(session, queue), signal)
    if (pause === undefined) continue
    if (pause.restMs !== undefined && pause.restMs >= durationMs) return
    const longest = String(Math.ceil(Math.max(durationMs, pause.restMs ?? pause.durationMs)))
    const ops = [checkSameZnode(path, pause.czxid), op.setData(path, longest, pause.version)]
    if (await write(session, queue, ops, signal)) return
  }
}

async function fetchTimedPause(
  session: Coordinator,
  queue: string,
): Promise<TimedPause | undefined> {
  const path = pathIn(queue, LOCKS, PAUSED_FOR)
  const found = await fetchZnode(session, path)
  if (found === undefined) return undefined
  // A session that may not write uses its own clock.
  const now = await fetchLeaderTime(session, `${path}/time`).catch((error: unknown) => {
    if (codeOf(error) === 'NO_NODE') return undefined
    ignore(error, "read the leader's clock", 'NO_AUTH', INTERRUPTED)
    return session.clock.wall()
  })
  if (now === undefined) return undefined
  const { czxid, version, mtime } = found.stat
  const end = pauseEndOf(found.data, mtime)
  const restMs = isInFuture(mtime, now) ? undefined : end - now
  return { czxid, version, durationMs: end - mtime, restMs }
}

/** @returns false if another process was faster. */
function write(
  session: Coordinator,
  queue: string,
  ops: readonly Op[],
  signal?: AbortSignal,
): Promise<boolean> {
  const races: readonly unknown[] = ops[0]!.kind === 'create' ? ['NODE_EXISTS'] : RACE_CODES
  return multiInReserve(session, queue, ops, true, signal).then(
    () => true,
    (error: unknown) => (races.includes(codeOf(error)) ? false : Promise.reject(error)),
  )
}
