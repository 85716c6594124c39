/**
 * `/api/sessions`: the sessions of the whole ensemble and their ephemeral znodes, read from this
 * replica's copy of the state.
 */
import type { ReplicaHandle } from '../../app/session/session.js'
import { wholeState } from '../../app/view/whole-state.js'
import type { Visibility } from '../../app/view/visibility.js'
import type { SessionEntry } from '../../app/view/whole-state.js'
import type { ProcessReport, Processes } from './processes.js'
import type { Query } from './query.js'

export const SESSION_PARAMETERS: readonly string[] = ['id', 'after', 'member', 'owners', 'limit']

const SESSIONS_DEFAULT = 100
const SESSIONS_MAX = 1000
/**
 * The most ephemeral paths shown for each session of a list. A request for one session (`id`) gets
 * `PATHS_MAX`.
 */
const PATHS_IN_LIST = 5
const PATHS_MAX = 1000

export interface SessionReport extends ProcessReport {
  readonly id: number
  readonly timeoutMs: number
  /** The replica to which the session is connected. */
  readonly member: number
  /**
   * True if the session belongs to a client of a gateway, false if it belongs to a process that
   * runs a replica.
   */
  readonly isRemote: boolean
  /** The number of the session's ephemerals that no ACL hides. */
  readonly ephemerals: number
  /** The paths of the session's ephemerals. A long list is truncated. */
  readonly paths: readonly string[]
}

export interface SessionsReport {
  /** The number of all sessions. */
  readonly total: number
  readonly sessions: readonly SessionReport[]
  /** The value of the parameter `after` for the next page. Missing on the last page. */
  readonly next?: number
}

/** @throws TypeError (`BAD_ARGUMENTS`) for wrong parameters. */
export function sessionsReport(
  replica: ReplicaHandle,
  query: Query,
  processes: Processes,
  visibility: Visibility,
): SessionsReport {
  const pathsOf = ({ ephemerals }: SessionEntry): string[] =>
    [...ephemerals].filter((path) => visibility.isReadable(path))
  const { sessions } = wholeState(replica)
  const total = sessions.size
  if (query.text('id') !== undefined) {
    const session = sessions.get(query.integer('id', 0, 0, Number.MAX_SAFE_INTEGER))
    return {
      total,
      sessions:
        session === undefined ? [] : [reportOf(session, pathsOf(session), PATHS_MAX, processes)],
    }
  }
  const limit = query.integer('limit', SESSIONS_DEFAULT, 1, SESSIONS_MAX)
  const after = query.integer('after', 0, 0, Number.MAX_SAFE_INTEGER)
  const member = query.integer('member', 0, 0, Number.MAX_SAFE_INTEGER)
  const withOwnersOnly = query.integer('owners', 0, 0, 1) === 1
  const shown: SessionReport[] = []
  for (const session of sessions.values()) {
    // The sessions are ordered by id, because the id is the zxid of the txn that opened the
    // session.
    if (session.id <= after) continue
    if (member !== 0 && session.origin.replica !== member) continue
    const paths = pathsOf(session)
    if (withOwnersOnly && paths.length === 0) continue
    const last = shown.at(-1)
    if (shown.length === limit && last !== undefined)
      return { total, sessions: shown, next: last.id }
    shown.push(reportOf(session, paths, PATHS_IN_LIST, processes))
  }
  return { total, sessions: shown }
}

function reportOf(
  { id, timeoutMs, isRemote, origin }: SessionEntry,
  paths: readonly string[],
  pathsMax: number,
  processes: Processes,
): SessionReport {
  const { pid, host } = processes.ofSession(id)
  return {
    id,
    timeoutMs,
    member: origin.replica,
    pid,
    host,
    isRemote,
    ephemerals: paths.length,
    paths: paths.slice(0, pathsMax),
  }
}
