/**
 * Writes snapshots and logs in the formats of Apache ZooKeeper, for states that a real server makes
 * only by chance.
 */
import adler32 from 'adler-32'
import { CONTAINER_OWNER, ZooKeeperTree } from '../../../lib/app/convert/zookeeper-tree.js'
import type { Change, LoggedTxn, ZooKeeperZnode } from '../../../lib/app/convert/zookeeper-tree.js'
import type { Long } from '../../../lib/shell/jute/long.js'
import { OPCODE } from '../../../lib/shell/jute/opcodes.js'
import { writeAcl, writeStrings } from '../../../lib/shell/jute/records.js'
import { JuteWriter } from '../../../lib/shell/jute/writer.js'
import { OPEN_ACL } from '../../../lib/core/protocol/acl.js'
import type { Acl } from '../../../lib/core/protocol/acl.js'

/**
 * A session of the server with the id 255, on a machine that has just booted. It has the bits of a
 * time to live.
 */
export const SESSION: Long = BigInt.asIntN(64, 0xff_00_00_09_27_c0_00_01n)

export function bytesOf(write: (writer: JuteWriter) => void): Buffer {
  const writer = new JuteWriter()
  write(writer)
  return Buffer.from(writer.take())
}

/** The tree of a new server. */
export function emptyTree(): ZooKeeperTree {
  const tree = new ZooKeeperTree()
  const moments = { czxid: 0, mzxid: 0, pzxid: 0, ctime: 0, mtime: 0 }
  const blank = { data: Buffer.of(), acl: OPEN_ACL, owner: 0, version: 0, created: 0, aversion: 0 }
  for (const path of ['/', '/zookeeper', '/zookeeper/quota', '/zookeeper/config']) {
    tree.put(path, { ...blank, ...moments })
  }
  return tree
}

export function creation(path: string, more: Partial<Change & { kind: 'create' }> = {}): Change {
  const data = Buffer.from(`of ${path.slice(0, 20)}`)
  return { kind: 'create', path, data, acl: OPEN_ACL, owner: 0, parentCreated: 1, ...more }
}

export function txnOf(zxid: number, ...changes: readonly Change[]): LoggedTxn {
  return { zxid, time: 1000 + (zxid % 1000), changes, digest: undefined }
}

/**
 * A snapshot without a digest, as 3.5 writes it.
 *
 * @param acls The table of ACLs. A znode with another ACL gets a key that is not in the table.
 */
export function snapshotOf(
  znodes: Iterable<readonly [string, ZooKeeperZnode]>,
  acls: readonly (readonly Acl[] | undefined)[] = [...znodes].map(([, { acl }]) => acl),
  sessions: readonly Long[] = [SESSION],
): Buffer {
  const table = [...new Set(acls)].filter((acl) => acl !== undefined)
  const content = bytesOf((to) => {
    to.bytes(Buffer.from('ZKSN\0\0\0\x02', 'latin1'))
    to.long(-1)
    to.vector(sessions, (_, id) => [to.long(id), to.int(30_000)])
    to.vector(table, (_, acl) => [to.long(table.indexOf(acl) + 1), writeAcl(to, acl)])
    for (const [path, znode] of znodes) {
      to.ustring(path === '/' ? '' : path)
      to.buffer(znode.data)
      to.long(table.findIndex((acl) => acl === znode.acl) + 1)
      for (const long of [znode.czxid, znode.mzxid, znode.ctime, znode.mtime]) to.long(long)
      for (const int of [znode.version, znode.created, znode.aversion]) to.int(int)
      for (const long of [znode.owner, znode.pzxid]) to.long(long)
    }
    to.ustring('/')
  })
  return sealed(content)
}

/** Appends the checksum of all bytes. */
export function sealed(content: Buffer): Buffer {
  return Buffer.concat([
    content,
    bytesOf((to) => [to.long(adler32.buf(content) >>> 0), to.ustring('/')]),
  ])
}

export function logOf(txns: readonly LoggedTxn[]): Buffer {
  return logOfBytes(txns.map(encodeTxn))
}

export function logOfBytes(txns: readonly Buffer[]): Buffer {
  return bytesOf((to) => {
    to.bytes(Buffer.from('ZKLG\0\0\0\x02', 'latin1'))
    to.long(0)
    for (const bytes of txns) {
      to.long(adler32.buf(bytes) >>> 0)
      to.buffer(bytes)
      to.bytes(Buffer.from('B'))
    }
  })
}

/** A txn with several changes is a multi. A txn without any is an error. */
export function encodeTxn({ zxid, time, changes, digest }: LoggedTxn): Buffer {
  const operations = changes.map(encodeChange)
  const multi = bytesOf((to) => {
    to.vector(operations, (_, [type, bytes]) => [to.int(type), to.buffer(bytes)])
  })
  const error = [OPCODE.error, bytesOf((to) => to.int(-101))] as const
  const [type, bytes] = changes.length > 1 ? [OPCODE.multi, multi] : (operations[0] ?? error)
  return bytesOf((to) => {
    to.long(SESSION)
    to.int(1)
    to.long(zxid)
    to.long(time)
    to.int(type)
    to.bytes(bytes)
    if (digest === undefined) return
    to.int(2)
    to.long(digest)
  })
}

function encodeChange(change: Change): readonly [number, Buffer] {
  switch (change.kind) {
    case 'create':
      return encodeCreate(change)
    case 'delete':
      return [OPCODE.delete, bytesOf((to) => to.ustring(change.path))]
    case 'setData': {
      const { path, data, version } = change
      return [OPCODE.setData, bytesOf((to) => [to.ustring(path), to.buffer(data), to.int(version)])]
    }
    case 'setAcl': {
      const { path, acl, aversion } = change
      return [
        OPCODE.setACL,
        bytesOf((to) => [to.ustring(path), writeAcl(to, acl), to.int(aversion)]),
      ]
    }
    case 'closeSession': {
      const { paths } = change
      return [OPCODE.closeSession, bytesOf((to) => paths.length > 0 && writeStrings(to, paths))]
    }
  }
}

function encodeCreate(change: Change & { kind: 'create' }): readonly [number, Buffer] {
  const { path, data, acl, owner, parentCreated } = change
  const isContainer = owner === CONTAINER_OWNER
  const bytes = bytesOf((to) => {
    to.ustring(path)
    to.buffer(data)
    writeAcl(to, acl)
    if (!isContainer) to.bool(owner !== 0)
    to.int(parentCreated)
  })
  return [isContainer ? OPCODE.createContainer : OPCODE.create2, bytes]
}
