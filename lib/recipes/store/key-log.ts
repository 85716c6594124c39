/** The debug log of stores and keyed rate limiters. It has counts, but never keys, which are often secrets. */
import { codeOf, reasonOf } from '../../core/base/kind.js'
import { Log, errorName } from '../../app/api/log.js'

export const log: Log = new Log('store')

/**
 * Describes the failure of a batch, a load or a compaction. Two codes come with their message, which names the limit or
 * the znode. Do not pass the error of a single command, whose message has its key.
 */
export function failureText(error: unknown): string {
  const code = codeOf(error)
  return code === 'QUOTA_EXCEEDED' || code === 'BAD_DATA'
    ? `${code} (${reasonOf(error)})`
    : errorName(error)
}
