/**
 * The znodes that every tree has before the first txn, as in ZooKeeper. No txn created them, so
 * they are not counted as created children, and the first sequential child of the root has the
 * number 0.
 */
import { PERMS } from '../protocol/acl.js'
import type { Acl } from '../protocol/acl.js'
import { CONFIG_PATH } from '../protocol/voter-list.js'
import type { ZnodeRecord } from './record.js'

/** The parent of all quotas; see quotas.ts. */
export const QUOTA_PATH = '/zookeeper/quota'

/** Everybody may read the configuration, and no client may write it (ZOOKEEPER-2014). */
const READ_ONLY: readonly Acl[] = Object.freeze([
  Object.freeze({ perms: PERMS.READ, scheme: 'world', id: 'anyone' }),
])

const EMPTY = new Uint8Array(0)

const BLANK = {
  data: EMPTY,
  czxid: 0,
  ctime: 0,
  mzxid: 0,
  mtime: 0,
  pzxid: 0,
  version: 0,
  created: 0,
  owner: 0,
} as const

/**
 * The system znodes, parents first. As in ZooKeeper, `/zookeeper/config` has the ACL version −1.
 */
export const SYSTEM_RECORDS: readonly ZnodeRecord[] = Object.freeze([
  { path: '/', ...BLANK },
  { path: '/zookeeper', ...BLANK },
  { path: QUOTA_PATH, ...BLANK },
  { path: CONFIG_PATH, ...BLANK, acl: READ_ONLY, aversion: -1 },
])

const SYSTEM_PATHS: ReadonlySet<string> = new Set(SYSTEM_RECORDS.map(({ path }) => path))

/** True for a znode that always exists and cannot be deleted. */
export function isSystemPath(path: string): boolean {
  return SYSTEM_PATHS.has(path)
}
