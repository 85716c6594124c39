/**
 * The znodes of Apache ZooKeeper as its files store them, and the replay of its log over a fuzzy
 * snapshot.
 *
 * The snapshot may show a znode after some of the txns, or a later znode of the same path. Each txn
 * has the resulting values, so the replay just writes them: a create replaces the znode, and a txn
 * for a missing znode does nothing. The last txn for each field then decides, and the tree is exact
 * once the log has passed the end of the snapshot.
 */
import { crc32 } from 'node:zlib'
import type { Long } from '../../shell/jute/long.js'
import type { Acl } from '../../core/protocol/acl.js'
import { parentOf } from '../../core/protocol/path.js'
import { CONTAINER, KEPT } from '../../core/protocol/retention.js'
import type { Retention } from '../../core/protocol/retention.js'
import type { Zxid } from '../../core/protocol/zxid.js'

export interface ZooKeeperZnode {
  data: Uint8Array | undefined
  /** `undefined` if the ACL is newer than the snapshot's table of ACLs. The log then has it. */
  acl: readonly Acl[] | undefined
  readonly czxid: Zxid
  mzxid: Zxid
  readonly ctime: number
  mtime: number
  version: number
  /** The number of children ever created. ZooKeeper stores it as `cversion`. */
  created: number
  aversion: number
  /** The id of a session, the mark of a container, or a time to live; 0 for any other znode. */
  readonly owner: Long
  pzxid: Zxid
}

export type Change =
  | {
      readonly kind: 'create'
      readonly path: string
      readonly data: Uint8Array | undefined
      readonly acl: readonly Acl[]
      readonly owner: Long
      /** True if `owner` is a session. */
      readonly isEphemeral?: boolean
      readonly parentCreated: number
    }
  | { readonly kind: 'delete'; readonly path: string }
  | {
      readonly kind: 'setData'
      readonly path: string
      readonly data: Uint8Array | undefined
      readonly version: number
    }
  | {
      readonly kind: 'setAcl'
      readonly path: string
      readonly acl: readonly Acl[]
      readonly aversion: number
    }
  /** Before 3.6 the txn does not list the ephemerals of the session. */
  | { readonly kind: 'closeSession'; readonly session: Long; readonly paths: readonly string[] }

export interface LoggedTxn {
  readonly zxid: Zxid
  readonly time: number
  readonly changes: readonly Change[]
  /** ZooKeeper's digest of the tree after the txn. It is written from 3.6 on. */
  readonly digest: Long | undefined
}

export const CONTAINER_OWNER: bigint = -(2n ** 63n)
/** An owner with these upper 24 bits has a time to live in the other 40. */
export const TTL_OWNER: bigint = -(2n ** 56n)
const TTL_BITS = 40

export class ZooKeeperTree {
  readonly znodes: Map<string, ZooKeeperZnode> = new Map()
  /** The open sessions that the snapshot lists, or that have created an ephemeral in the log. */
  readonly sessions: Set<Long> = new Set()
  readonly #owned: Map<Long, Set<string>> = new Map()

  /** How long the znode is kept; `undefined` for an ephemeral. */
  retentionOf({ owner }: ZooKeeperZnode): Retention | undefined {
    if (owner === 0) return KEPT
    // The id of a session can have the same bits as a time to live.
    if (this.sessions.has(owner)) return undefined
    if (owner === CONTAINER_OWNER) return CONTAINER
    const ttl = BigInt.asUintN(TTL_BITS, BigInt(owner))
    const mark = BigInt(owner) - ttl
    // Release 3.5.3 added the time to live to the mark of a container.
    return mark === TTL_OWNER || mark === CONTAINER_OWNER ? Number(ttl) : undefined
  }

  put(path: string, znode: ZooKeeperZnode): void {
    this.#remove(path)
    this.znodes.set(path, znode)
    if (znode.owner === 0) return
    const paths = this.#owned.get(znode.owner) ?? new Set()
    this.#owned.set(znode.owner, paths.add(path))
  }

  replay({ zxid, time, changes }: LoggedTxn): void {
    for (const change of changes) {
      if (change.kind === 'create') this.#create(change, zxid, time)
      else if (change.kind === 'delete') this.#delete(change.path, zxid)
      else if (change.kind === 'closeSession') this.#closeSession(change, zxid)
      else this.#set(change, zxid, time)
    }
  }

  /**
   * Computes version 2 of ZooKeeper's digest: the sum of a CRC-32 for each znode that is not below
   * `/zookeeper`.
   *
   * @see org.apache.zookeeper.server.DigestCalculator
   */
  digest(): number {
    const stat = Buffer.alloc(60)
    let sum = 0
    for (const [path, znode] of this.znodes) {
      if (path.startsWith('/zookeeper/')) continue
      const { czxid, mzxid, pzxid, ctime, mtime, version, created, aversion, owner, data } = znode
      let at = 0
      for (const long of [czxid, mzxid, pzxid, ctime, mtime])
        at = stat.writeBigInt64BE(BigInt(long), at)
      for (const int of [version, created, aversion]) at = stat.writeInt32BE(int, at)
      stat.writeBigInt64BE(BigInt(owner), at)
      const ofPath = path === '/' ? 0 : crc32(path)
      sum += crc32(stat, data === undefined || data.length === 0 ? ofPath : crc32(data, ofPath))
    }
    return sum
  }

  #create(change: Change & { kind: 'create' }, zxid: Zxid, time: number): void {
    const { path, data, acl, owner, parentCreated } = change
    const parent = this.znodes.get(parentOf(path))
    if (parent === undefined) return
    if (change.isEphemeral === true) this.sessions.add(owner)
    // ZooKeeper leaves the parent unchanged once its counter has overflowed.
    if (parentCreated > 0) {
      parent.created = Math.max(parent.created, parentCreated)
      parent.pzxid = Math.max(parent.pzxid, zxid)
    }
    const moments = { czxid: zxid, mzxid: zxid, pzxid: zxid, ctime: time, mtime: time }
    this.put(path, { data, acl, owner, version: 0, created: 0, aversion: 0, ...moments })
  }

  #delete(path: string, zxid: Zxid): void {
    const parent = this.znodes.get(parentOf(path))
    if (parent !== undefined) parent.pzxid = Math.max(parent.pzxid, zxid)
    this.#remove(path)
  }

  #closeSession({ session, paths }: Change & { kind: 'closeSession' }, zxid: Zxid): void {
    for (const path of [...paths, ...(this.#owned.get(session) ?? [])]) this.#delete(path, zxid)
    this.#owned.delete(session)
    this.sessions.delete(session)
  }

  #set(change: Change & { kind: 'setData' | 'setAcl' }, zxid: Zxid, time: number): void {
    const znode = this.znodes.get(change.path)
    if (znode === undefined) return
    if (change.kind === 'setAcl') {
      znode.acl = change.acl
      znode.aversion = change.aversion
      return
    }
    znode.data = change.data
    znode.version = change.version
    znode.mzxid = zxid
    znode.mtime = time
  }

  #remove(path: string): void {
    const znode = this.znodes.get(path)
    if (znode === undefined) return
    this.znodes.delete(path)
    this.#owned.get(znode.owner)?.delete(path)
  }
}
