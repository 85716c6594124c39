/**
 * Answers requests about watches. They only decide which events this session gets, so they need no
 * leader.
 */
import { Log } from '../app/api/log.js'
import { ERRNO } from '../core/protocol/error-code.js'
import type { WatchEvent, WatchKind } from '../core/protocol/watch-event.js'
import type { Zxid } from '../core/protocol/zxid.js'
import type { RemoteSession } from '../app/view/gateway-port.js'
import { catchUp } from './catch-up.js'
import { ADD_WATCH_MODE, WATCHER_TYPE, WIRE_ERROR } from '../shell/jute/opcodes.js'
import type {
  AddWatchRequest,
  RequestOf,
  SetWatches2Request,
  SetWatchesRequest,
  WatcherRequest,
} from '../shell/jute/requests.js'
import { DONE, refusal } from './reads.js'
import type { Answer } from './reads.js'

const log = new Log('gateway')

export type WatchRequest = RequestOf<
  'addWatch' | 'checkWatches' | 'removeWatches' | 'setWatches' | 'setWatches2'
>

/**
 * Answers a request that adds, checks, removes or restores watches. Call it from
 * `RemoteSession.read`.
 *
 * @param zxid  The last zxid of this replica.
 * @param notify Called with the events that the client missed while it was away, before the answer.
 */
export function watch(
  session: RemoteSession,
  request: WatchRequest,
  zxid: Zxid,
  notify: (event: WatchEvent) => void,
): Answer {
  switch (request.kind) {
    case 'addWatch':
      return addWatch(session, request)
    case 'checkWatches':
    case 'removeWatches':
      return findWatch(session, request)
    case 'setWatches':
    case 'setWatches2':
      return setWatches(session, request, zxid, notify)
  }
}

/** Adds a watch. The znode need not exist. The ACL is not checked here, but for each event. */
function addWatch(session: RemoteSession, { path, mode }: AddWatchRequest): Answer {
  if (mode === ADD_WATCH_MODE.persistent) session.addWatch(path, 'persistent')
  else if (mode === ADD_WATCH_MODE.persistentRecursive)
    session.addWatch(path, 'persistentRecursive')
  else return refusal(WIRE_ERROR.MARSHALLING_ERROR)
  return { err: 0, body: { kind: 'addWatch', err: 0 } }
}

function findWatch(session: RemoteSession, { kind, path, type }: WatcherRequest): Answer {
  const watched = KINDS.get(type)
  if (watched === undefined) return refusal(WIRE_ERROR.MARSHALLING_ERROR)
  const isFound =
    kind === 'removeWatches' ? session.removeWatch(path, watched) : session.hasWatch(path, watched)
  return isFound ? DONE : refusal(ERRNO.NO_WATCHER)
}

const KINDS: ReadonlyMap<number, WatchKind | 'any'> = new Map([
  [WATCHER_TYPE.Children, 'child'],
  [WATCHER_TYPE.Data, 'data'],
  [WATCHER_TYPE.Any, 'any'],
  [WATCHER_TYPE.Persistent, 'persistent'],
  [WATCHER_TYPE.PersistentRecursive, 'persistentRecursive'],
])

function setWatches(
  session: RemoteSession,
  request: SetWatchesRequest | SetWatches2Request,
  zxid: Zxid,
  notify: (event: WatchEvent) => void,
): Answer {
  const isNewer = request.kind === 'setWatches2'
  const lists = {
    // A value above 2^53 loses precision, but stays greater than all zxids of this ensemble.
    relativeZxid: Number(request.relativeZxid),
    data: request.dataWatches,
    exist: request.existWatches,
    child: request.childWatches,
    persistent: isNewer ? request.persistentWatches : [],
    persistentRecursive: isNewer ? request.persistentRecursiveWatches : [],
  }
  if (!catchUp(session, lists, zxid, notify)) {
    log.debug(
      'session %d watches too many znodes recursively: the missed changes are not reported',
      session.id,
    )
  }
  return DONE
}
