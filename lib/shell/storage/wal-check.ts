/**
 * Checks SQLite's write-ahead log before SQLite opens it, and makes its last commit durable.
 *
 * When SQLite recovers a WAL, it silently stops at the first frame with a wrong checksum. That is
 * right for a transaction that was being written during a power failure. But after a flipped bit in
 * the middle, every acknowledged commit behind it is lost, and no check of SQLite notices. The two
 * cases can be distinguished: a commit is synced before the next one begins, so only the last
 * transaction can be incomplete. So after a power failure, at most one commit frame with the WAL
 * header's salts lies at or after the bad frame.
 *
 * A flipped bit in the very last transaction cannot be distinguished from an incomplete write.
 *
 * File format: https://sqlite.org/fileformat2.html#walformat
 */
import { closeSync, fsyncSync, readSync, statSync, writeSync } from 'node:fs'
import { openSync } from '../platform/files.js'
import { ReadError } from './disk-retries.js'

const HEADER_BYTES = 32
const FRAME_HEADER_BYTES = 24
const MAGIC_LITTLE_ENDIAN = 0x377f0682
const MAGIC_BIG_ENDIAN = 0x377f0683
const PAGE_BYTES_MIN = 512
const PAGE_BYTES_MAX = 65_536

interface Checksum {
  first: number
  second: number
}

interface WalHeader {
  readonly littleEndian: boolean
  readonly pageBytes: number
  readonly salt1: number
  readonly salt2: number
  readonly checksum: Checksum
}

export interface WalFinding {
  /** Frames up to the last commit. SQLite must find the same number. */
  readonly frames: number
  /** Why the WAL is damaged; `undefined` if it is valid, missing, or incomplete only at its end. */
  readonly damage: string | undefined
}

/** What a `ReadError` says if the WAL differs from its first reading. */
export const CHANGED = 'two attempts to read its WAL found different contents'

const EMPTY: WalFinding = { frames: 0, damage: undefined }

/** Gets the page of each valid frame, in order. The buffer is reused after the call. */
type OnPage = (number: number, page: Buffer, isCommit: boolean) => void

/** No connection may be writing to the WAL. */
export function checkWal(path: string, onPage?: OnPage): WalFinding {
  const size = statSync(path, { throwIfNoEntry: false })?.size ?? 0
  if (size === 0) return EMPTY
  const file = openSync(path, 'r')
  try {
    return checkFile(file, size, onPage)
  } finally {
    closeSync(file)
  }
}

export function frameOffsetOf(index: number, pageBytes: number): number {
  return HEADER_BYTES + index * (FRAME_HEADER_BYTES + pageBytes)
}

/** The verified frames of a WAL's last transaction. */
export interface LastCommit {
  readonly headerBytes: Buffer
  readonly offset: number
  readonly frames: readonly Buffer[]
}

/**
 * If the sync of the last transaction has failed, Linux may have it only in the cache, and no later
 * sync would write it. It can then vanish at any moment, so a checkpoint must not rely on it
 * (wal-sync.ts). Call this before SQLite recovers the WAL, and `rewriteLastCommit` afterwards.
 *
 * @param frameCount  The number of valid frames, up to the last commit.
 * @throws ReadError if a frame is no longer valid.
 */
export function readLastCommit(path: string, frameCount: number): LastCommit | undefined {
  if (frameCount === 0) return undefined
  const file = openSync(path, 'r')
  try {
    const headerBytes = readExactly(file, 0, HEADER_BYTES)
    const header = readHeader(headerBytes)
    if (header === undefined) throw new ReadError(CHANGED)
    const offsetOf = (index: number): number => frameOffsetOf(index, header.pageBytes)
    const headOf = (index: number): Buffer => readExactly(file, offsetOf(index), FRAME_HEADER_BYTES)
    let first = frameCount - 1
    while (first > 0 && !isCommit(headOf(first - 1), header)) first -= 1
    const checksum = first === 0 ? header.checksum : checksumIn(headOf(first - 1))
    const frames = Array.from({ length: frameCount - first }, (_, at) =>
      readExactly(file, offsetOf(first + at), FRAME_HEADER_BYTES + header.pageBytes),
    )
    if (!frames.every((frame) => continues(frame, header, checksum))) throw new ReadError(CHANGED)
    return { headerBytes, offset: offsetOf(first), frames }
  } finally {
    closeSync(file)
  }
}

/**
 * Returns when the transaction is on the disk. The caller must hold SQLite's lock on the database.
 *
 * @throws ReadError if another process has begun a new WAL since `readLastCommit`.
 */
export function rewriteLastCommit(path: string, { headerBytes, offset, frames }: LastCommit): void {
  const file = openSync(path, 'r+')
  try {
    if (!readExactly(file, 0, HEADER_BYTES).equals(headerBytes)) throw new ReadError(CHANGED)
    for (const [index, frame] of frames.entries()) {
      const at = offset + index * frame.length
      for (let done = 0; done < frame.length;)
        done += writeSync(file, frame, done, frame.length - done, at + done)
    }
    fsyncSync(file)
  } finally {
    closeSync(file)
  }
}

