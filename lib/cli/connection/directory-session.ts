/**
 * Opens a session for a command with `--dir`: this process joins the ensemble that runs in the
 * directory.
 *
 * The directory is either *shared* by the processes of an ensemble on one machine, or belongs to
 * one member of an ensemble that may span machines, such as a *listed* member (one that is
 * configured with `id` and `peers`).
 *
 * The process normally joins as an observer, which does not vote. In a shared directory, it may
 * instead take a voter's *slot* (a replica id with its files) that no process holds. A *visitor*
 * never does that.
 */
import { join } from 'node:path'
import { CONFIG_PATH, votersIn } from '../../core/protocol/voter-list.js'
import { joinWith } from '../../app/join/join.js'
import type { JoinInternals } from '../../app/join/join.js'
import type { JoinOptions } from '../../app/join/join-options.js'
import type { Session } from '../../app/session/session.js'
import { openLiveState } from '../../app/tools/live-state.js'
import type { LiveState } from '../../app/tools/live-state.js'
import { storedSizeOf } from '../../app/tools/stored-size.js'
import { flagValue } from '../command.js'
import type { Flags } from '../command.js'
import { EXIT, Failure, usageFailure } from '../failure.js'
import { connectToReplicas } from '../commands/member-table.js'
import { isSecretRefused } from './refused-secret.js'
import { actAsServiceUser } from './service-user.js'
import { joinOptionsFor } from '../directory-join-options.js'
import { DIRECTORY_TIMEOUT_MS, NOTE_AFTER_MS, waitOptionsOf } from '../timeouts.js'
import type { WaitOptions } from '../timeouts.js'
import { archiveOptionsIn } from '../serve/environment.js'
import { exists } from '../../shell/platform/presence.js'

const CHECK_MS = 100

type SessionOptions = Pick<JoinOptions, 'superDigest' | 'resume'>

/**
 * Joins the ensemble. In a shared directory, this process may take over the slot of a missing voter
 * while it runs; next to a listed member it never does. If there is later no leader for the
 * duration of `--timeout`, the session is closed, and its pending writes reject.
 *
 * @throws Failure if no replica runs there, if an option is missing or wrong, or if no leader opens
 *   the session in time.
 */
export async function joinDirectory(dir: string, flags: Flags): Promise<Session> {
  const wait = waitOptionsOf(flags, DIRECTORY_TIMEOUT_MS)
  const session = await joinRunningService(dir, await connectToReplicas(dir, wait), flags, false)
  closeWithoutLeader(session, wait)
  return session
}

/**
 * Joins the ensemble as a process that never votes, in either kind of directory. The session stays
 * open while there is no leader.
 *
 * @throws Failure if no replica runs there, if an option is missing or wrong, or if no leader opens
 *   the session in time.
 */
export async function joinWithoutVote(
  dir: string,
  flags: Flags,
  sessionOptions?: SessionOptions,
): Promise<Session> {
  const live = await connectToReplicas(dir, waitOptionsOf(flags, DIRECTORY_TIMEOUT_MS))
  return joinRunningService(dir, live, flags, true, sessionOptions)
}

/**
 * Joins the ensemble, and starts that of a shared directory if it is stopped. In a shared
 * directory, this process takes over the slots of missing voters, so the service may start and stop
 * meanwhile. The session stays open while there is no leader.
 *
 * @throws Failure if no replica runs there and the directory has no data of a shared ensemble, if
 *   an option is missing or wrong, or if no leader opens the session in time.
 */
