/**
 * Reads and writes quotas for `vivarium export` and `import`. As in ZooKeeper, the quota of `/a` is
 * stored in two znodes below `/zookeeper/quota/a`: `zookeeper_limits` and `zookeeper_stats`.
 */
import type { WriteOperation } from '../../shell/jute/operations.js'
import { OPEN_ACL } from '../../core/protocol/acl.js'
import { nameOf, parentOf } from '../../core/protocol/path.js'
import { dataOfLimits, limitsOfData } from '../../app/session/calls/quota.js'
import type { QuotaLimits } from '../../app/session/calls/quota.js'
import { ignoreMissing, walk } from '../commands/read.js'
import type { ZnodeReader } from '../connection/znode-reader.js'

export const QUOTA_PATH = '/zookeeper/quota'
const LIMITS = 'zookeeper_limits'
const STATS = 'zookeeper_stats'
/** The initial data of `zookeeper_stats`. The server replaces it with the actual usage. */
const NO_USAGE = Buffer.from('count=0,bytes=0')

export interface QuotaLine extends QuotaLimits {
  /**
   * True if the library's `setQuota` has set the quota. Its hard limits then apply even without the
   * option `enforceQuota`. `undefined` if the quota was read from a server, which does not report
   * this.
   */
  readonly enforced?: boolean | undefined
}

export interface QuotaZnodes {
  /** The quotas, by the path that they limit. */
  readonly quotas: ReadonlyMap<string, QuotaLine>
  /** The paths of all znodes from {@link QUOTA_PATH} down. */
  readonly paths: ReadonlySet<string>
}

/** @throws NO_AUTH if a znode of a quota may not be read. */
export async function readQuotas(reader: ZnodeReader): Promise<QuotaZnodes> {
  const [quotas, paths] = [new Map<string, QuotaLine>(), new Set<string>()]
  for await (const { path } of walk(reader, QUOTA_PATH)) {
    paths.add(path)
    const parent = parentOf(path)
    if (nameOf(path) !== LIMITS || parent === QUOTA_PATH) continue
    const stats = `${parent}/${STATS}`
    const [limits, usage, settings] = await Promise.all([
      ignoreMissing(reader.data(path)),
      ignoreMissing(reader.stat(stats)),
      ignoreMissing(reader.settings(stats)),
    ])
    if (limits === undefined) continue
    // An enforced quota is marked by an empty `zookeeper_stats`. Only a directory reader sees that
    // stored data, because a server returns the usage instead. A directory reader is recognized by
    // the fact that it reports `retention`.
    const enforced = settings?.retention === undefined ? undefined : usage?.dataLength === 0
    quotas.set(parent.slice(QUOTA_PATH.length), { ...limitsOfData(limits.data), enforced })
  }
  return { quotas, paths }
}

export function isSameQuota(wanted: QuotaLine, found: QuotaLine | undefined): boolean {
  if (found === undefined || found.enforced === (wanted.enforced !== true)) return false
  return Buffer.compare(dataOfLimits(wanted), dataOfLimits(found)) === 0
}

/**
 * Returns the operations of a multi that sets the quota of `root`.
 *
 * @param paths The existing znodes below `/zookeeper/quota`. The paths that the operations create
 *   are added to this set.
 */
export function quotaOperations(
  root: string,
  quota: QuotaLine,
  paths: Set<string>,
): WriteOperation[] {
  const put = (path: string, data: Uint8Array | undefined): WriteOperation => {
    if (paths.has(path)) return { kind: 'setData', path, data, version: -1 }
    paths.add(path)
    return { kind: 'create', path, data, acl: OPEN_ACL, flags: 0 }
  }
  const quotaPath = QUOTA_PATH + root
  const missing: string[] = []
  for (let path = quotaPath; path !== QUOTA_PATH && !paths.has(path); path = parentOf(path))
    missing.unshift(path)
  return [
    ...missing.map((path) => put(path, undefined)),
    put(`${quotaPath}/${LIMITS}`, dataOfLimits(quota)),
    put(`${quotaPath}/${STATS}`, quota.enforced === true ? undefined : NO_USAGE),
  ]
}