function readExactly(file: number, at: number, length: number): Buffer {
  const bytes = Buffer.allocUnsafe(length)
  if (readSync(file, bytes, 0, length, at) < length) throw new ReadError(CHANGED)
  return bytes
}

function checksumIn(frame: Buffer): Checksum {
  return { first: frame.readUInt32BE(16), second: frame.readUInt32BE(20) }
}

function checkFile(file: number, size: number, onPage?: OnPage): WalFinding {
  const bytes = Buffer.alloc(HEADER_BYTES)
  if (readSync(file, bytes, 0, HEADER_BYTES, 0) < HEADER_BYTES) return EMPTY
  const header = readHeader(bytes)
  if (header !== undefined) return checkFrames(file, size, header, onPage)
  // The header is one small write that is synced before the first frame. So it cannot be incomplete
  // if frames follow.
  const isTorn = size <= HEADER_BYTES + FRAME_HEADER_BYTES
  return isTorn ? EMPTY : { frames: 0, damage: 'the header of its WAL is damaged' }
}

function readHeader(bytes: Buffer): WalHeader | undefined {
  const magic = bytes.readUInt32BE(0)
  if (magic !== MAGIC_LITTLE_ENDIAN && magic !== MAGIC_BIG_ENDIAN) return undefined
  const littleEndian = magic === MAGIC_LITTLE_ENDIAN
  const pageBytes = bytes.readUInt32BE(8)
  if (pageBytes < PAGE_BYTES_MIN || pageBytes > PAGE_BYTES_MAX) return undefined
  const checksum: Checksum = { first: 0, second: 0 }
  addTo(checksum, bytes, 0, 24, littleEndian)
  if (checksum.first !== bytes.readUInt32BE(24) || checksum.second !== bytes.readUInt32BE(28)) {
    return undefined
  }
  const salt1 = bytes.readUInt32BE(16)
  const salt2 = bytes.readUInt32BE(20)
  return { littleEndian, pageBytes, salt1, salt2, checksum }
}

function checkFrames(file: number, size: number, header: WalHeader, onPage?: OnPage): WalFinding {
  const frameBytes = FRAME_HEADER_BYTES + header.pageBytes
  const frame = Buffer.alloc(frameBytes)
  const checksum = header.checksum
  let bad: number | undefined
  let frames = 0
  /** Commits at or after the first bad frame. */
  let commits = 0
  for (let index = 0; HEADER_BYTES + (index + 1) * frameBytes <= size; index++) {
    const at = HEADER_BYTES + index * frameBytes
    if (readSync(file, frame, 0, frameBytes, at) < frameBytes) break
    if (bad === undefined && !continues(frame, header, checksum)) bad = index
    if (bad === undefined)
      onPage?.(frame.readUInt32BE(0), frame.subarray(FRAME_HEADER_BYTES), isCommit(frame, header))
    if (!isCommit(frame, header)) continue
    if (bad === undefined) frames = index + 1
    else commits += 1
    if (commits > 1) {
      return { frames, damage: `frame ${bad} of its WAL is damaged, and commits follow it` }
    }
  }
  return { frames, damage: undefined }
}

/**
 * True if the frame has the salts of the WAL header and the right running checksum. Updates
 * `checksum`.
 */
function continues(frame: Buffer, header: WalHeader, checksum: Checksum): boolean {
  if (!hasSalts(frame, header)) return false
  addTo(checksum, frame, 0, 8, header.littleEndian)
  addTo(checksum, frame, FRAME_HEADER_BYTES, header.pageBytes, header.littleEndian)
  return checksum.first === frame.readUInt32BE(16) && checksum.second === frame.readUInt32BE(20)
}

/**
 * True for the last frame of a transaction. Only that frame has a database size other than 0 in its
 * header.
 */
function isCommit(frame: Buffer, header: WalHeader): boolean {
  return hasSalts(frame, header) && frame.readUInt32BE(4) !== 0
}

function hasSalts(frame: Buffer, header: WalHeader): boolean {
  return frame.readUInt32BE(8) === header.salt1 && frame.readUInt32BE(12) === header.salt2
}

/** SQLite's checksum: two running sums over pairs of 32-bit words. */
function addTo(
  sum: Checksum,
  bytes: Buffer,
  offset: number,
  length: number,
  littleEndian: boolean,
): void {
  const view = new DataView(bytes.buffer, bytes.byteOffset + offset, length)
  let { first, second } = sum
  for (let at = 0; at < length; at += 8) {
    first = (first + view.getUint32(at, littleEndian) + second) >>> 0
    second = (second + view.getUint32(at + 4, littleEndian) + first) >>> 0
  }
  sum.first = first
  sum.second = second
}
