/** The debug log of each kind of log. It has counts, but never keys, which are often secrets. */
import { codeOf, reasonOf } from '../../core/base/kind.js'
import { Log, errorName } from '../../app/api/log.js'
import { parentOf } from '../../core/protocol/path.js'
import { peekStat } from '../common/reads.js'
import type { LogKind, LogRef } from './log-znodes.js'

export const storeLog: Log = new Log('store')

const DEBUG_LOGS: Readonly<Record<LogKind, Log>> = {
  store: storeLog,
  limits: storeLog,
  queue: new Log('queue'),
}

export function debugLogOf({ kind }: Pick<LogRef, 'kind'>): Log {
  return DEBUG_LOGS[kind]
}

/**
 * Describes the failure of a batch, a load or a compaction. Two codes come with their message,
 * which names the limit or the znode. Do not pass the error of a single command, whose message has
 * its key.
 */
export function failureText(error: unknown): string {
  const code = codeOf(error)
  return code === 'QUOTA_EXCEEDED' || code === 'BAD_DATA'
    ? `${code} (${reasonOf(error)})`
    : errorName(error)
}

/**
 * Logs the quota that covers a log, because a refusal does not name it. A client could only
 * find it by a request.
 */
export function logQuota(log: LogRef): void {
  const { session, path } = log
  const debugLog = debugLogOf(log)
  if (!debugLog.isEnabled || !session.hasWholeTree) return
  for (let at = session.scope.toTreePath(path); at !== '/'; at = parentOf(at)) {
    if (peekStat(session.whole, `/zookeeper/quota${at}/zookeeper_limits`))
      debugLog.debug('%s: is limited by the quota of %s, which getQuota shows', path, at)
  }
}
