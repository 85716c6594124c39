/**
 * Answers `reconfig`, with which a client changes the voters. ZooKeeper replaces the whole list in
 * one txn. Here each txn adds or removes one voter, so one request may need several txns. The
 * client's later requests wait for the last txn.
 */
import { refusalOf } from '../core/protocol/change-refusal.js'
import { ERRNO } from '../core/protocol/error-code.js'
import type { Outcome, ReconfigureOperation } from '../core/protocol/request.js'
import { CONFIG_PATH, parseServer, serversIn, validateVoter } from '../core/protocol/voter-list.js'
import type { ListedServer } from '../core/protocol/voter-list.js'
import type { RemoteSession, RemoteSessions } from '../app/view/gateway-port.js'
import { setImmediate, setTimeout } from '../shell/time/real-time.js'
import type { ReconfigRequest } from '../shell/jute/requests.js'
import { refusal } from './reads.js'
import type { Answer } from './reads.js'

/**
 * The maximum number of attempts for one change. The leader refuses with NEW_CONFIG_NO_QUORUM until
 * a new member may vote and a majority of the resulting voters has caught up, so the gateway
 * retries.
 */
const ATTEMPTS_MAX = 40
const PAUSE_MS = 50

/**
 * Replaces an invalid config version from the client. It never matches: versions are zxids, and no
 * txn has zxid 1.
 */
const NO_VERSION = 1

export interface Changing {
  readonly session: RemoteSession
  readonly sessions: RemoteSessions
  /**
   * False once the client's connection no longer has the session. Then the remaining changes are
   * not made.
   */
  isWaiting(): boolean
  /** Answers the client's `reconfig` request. Called once, while the replica applies a txn. */
  answer(outcome: Outcome, answer: Answer): void
}

export function reconfigure(request: ReconfigRequest, changing: Changing): void {
  const { session } = changing
  const known = serversIn(session.data(CONFIG_PATH))
  const [first, ...rest] = changesOf(request, known, changing.sessions.status().voters)
  const version = Number(request.curConfigId)
  const isVersion = Number.isSafeInteger(version) && version >= -1
  // An invalid request is still sent to the leader, as an empty change. The leader runs ZooKeeper's
  // checks in ZooKeeper's order, so the client gets the error of the first check that fails.
  const begin = { ...(first ?? NOTHING), version: isVersion ? version : NO_VERSION }
  // The request is sent later, because this function may be called while a txn is being applied.
  setImmediate(() => change([begin, ...rest], changing, 1))
}

function change(
  [next, ...rest]: readonly ReconfigureOperation[],
  changing: Changing,
  attempt: number,
): void {
  if (next === undefined || !changing.isWaiting()) return
  changing.session.request(next, (outcome) => {
    const code = outcome.kind === 'error' ? refusalOf(outcome.code) : undefined
    const highest = Math.max(...rest.map(({ remove }) => remove ?? 0))
    if (code === 'NEW_CONFIG_NO_QUORUM' && attempt < ATTEMPTS_MAX) {
      // A removal gets this refusal only after the leader has checked the client's permission.
      const end = next.remove === undefined ? undefined : changing.sessions.prepareRemoval()
      setTimeout(() => {
        end?.()
        change([next, ...rest], changing, attempt + 1)
      }, PAUSE_MS).unref()
    } else if (code === 'RECONFIG_DISABLED' && next.remove !== undefined && next.remove < highest) {
      // Replicas that share a directory can remove only the voter with the highest id, so retry
      // with the highest id first. The client's order was tried first, because other ensembles may
      // need to remove a dead voter first.
      const later = [
        { ...NOTHING, remove: next.remove },
        ...rest.filter(({ remove }) => remove !== highest),
      ]
      setImmediate(() => change([{ ...next, remove: highest }, ...later], changing, 1))
    } else if (outcome.kind === 'ok' && rest.length > 0) {
      setImmediate(() => change(rest, changing, 1))
    } else changing.answer(outcome, answerOf(changing.session, outcome))
  })
}

function answerOf(session: RemoteSession, outcome: Outcome): Answer {
  if (outcome.kind === 'error') return refusal(ERRNO[refusalOf(outcome.code)])
  return { err: 0, body: { kind: 'reconfig', ...session.data(CONFIG_PATH) } }
}

const NOTHING = { kind: 'reconfigure', version: -1 } as const

/**
 * Splits the request into changes of one voter each, additions first. Returns an empty list for an
 * invalid request.
 */
function changesOf(
  { joiningServers, leavingServers, newMembers }: ReconfigRequest,
  known: readonly ListedServer[],
  voterIds: readonly number[],
): ReconfigureOperation[] {
  const isWhole = newMembers !== undefined && newMembers !== ''
  if (isWhole && (joiningServers ?? leavingServers) !== undefined) return []
  const joining = partsOf(isWhole ? newMembers : joiningServers).map(parseServer)
  // Observers come last, because listing a voter as an observer is a removal.
  const servers = joining
    .filter((server) => server !== undefined)
    .filter((server) => validateVoter(server) === undefined)
    .toSorted((a, b) => Number(a.isObserver ?? false) - Number(b.isObserver ?? false))
  if (servers.length < joining.length) return []
  const observerIds = known.filter(({ isObserver }) => isObserver).map(({ id }) => id)
  // With `newMembers`, voters are removed from the highest id down, because an ensemble whose
  // replicas share one directory can remove only the voter with the highest id.
  const leaving = isWhole
    ? [...voterIds, ...observerIds]
        .filter((id) => servers.every((each) => each.id !== id))
        .toReversed()
    : partsOf(leavingServers).map((text) => (/^\d{1,5}$/.test(text) ? Number(text) : 0))
  if (leaving.includes(0)) return []
  const added = isWhole ? servers.filter((server) => !isListed(server, known)) : servers
  return [
    ...added.map((add) => ({ ...NOTHING, add })),
    ...leaving.map((remove) => ({ ...NOTHING, remove })),
  ]
}

function isListed(server: ListedServer, known: readonly ListedServer[]): boolean {
  const { electionPort } = server
  return known.some((each) => {
    const fields = ['id', 'address', 'client', 'isObserver'] as const
    const hasPort = electionPort === undefined || electionPort === each.electionPort
    return hasPort && fields.every((field) => each[field] === server[field])
  })
}

/**
 * Splits a list of members. ZooKeeper's tools separate the members with commas or newlines, and may
 * add a `version=` line, which is dropped here.
 */
function partsOf(text: string | undefined): string[] {
  const parts = (text ?? '').split(/[,\n]/).map((part) => part.trim())
  return parts.filter((part) => part !== '' && !part.startsWith('version='))
}
