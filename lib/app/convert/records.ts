/**
 * Converts the znodes of Apache ZooKeeper to the rows of a snapshot, and checks that a replica can
 * hold them.
 */
import { ACL_ENTRIES_MAX, IDENTITY_UNITS_MAX, REQUEST_BYTES_MAX } from '../../core/base/limits.js'
import { OPEN_ACL } from '../../core/protocol/acl.js'
import type { Acl } from '../../core/protocol/acl.js'
import { nameOf, parentOf, validatePath } from '../../core/protocol/path.js'
import { CONFIG_PATH, CONFIG_VERSION } from '../../core/protocol/voter-list.js'
import type { Zxid } from '../../core/protocol/zxid.js'
import { StorageError } from '../../shell/storage/storage-error.js'
import { expandAcl, isOpen } from '../../core/tree/access.js'
import { formatUsage } from '../../core/tree/quotas.js'
import type { ZnodeRecord } from '../../core/tree/record.js'
import { QUOTA_PATH, SYSTEM_RECORDS } from '../../core/tree/system-nodes.js'
import type { ZooKeeperTree, ZooKeeperZnode } from './zookeeper-tree.js'

/** A message names at most this many znodes, and this many characters of a path. */
const NAMED_MAX = 10
const SHOWN_UNITS_MAX = 200

/**
 * Returns the rows in the order of creation. Ephemerals are left out, as if the txn at `zxid` had
 * deleted them.
 *
 * @throws StorageError STORAGE if znodes exceed a limit, DAMAGED if they lack a parent or an ACL.
 *   The message names them.
 */
export function recordsOf(
  tree: ZooKeeperTree,
  zxid: Zxid,
  addWarning: (text: string) => void,
): readonly ZnodeRecord[] {
  checkAll(tree)
  const { znodes } = tree
  const records = new Map(SYSTEM_RECORDS.map((record) => [record.path, record]))
  const shrunk = new Set<string>()
  for (const [path, znode] of znodes) {
    if (tree.retentionOf(znode) === undefined) shrunk.add(parentOf(path))
  }
  for (const [path, znode] of znodes) {
    const retention = tree.retentionOf(znode)
    if (retention === undefined) continue
    const { acl = OPEN_ACL, pzxid } = znode
    records.set(path, {
      ...znode,
      path,
      owner: 0,
      retention,
      acl: acl.length === 0 || isOpen(acl) ? OPEN_ACL : acl,
      pzxid: shrunk.has(path) ? zxid : pzxid,
      ...sameOnAllServers(path, znode),
    })
  }
  // The znodes of one multi have the same czxid. Among them a parent has a shorter path than its
  // child.
  const sorted = [...records.values()].sort(
    (a, b) => a.czxid - b.czxid || a.path.length - b.path.length,
  )
  warnOfUnusableAcls(sorted, addWarning)
  return sorted
}

/**
 * Normalizes the fields that each server writes locally, without a txn, so that the files of all
 * servers give the same digest.
 */
function sameOnAllServers(path: string, { version }: ZooKeeperZnode): Partial<ZnodeRecord> {
  if (path === CONFIG_PATH && version === CONFIG_VERSION) {
    return { data: new Uint8Array(0), mzxid: 0, mtime: 0, version: 0 }
  }
  // A replica counts the usage of a quota itself, and shows it instead of this data.
  const isUsage = path.startsWith(`${QUOTA_PATH}/`) && nameOf(path) === 'zookeeper_stats'
  return isUsage ? { data: formatUsage(0, 0) } : {}
}

function checkAll(tree: ZooKeeperTree): void {
  const { znodes } = tree
  const inconsistent: string[] = []
  const oversized: string[] = []
  for (const [path, znode] of znodes) {
    if (!znodes.has(parentOf(path))) inconsistent.push(`${shown(path)} has no parent`)
    if (znode.acl === undefined) inconsistent.push(`the ACL of ${shown(path)} is missing`)
    const excess = tree.retentionOf(znode) === undefined ? undefined : excessOf(path, znode)
    if (excess !== undefined) oversized.push(`${shown(path)}: ${excess}`)
  }
  if (inconsistent.length > 0) {
    const message = `the snapshot and the logs do not fit together: ${listText(inconsistent)}. Use the files of another server`
    throw new StorageError('DAMAGED', message)
  }
  if (oversized.length === 0) return
  const message = `vivarium cannot hold these znodes: ${listText(oversized)}. Change them in ZooKeeper, then convert again`
  throw new StorageError('STORAGE', message)
}

function excessOf(path: string, { data, acl = [] }: ZooKeeperZnode): string | undefined {
  if (data !== undefined && data.length > REQUEST_BYTES_MAX) {
    return `its data has ${data.length} bytes, and the limit is ${REQUEST_BYTES_MAX}`
  }
  if (acl.length > ACL_ENTRIES_MAX) {
    return `its ACL has ${acl.length} entries, and the limit is ${ACL_ENTRIES_MAX}`
  }
  for (const name of acl.flatMap(({ scheme, id }) => [scheme, id])) {
    if (name.startsWith('\ufeff')) return 'an id in its ACL begins with a byte order mark'
    if (name.length <= IDENTITY_UNITS_MAX) continue
    return `an id in its ACL has ${name.length} characters, and the limit is ${IDENTITY_UNITS_MAX}`
  }
  return validatePath(path)
}

/**
 * Warns of ACL entries with schemes that Vivarium does not support. They are kept, but no client
 * can authenticate as such an identity.
 */
function warnOfUnusableAcls(
  records: readonly ZnodeRecord[],
  addWarning: (text: string) => void,
): void {
  const isUsable = (entry: Acl): boolean => expandAcl([entry], undefined) !== undefined
  const found = records.flatMap(({ path, acl = OPEN_ACL }) => {
    const entry = acl === OPEN_ACL ? undefined : acl.find((each) => !isUsable(each))
    return entry === undefined ? [] : `${shown(path)} has the scheme ${shown(entry.scheme)}`
  })
  if (found.length === 0) return
  addWarning(`some ACL entries are kept, but will match no client: ${listText(found)}`)
}

function listText(texts: readonly string[]): string {
  const rest = texts.length > NAMED_MAX ? [`and ${texts.length - NAMED_MAX} more`] : []
  return [...texts.slice(0, NAMED_MAX), ...rest].join('; ')
}

function shown(text: string): string {
  const rest = text.length > SHOWN_UNITS_MAX ? '…' : ''
  return `${text.slice(0, SHOWN_UNITS_MAX).replaceAll(/\p{Cc}/gu, '?')}${rest}`
}
