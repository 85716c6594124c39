/**
 * Recursive deletion and quotas on a client. These calls must first read several znodes from the
 * server, whereas a replica looks at its own tree.
 */
import { codeOf } from '../../core/base/kind.js'
import { joinPath, parentOf } from '../../core/protocol/path.js'
import type { Stat } from '../../core/protocol/stat.js'
import { parseLimits } from '../../core/tree/quotas.js'
import { QUOTA_PATH } from '../../core/tree/system-nodes.js'
import type { Namespace } from '../../app/session/calls/namespace.js'
import { limitsOfData, limitsPath, statsPath } from '../../app/session/calls/quota.js'
import type { Quota, QuotaZnodes } from '../../app/session/calls/quota.js'
import { deletableRoot, deleteAll } from '../../app/session/calls/subtrees.js'
import type { Reply } from '../../shell/jute/replies.js'
import type { Read } from './client-core.js'
import { getChildren, getData, send } from './reads.js'
import { resultsOf, serverError } from './wire.js'

/** The number of deletions that are sent at once. */
const BATCH_MAX = 1000

/**
 * Deletes children before their parents. Most znodes are leaves, so a znode is listed only if it
 * cannot be deleted.
 */
export async function deleteRecursive(
  namespace: Namespace,
  path: string,
  signal: AbortSignal | undefined,
): Promise<void> {
  const root = deletableRoot(namespace, path)
  const [reason] = await deleteAll(namespace, [root], signal)
  if (reason === undefined) return
  if (codeOf(reason) !== 'NOT_EMPTY') throw reason
  const parents = [root]
  for (let parent = parents.at(-1); parent !== undefined; parent = parents.at(-1)) {
    const listing = getChildren(namespace, namespace.toClientPath(parent), undefined)
    const names = (await orMissing(send(namespace, listing, signal)))?.children ?? []
    const paths =
      names.length === 0 ? [parents.pop()!] : names.map((name) => joinPath(parent, name))
    while (paths.length > 0) {
      const batch = paths.splice(0, BATCH_MAX)
      for (const [index, error] of (await deleteAll(namespace, batch, signal)).entries()) {
        if (codeOf(error) === 'NOT_EMPTY') parents.push(batch[index]!)
        else if (error !== undefined && codeOf(error) !== 'NO_NODE') throw error
      }
    }
  }
}

/** Reads the quotas at, above and below a path of the whole tree. */
export async function readQuotas(
  whole: Namespace,
  at: string,
  signal: AbortSignal | undefined,
): Promise<QuotaZnodes> {
  const znodes = new Map<string, { data: Uint8Array | undefined } & Stat>()
  const read = async (path: string): Promise<void> => {
    const found = await orMissing(send(whole, getData(whole, path, undefined), signal))
    // The server writes the usage. Without data here, the quota change does not touch that znode.
    const data = path === statsPath(at) ? undefined : (found?.data as Uint8Array | undefined)
    if (found !== undefined) znodes.set(path, { ...found.stat, data })
  }
  const above: string[] = []
  for (let path = at; path !== '/'; path = parentOf(path)) above.push(path)
  const paths = above.flatMap((path) => [QUOTA_PATH + path, limitsPath(path)])
  // The version of the first znode guards the change, so it is read first.
  await Promise.all([QUOTA_PATH, ...paths, statsPath(at)].map(read))
  const roots = above.filter((path) => znodes.has(limitsPath(path)))
  const below = [at]
  for (const path of below) {
    const listing = getChildren(whole, QUOTA_PATH + path, undefined)
    for (const name of (await orMissing(send(whole, listing, signal)))?.children ?? []) {
      if (name === 'zookeeper_limits') roots.push(path)
      else if (name !== 'zookeeper_stats') below.push(joinPath(path, name))
    }
  }
  return { get: (path) => znodes.get(path), roots }
}

export function getQuota(namespace: Namespace, shown: string): Read<Quota | undefined> {
  const at = namespace.toTreePath(shown)
  const operations = (at === '/' ? [] : [limitsPath(at), statsPath(at)]).map((path) => {
    return { kind: 'getData', path, watch: false } as const
  })
  const convert = (reply: Reply): Quota | undefined => {
    if (reply.err !== 0) throw serverError(`getQuota ${shown}`, reply.err, shown)
    const [limits, stats] = resultsOf(reply)
    if (limits?.kind !== 'getData') return undefined
    // The usage has the format of the limits.
    const used = parseLimits(stats?.kind === 'getData' ? stats.data : undefined)
    const [count, bytes] = [Math.max(used?.count ?? 0, 0), Math.max(used?.bytes ?? 0, 0)]
    return { ...limitsOfData(limits.data), used: { count, bytes } }
  }
  return { operation: 'getQuota', request: { kind: 'multiRead', operations }, convert }
}

function orMissing<T>(reading: Promise<T>): Promise<T | undefined> {
  return reading.catch((error: unknown) => {
    if (codeOf(error) !== 'NO_NODE') throw error
    return undefined
  })
}
