/**
 * Reads a snapshot of Apache ZooKeeper: a header, the sessions, a table of ACLs, the znodes, and a
 * seal with the checksum of all bytes before it. From 3.6 on a digest follows, and from 3.9 on the
 * last zxid, each with a further seal. The file may be compressed with gzip or Snappy.
 *
 * @see org.apache.zookeeper.server.persistence.FileSnap
 */
import { readFileSync, statSync } from 'node:fs'
import { constants, gunzipSync } from 'node:zlib'
import adler32 from 'adler-32'
import { reasonOf } from '../../core/base/kind.js'
import type { Long } from '../../shell/jute/long.js'
import { JuteReader } from '../../shell/jute/reader.js'
import { readAcl } from '../../shell/jute/records.js'
import { OPEN_ACL } from '../../core/protocol/acl.js'
import type { Acl } from '../../core/protocol/acl.js'
import { counterOf } from '../../core/protocol/zxid.js'
import type { Zxid } from '../../core/protocol/zxid.js'
import { StorageError } from '../../shell/storage/storage-error.js'
import { badValue, errorOfFile, safeNumber } from './damage.js'
import { isSnappy, unpackSnappy } from './snappy.js'
import { ZooKeeperTree } from './zookeeper-tree.js'
import type { ZooKeeperZnode } from './zookeeper-tree.js'

/** The greatest file that Node.js reads in one piece. */
const SNAPSHOT_BYTES_MAX = 2 ** 31 - 1
/** `ZKSN`, and the format 2. */
const MAGIC = Buffer.from('ZKSN\0\0\0\x02', 'latin1')
const GZIP_MAGIC = Buffer.of(0x1f, 0x8b)
/** The beginning of a gzip file that is unpacked to find the header. */
const GZIP_HEAD_BYTES = 4096
const OPEN_ACL_KEY = -1
const SESSION_BYTES = 12
const ACL_BYTES_MIN = 12
/** A zxid, a version, a digest and a seal. */
const DIGEST_PART_BYTES = 33
/** A zxid and a seal. */
const ZXID_PART_BYTES = 21

export const DIGEST_VERSION = 2

export interface Snapshot {
  readonly tree: ZooKeeperTree
  /** The newest txn that is known to have changed the tree while the snapshot was written. */
  readonly end: Zxid
  /** ZooKeeper's digest of the tree at `end`. */
  readonly digest: Long | undefined
}

/**
 * @throws StorageError DAMAGED if the file is not a whole snapshot, STORAGE if it cannot be read.
 */
export function readSnapshot(path: string): Snapshot {
  try {
    const { size } = statSync(path)
    if (size <= SNAPSHOT_BYTES_MAX) return parseSnapshot(readFileSync(path))
    const message = `${path} has ${size} bytes; the limit is ${SNAPSHOT_BYTES_MAX}`
    throw new StorageError('STORAGE', message)
  } catch (error) {
    throw errorOfFile(path, error)
  }
}

/** @throws JuteError if the bytes are not a whole snapshot. */
export function parseSnapshot(file: Buffer): Snapshot {
  const bytes = unpacked(file)
  checkMagic(bytes)
  const reader = new JuteReader(bytes.subarray(MAGIC.length))
  const checkSeal = sealsOf(bytes, reader)
  // The id of the database and the timeouts of the sessions are not needed.
  reader.long()
  const sessions = reader.vector(SESSION_BYTES, () => [reader.long(), reader.int()] as const)
  const acls = new Map<Long, readonly Acl[]>([
    [OPEN_ACL_KEY, OPEN_ACL],
    ...reader.vector(ACL_BYTES_MIN, () => [reader.long(), readAcl(reader)] as const),
  ])
  const tree = new ZooKeeperTree()
  for (const [id] of sessions) tree.sessions.add(id)
  let end = 0
  // The root has the empty path. The path `/` ends the list.
  for (let path = reader.text(); path !== '/'; path = reader.text()) {
    if ((path === '') !== (tree.znodes.size === 0))
      throw badValue('its root is not its first znode')
    const znode = readZnode(reader, acls)
    tree.put(path || '/', znode)
    end = Math.max(end, znode.czxid, znode.mzxid, znode.pzxid)
  }
  checkSeal()
  return withTrailer({ tree, end, digest: undefined }, reader, checkSeal)
}

function unpacked(file: Buffer): Buffer {
  if (isSnappy(file)) return unpackSnappy(file, SNAPSHOT_BYTES_MAX)
  if (!file.subarray(0, GZIP_MAGIC.length).equals(GZIP_MAGIC)) return file
  try {
    const head = gunzipSync(file.subarray(0, GZIP_HEAD_BYTES), {
      finishFlush: constants.Z_SYNC_FLUSH,
    })
    return hasMagic(head) ? gunzipSync(file, { maxOutputLength: SNAPSHOT_BYTES_MAX }) : head
  } catch (error) {
    throw badValue(`it cannot be unpacked: ${reasonOf(error)}`)
  }
}

function hasMagic(bytes: Buffer): boolean {
  return bytes.subarray(0, MAGIC.length).equals(MAGIC)
}

function checkMagic(bytes: Buffer): void {
  if (!hasMagic(bytes)) throw badValue('it does not begin like a snapshot of ZooKeeper')
}

function readZnode(reader: JuteReader, acls: ReadonlyMap<Long, readonly Acl[]>): ZooKeeperZnode {
  return {
    data: reader.buffer(),
    acl: acls.get(reader.long()),
    czxid: safeNumber('zxid', reader.long()),
    mzxid: safeNumber('zxid', reader.long()),
    ctime: safeNumber('time', reader.long()),
    mtime: safeNumber('time', reader.long()),
    version: reader.int(),
    created: reader.int(),
    aversion: reader.int(),
    owner: reader.long(),
    pzxid: safeNumber('zxid', reader.long()),
  }
}

/** Returns a function that reads a seal, and throws unless the seal fits all bytes before it. */
function sealsOf(bytes: Buffer, reader: JuteReader): () => void {
  let [checked, checksum] = [0, 1]
  return () => {
    const at = bytes.length - reader.rest
    checksum = adler32.buf(bytes.subarray(checked, at), checksum) >>> 0
    checked = at
    if (reader.long() !== checksum || reader.text() !== '/') throw badValue('its checksum is wrong')
  }
}

/**
 * Reads the parts after the znodes. Each can be switched off, so only their length tells which ones
 * are there.
 */
function withTrailer(snapshot: Snapshot, reader: JuteReader, checkSeal: () => void): Snapshot {
  let { end, digest } = snapshot
  if (reader.rest >= DIGEST_PART_BYTES) {
    const [zxid, version, value] = [safeNumber('zxid', reader.long()), reader.int(), reader.long()]
    checkSeal()
    if (zxid >= end && zxid > 0)
      [end, digest] = [zxid, version === DIGEST_VERSION ? value : undefined]
  }
  if (reader.rest >= ZXID_PART_BYTES) {
    const zxid = safeNumber('zxid', reader.long())
    checkSeal()
    // A leader counts the start of its epoch as applied, but no txn has that zxid.
    if (zxid > end && counterOf(zxid) !== 0) [end, digest] = [zxid, undefined]
  }
  return { ...snapshot, end, digest }
}
