/**
 * Reads a transaction log of Apache ZooKeeper: a header, then records, then the zeros with which
 * the file was preallocated. A record has a checksum, a length, the bytes of a txn, and an end
 * mark.
 *
 * @see org.apache.zookeeper.server.persistence.FileTxnLog
 */
import { closeSync, fstatSync, openSync, readSync } from 'node:fs'
import adler32 from 'adler-32'
import { badValue, errorOfFile } from './damage.js'
import { decodeTxn } from './logged-txn.js'
import type { LoggedTxn } from './zookeeper-tree.js'

/** `ZKLG`, and the format 2. The id of the database follows. */
const MAGIC = Buffer.from('ZKLG\0\0\0\x02', 'latin1')
const FILE_HEADER_BYTES = 16
/** The checksum as a long, and the length. */
const RECORD_HEADER_BYTES = 12
const END_MARK = 0x42
/** 64 times ZooKeeper's default limit on a request. */
const TXN_BYTES_MAX = 64 * 1024 * 1024
const ZEROS = Buffer.alloc(64 * 1024)

/**
 * Yields the txns of a log.
 *
 * @param onTorn Called if the last record is incomplete. A crash leaves such a record, and
 *   ZooKeeper ignores it too.
 * @throws StorageError DAMAGED if any other record is wrong, STORAGE if the file cannot be read.
 */
export function* readLog(path: string, onTorn: () => void): Generator<LoggedTxn> {
  try {
    const file = openSync(path, 'r')
    try {
      yield* txnsIn(file, onTorn)
    } finally {
      closeSync(file)
    }
  } catch (error) {
    throw errorOfFile(path, error)
  }
}

function* txnsIn(file: number, onTorn: () => void): Generator<LoggedTxn> {
  const end = endOfContent(file)
  const magic = readAt(file, 0, Math.min(MAGIC.length, end))
  if (!magic.equals(MAGIC.subarray(0, magic.length))) {
    throw badValue('it does not begin like a log of ZooKeeper')
  }
  for (let at = FILE_HEADER_BYTES; at < end;) {
    const start = at + RECORD_HEADER_BYTES
    if (start > end) return onTorn()
    const header = readAt(file, at, RECORD_HEADER_BYTES)
    const [checksum, length] = [header.readUInt32BE(4), header.readUInt32BE(8)]
    if (length > TXN_BYTES_MAX) {
      throw badValue(`the txn at byte ${at} has ${length} bytes; the limit is ${TXN_BYTES_MAX}`)
    }
    const record = readAt(file, start, Math.min(length + 1, end - start))
    if (record.length <= length && !beginsWithTxn(record, checksum)) return onTorn()
    const bytes = record.subarray(0, length)
    if (record[length] !== END_MARK || adler32.buf(bytes) >>> 0 !== checksum) {
      throw badValue(`the checksum of the txn at byte ${at} is wrong`)
    }
    yield decodeTxn(bytes)
    at = start + length + 1
  }
}

/**
 * True if `bytes` has a complete txn and its end mark. The record is then not torn by a crash, but
 * has a damaged length.
 */
function beginsWithTxn(bytes: Buffer, checksum: number): boolean {
  let [checked, sum] = [0, 1]
  for (let at = bytes.indexOf(END_MARK); at !== -1; at = bytes.indexOf(END_MARK, at + 1)) {
    sum = adler32.buf(bytes.subarray(checked, at), sum) >>> 0
    checked = at
    if (sum === checksum) return true
  }
  return false
}

/** The size of the file without the zeros at its end. */
function endOfContent(file: number): number {
  for (let size = fstatSync(file).size; size > 0; size -= ZEROS.length) {
    const start = Math.max(0, size - ZEROS.length)
    const bytes = readAt(file, start, size - start)
    if (!bytes.equals(ZEROS)) return start + bytes.findLastIndex((byte) => byte !== 0) + 1
  }
  return 0
}

/** Bytes beyond the end of the file are returned as zeros. */
function readAt(file: number, at: number, length: number): Buffer {
  const bytes = Buffer.allocUnsafe(length)
  let read = 0
  for (let more = 1; more > 0 && read < length; read += more) {
    more = readSync(file, bytes, read, length - read, at + read)
  }
  return bytes.fill(0, read)
}
