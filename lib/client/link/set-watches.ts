/** The requests that set a session's watches on a new connection. */
import type { Long } from '../../shell/jute/long.js'
import type { SetWatches2Request, SetWatchesRequest } from '../../shell/jute/requests.js'

/** Before Apache ZooKeeper 3.9, a later watch replaces an earlier one. So the strongest kinds are sent last. */
const KINDS = ['data', 'exist', 'child', 'persistent', 'recursive'] as const
/** A server closes the connection if a request is too large. */
const PATHS_BYTES_MAX = 128 * 1024
const LENGTH_BYTES = 4
/** The header, the zxid and the lengths of the lists. */
const FIXED_BYTES = 36

export type WatchLists = Readonly<Record<(typeof KINDS)[number], string[]>>

/** @param since The server reports the changes after this zxid. */
export function setWatchesRequests(
  all: WatchLists,
  since: Long,
  requestBytesMax: number,
): (SetWatchesRequest | SetWatches2Request)[] {
  const bytesMax = Math.min(PATHS_BYTES_MAX, requestBytesMax - FIXED_BYTES)
  const parts: WatchLists[] = []
  let bytes = Infinity
  for (const kind of KINDS) {
    for (const path of all[kind]) {
      const size = LENGTH_BYTES + Buffer.byteLength(path)
      if (bytes + size > bytesMax) {
        parts.push({ data: [], exist: [], child: [], persistent: [], recursive: [] })
        bytes = 0
      }
      parts.at(-1)?.[kind].push(path)
      bytes += size
    }
  }
  return parts.map(({ data, exist, child, persistent, recursive }) => {
    const once = {
      relativeZxid: since,
      dataWatches: data,
      existWatches: exist,
      childWatches: child,
    }
    if (persistent.length + recursive.length === 0) return { kind: 'setWatches', ...once }
    const lasting = { persistentWatches: persistent, persistentRecursiveWatches: recursive }
    return { kind: 'setWatches2', ...once, ...lasting }
  })
}
