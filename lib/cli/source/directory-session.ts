/** A session for one command. This process joins the replicas of a directory as an observer. */
import { joinWith } from '../../app/join/join.js'
import type { JoinInternals } from '../../app/join/join.js'
import type { JoinOptions } from '../../app/join/join-options.js'
import type { LiveState } from '../../app/tools/live-state.js'
import type { Session } from '../../app/session/session.js'
import type { Given } from '../command.js'
import { EXIT, Failure } from '../failure.js'
import { openLive } from '../commands/member-table.js'
import { actAsServiceUser } from './service-user.js'
import { visitOf } from '../visit-options.js'
import { DIRECTORY_MS, NOTE_AFTER_MS, waitOf } from '../wait.js'
import type { Wait } from '../wait.js'

const CHECK_MS = 100

/**
 * If the session later has no leader for the time of `--timeout`, it is closed. Its unsettled writes then reject.
 *
 * @throws Failure if no replica runs there, if its replica was configured with `peers` instead of `size`, or if no
 *   leader opens the session in time.
 */
export async function joinDirectory(
  dir: string,
  options: Pick<JoinOptions, 'superDigest'> = {},
  given: Given = {},
): Promise<Session> {
  const wait = waitOf(given, DIRECTORY_MS)
  const live = await openLive(dir, wait)
  live.close()
  const size = sizeOf(dir, live)
  actAsServiceUser(dir, live.id)
  const session = await joinInTime({ dir, size, observer: true, ...options }, {}, wait)
  closeWithoutLeader(session, wait)
  return session
}

/**
 * Joins as a process that never holds a vote, also beside a listed member. The session stays open without a leader.
 *
 * @throws Failure if no replica runs there, if an option is missing, or if no leader opens the session in time.
 */
export async function visitDirectory(dir: string, given: Given): Promise<Session> {
  const wait = waitOf(given, DIRECTORY_MS)
  const live = await openLive(dir, wait)
  const statuses = await live.statuses().finally(() => live.close())
  const { options, internals } = visitOf(dir, live.size(), statuses, given)
  actAsServiceUser(dir, live.id)
  return joinInTime({ dir, ...options }, internals, wait)
}

async function joinInTime(
  options: JoinOptions,
  internals: JoinInternals,
  wait: Wait,
): Promise<Session> {
  const { dir } = options
  const signal = AbortSignal.timeout(wait.timeout)
  try {
    return await joinWith({ ...options, signal }, internals)
  } catch (error) {
    if (error !== signal.reason) throw error
    const message = `no leader in ${dir} has opened a session within ${wait.timeout} ms, so nothing was changed (vivarium status --dir shows what the replicas wait for)`
    throw new Failure(EXIT.unreachable, 'CONNECTION_LOSS', message)
  }
}

/** Returns the ensemble's `size`: how many of the processes that share the directory vote. */
function sizeOf(dir: string, live: LiveState): number {
  const size = live.size()
  if (size !== undefined) return size
  const message = `${dir} belongs to a member of a list of peers: use --connect, at a gateway`
  throw new Failure(EXIT.refused, 'UNIMPLEMENTED', message)
}

/** Closes the session once it has had no leader for the whole timeout. */
export function closeWithoutLeader(session: Session, { timeout, onWait }: Wait): void {
  let leaderlessMs = 0
  const timer = setInterval(() => {
    const { established, waitingFor = 'a leader' } = session.replica.status()
    // Checks are counted and not time, so that a pause of this process does not end its session.
    leaderlessMs = established ? 0 : leaderlessMs + CHECK_MS
    if (leaderlessMs === NOTE_AFTER_MS) onWait(waitingFor)
    if (leaderlessMs >= timeout) void session.close({ timeout: 0 })
    if (session.state === 'closed') clearInterval(timer)
  }, CHECK_MS)
  timer.unref()
}
