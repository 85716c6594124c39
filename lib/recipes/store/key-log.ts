/**
 * The debug log of stores and keyed rate limiters. It has counts, but never keys, which are often
 * secrets.
 */
import { codeOf, reasonOf } from '../../core/base/kind.js'
import { Log, errorName } from '../../app/api/log.js'
import { parentOf } from '../../core/protocol/path.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { peekStat } from '../common/reads.js'

export const log: Log = new Log('store')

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
 * Logs the quota that covers a key set, because a refusal does not name it. A client could only
 * find it by a request.
 */
export function logQuota(session: Coordinator, path: string): void {
  if (!log.isEnabled || !session.hasWholeTree) return
  for (let at = session.scope.toTreePath(path); at !== '/'; at = parentOf(at)) {
    if (peekStat(session.whole, `/zookeeper/quota${at}/zookeeper_limits`))
      log.debug('%s: is limited by the quota of %s, which getQuota shows', path, at)
  }
}