export async function joinOrStart(dir: string, flags: Flags): Promise<Session> {
  const wait = waitOptionsOf(flags, DIRECTORY_TIMEOUT_MS)
  const { archive } = archiveOptionsIn(process.env)
  // The leader saves the backups, and this process may lead while the service runs.
  if (archive === undefined && exists(join(dir, 'archiving-state.json')))
    throw usageFailure(
      `the service in ${dir} saves to an archive, so --start-replica needs VIVARIUM_ARCHIVE, which is not set`,
    )
  const live = exists(dir) ? await openLiveState(dir, undefined, wait) : undefined
  if (live !== undefined) return joinRunningService(dir, live, flags, false, { archive })
  // In a mistyped directory, `join` would found a new ensemble, whose locks exclude nobody.
  const size = storedSizeOf(dir)
  if (size === undefined) {
    const message = `no replica runs in ${dir}, and --start-replica needs the data of a service on one machine: 1.db or ensemble.json is missing there`
    throw new Failure(EXIT.unreachable, 'CONNECTION_LOSS', message)
  }
  const options = { ...joinOptionsFor(dir, size, [], [], flags), observer: false, archive }
  actAsServiceUser(dir, 1)
  const ended = new AbortController()
  const timer = setTimeout(() => ended.abort(noLeader(dir, wait)), wait.timeout)
  try {
    return await joinWith({ dir, ...options, signal: ended.signal }, {})
  } finally {
    clearTimeout(timer)
  }
}

async function joinRunningService(
  dir: string,
  live: LiveState,
  flags: Flags,
  neverVotes: boolean,
  further?: SessionOptions | Pick<JoinOptions, 'archive'>,
): Promise<Session> {
  const wait = waitOptionsOf(flags, DIRECTORY_TIMEOUT_MS)
  const ended = new AbortController()
  const onStart: JoinInternals['onStart'] = (replica) => {
    const isConnectedToMember = (): boolean => (replica.reported?.connected.length ?? 0) > 0
    void isSecretRefused(live, isConnectedToMember, ended.signal).then((isRefused) => {
      if (isRefused) ended.abort(wrongSecret(dir, flags))
    })
  }
  let timer: NodeJS.Timeout | undefined
  try {
    // The number of voters of a shared directory; `undefined` if the directory belongs to a listed
    // member.
    const size = live.size()
    const isVisitor = neverVotes || size === undefined
    // Read the current voters. A replica that has no tree yet cannot answer, and then only its
    // configured peers are used.
    // oxlint-disable-next-line errors/named-catch -- any failure means that no voters are known
    const voters = size === undefined ? await live.znode(CONFIG_PATH).then(votersIn, () => []) : []
    const options = joinOptionsFor(dir, size, await live.statuses(), voters, flags)
    // If this process is root, it continues as the owner of the replica's files.
    actAsServiceUser(dir, live.id)
    timer = setTimeout(() => ended.abort(noLeader(dir, wait)), wait.timeout)
    const internals = { isVisitor, isCommand: true, onStart }
    return await joinWith({ dir, ...options, ...further, signal: ended.signal }, internals)
  } finally {
    clearTimeout(timer)
    ended.abort()
    live.close()
  }
}

function noLeader(dir: string, { timeout }: WaitOptions): Failure {
  const message = `no leader in ${dir} has opened a session within ${timeout} ms, so nothing was changed (vivarium status --dir shows what the replicas wait for; if they have a leader, this command may be loading a large state, and needs a longer --timeout)`
  return new Failure(EXIT.unreachable, 'CONNECTION_LOSS', message)
}

function wrongSecret(dir: string, flags: Flags): Failure {
  const path = flagValue(flags, 'secret-file')
  const found =
    process.env['VIVARIUM_SECRET'] || path
      ? `the secret in ${path ?? 'VIVARIUM_SECRET'}`
      : 'a process without a secret'
  const message = `the members in ${dir} refuse ${found}: give theirs with --secret-file. While they change it, give the other one with --accept-secret-file`
  return new Failure(EXIT.unreachable, 'CONNECTION_LOSS', message)
}

/** Starts a watchdog that closes the session once it has had no leader for the whole timeout. */
export function closeWithoutLeader(session: Session, { timeout, onWait }: WaitOptions): void {
  let leaderlessMs = 0
  const timer = setInterval(() => {
    const { established, waitingFor = 'a leader' } = session.replica.status()
    // Count timer ticks instead of elapsed time, so that suspending this process does not close its
    // session.
    leaderlessMs = established ? 0 : leaderlessMs + CHECK_MS
    if (leaderlessMs === NOTE_AFTER_MS) onWait(waitingFor)
    if (leaderlessMs >= timeout) void session.close({ timeout: 0 })
    if (session.state === 'closed') clearInterval(timer)
  }, CHECK_MS)
  timer.unref()
}
