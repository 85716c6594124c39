/** A session for one command. This process joins the replicas of a directory as an observer. */
import { CONFIG_PATH, votersIn } from '../../core/protocol/voter-list.js'
import { joinWith } from '../../app/join/join.js'
import type { JoinInternals } from '../../app/join/join.js'
import type { JoinOptions } from '../../app/join/join-options.js'
import type { Session } from '../../app/session/session.js'
import { textOf } from '../command.js'
import type { Given } from '../command.js'
import { EXIT, Failure } from '../failure.js'
import { openLive } from '../commands/member-table.js'
import { isSecretRefused } from './refused-secret.js'
import { actAsServiceUser } from './service-user.js'
import { visitOf } from '../visit-options.js'
import { DIRECTORY_MS, NOTE_AFTER_MS, waitOf } from '../wait.js'
import type { Wait } from '../wait.js'

const CHECK_MS = 100

type SessionOptions = Pick<JoinOptions, 'superDigest' | 'resume'>

/**
 * In a shared directory this process may host votes while it runs. Beside a listed member it never does.
 * If the session later has no leader for the time of `--timeout`, it is closed. Its unsettled writes then reject.
 *
 * @throws Failure if no replica runs there, if an option is missing or wrong, or if no leader opens the session in time.
 */
export async function joinDirectory(dir: string, given: Given): Promise<Session> {
  const session = await joinBeside(dir, given, false)
  closeWithoutLeader(session, waitOf(given, DIRECTORY_MS))
  return session
}

/**
 * Joins as a process that never holds a vote, also beside a listed member. The session stays open without a leader.
 *
 * @throws Failure if no replica runs there, if an option is missing or wrong, or if no leader opens the session in time.
 */
export function visitDirectory(dir: string, given: Given, own?: SessionOptions): Promise<Session> {
  return joinBeside(dir, given, true, own)
}

async function joinBeside(
  dir: string,
  given: Given,
  neverVotes: boolean,
  own?: SessionOptions,
): Promise<Session> {
  const wait = waitOf(given, DIRECTORY_MS)
  const live = await openLive(dir, wait)
  const ended = new AbortController()
  const onStart: JoinInternals['onStart'] = (replica) => {
    const isLinked = (): boolean => (replica.reported?.connected.length ?? 0) > 0
    void isSecretRefused(live, isLinked, ended.signal).then((isRefused) => {
      if (isRefused) ended.abort(wrongSecret(dir, given))
    })
  }
  let timer: NodeJS.Timeout | undefined
  try {
    const size = live.size()
    const isVisitor = neverVotes || size === undefined
    // A replica without a state knows only the voters of its options.
    const voters = size === undefined ? await live.znode(CONFIG_PATH).then(votersIn, () => []) : []
    const options = visitOf(dir, size, await live.statuses(), voters, given)
    actAsServiceUser(dir, live.id)
    timer = setTimeout(() => ended.abort(noLeader(dir, wait)), wait.timeout)
    const internals = { isVisitor, isSecretFromFile: true, onStart }
    return await joinWith({ dir, ...options, ...own, signal: ended.signal }, internals)
  } finally {
    clearTimeout(timer)
    ended.abort()
    live.close()
  }
}

function noLeader(dir: string, { timeout }: Wait): Failure {
  const message = `no leader in ${dir} has opened a session within ${timeout} ms, so nothing was changed (vivarium status --dir shows what the replicas wait for)`
  return new Failure(EXIT.unreachable, 'CONNECTION_LOSS', message)
}

function wrongSecret(dir: string, given: Given): Failure {
  const path = textOf(given, 'secret-file')
  const found = path === undefined ? 'a process without a secret' : `the secret in ${path}`
  const message = `the members in ${dir} refuse ${found}: give theirs with --secret-file. While they change it, give the other one with --accept-secret-file`
  return new Failure(EXIT.unreachable, 'CONNECTION_LOSS', message)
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
