/**
 * Writes and reads backup files. A file gets its final name only when it is complete and on the
 * disk. Reading checks each byte, so a file that was truncated or changed is refused.
 */
import {
  appendFileSync,
  close,
  closeSync,
  fstatSync,
  fsync,
  fsyncSync,
  ftruncate,
  readSync,
  statSync,
  write,
} from 'node:fs'
import { randomBytes } from 'node:crypto'
import { promisify } from 'node:util'
import { WireError } from '../wire/wire-error.js'
import { openSync, renameSync, rmSync, syncDirectory } from '../platform/files.js'
import { UNWRITABLE, ignore } from '../logging/ignored-errors.js'
import {
  BackupEncoder,
  HEADER_BYTES,
  MAGIC,
  decodePart,
  formatIn,
  isIntact,
  readHeader,
} from './backup-format.js'
import type { BackupEnd, BackupOrigin, BackupPart, FrameHeader } from './backup-format.js'
import { FORMAT_VERSION, OLDEST_FORMAT_VERSION } from './database-file.js'
import { openOwnFile } from './file-access.js'
import { StorageError, storageErrorOf } from './storage-error.js'

const writeAsync = promisify(write)
const truncateAsync = promisify(ftruncate)
const syncAsync = promisify(fsync)
const closeAsync = promisify(close)

/** The maximum length of a backup file's first line. Future formats must keep to it too. */
const MAGIC_BYTES_MAX = 64
/** The checksum of a larger frame is first computed in pieces of this size. */
const PIECE_BYTES = 1024 * 1024

/** Describes a backup file that is complete and synced to the disk. */
export interface WrittenBackup extends BackupEnd {
  /** The path of the backup file. */
  readonly path: string
  /** The size of the file in bytes. */
  readonly bytes: number
}

export class BackupWriter {
  readonly #path: string
  readonly #temporary: string
  readonly #file: number
  /**
   * True until `#file` is closed. It must not be closed twice, because another file may get its
   * number.
   */
  #isOpen = true
  #size = 0
  /** Received bytes of a frame that is not complete yet. */
  #rest: Uint8Array[] = []
  #restBytes = 0
  #frameIndex = 0
  #end: BackupEnd | undefined

  /** @throws StorageError if no file can be created at `path`. */
  constructor(path: string) {
    this.#path = path
    this.#temporary = temporaryNameOf(path)
    try {
      checkReplaceable(path)
      this.#file = openOwnFile(this.#temporary)
    } catch (error) {
      throw storageErrorOf(path, error)
    }
  }

  /** Bytes that are in the file. */
  get size(): number {
    return this.#size
  }

  /**
   * Takes the next bytes of the backup, and writes each frame that they complete.
   *
   * @throws StorageError if a frame is invalid, or cannot be written.
   */
  async take(bytes: Uint8Array): Promise<void> {
    this.#rest.push(bytes)
    this.#restBytes += bytes.length
    while (this.#restBytes >= HEADER_BYTES) {
      const header = this.#header()
      const length = HEADER_BYTES + header.length
      if (this.#restBytes < length) return
      const all = this.#joined()
      this.#rest = [all.subarray(length)]
      this.#restBytes -= length
      await this.#takeFrame(header, all.subarray(0, length))
    }
  }

  /**
   * Syncs the temporary file and renames it to the final path.
   *
   * @throws StorageError if the `end` frame has not arrived, or the disk fails.
   */
  async finish(): Promise<WrittenBackup> {
    const end = this.#end
    if (end === undefined) {
      throw new StorageError(
        'STORAGE',
        `${this.#path} was not written: the replica stopped before the backup was complete`,
      )
    }
    try {
      await syncAsync(this.#file)
      this.#isOpen = false
      await closeAsync(this.#file)
      renameSync(this.#temporary, this.#path)
      syncDirectory(this.#path)
    } catch (error) {
      throw storageErrorOf(this.#path, error)
    }
    return { ...end, path: this.#path, bytes: this.#size }
  }

  /** Deletes the unfinished file. */
  discard(): void {
    try {
      if (this.#isOpen) closeSync(this.#file)
    } catch (error) {
      // A failed close does not matter, because the file is deleted next.
      ignore(error, 'close an unfinished backup', UNWRITABLE, 'EIO')
    }
    this.#isOpen = false
    rmSync(this.#temporary, { force: true })
  }

  #header(): FrameHeader {
    if ((this.#rest[0]?.length ?? 0) < HEADER_BYTES) this.#rest = [this.#joined()]
    const header = readHeader(this.#rest[0] ?? MAGIC)
    if (header !== undefined) return header
    throw new StorageError(
      'STORAGE',
      `${this.#path} was not written: the replica sent something other than a backup`,
    )
  }

  #joined(): Uint8Array {
    const [first] = this.#rest
    return this.#rest.length === 1 && first !== undefined ? first : Buffer.concat(this.#rest)
  }

  async #takeFrame(header: FrameHeader, frame: Uint8Array): Promise<void> {
    const bytes = frame.subarray(HEADER_BYTES)
    if (header.kind === 'about') await this.#begin()
    if (!isIntact(header, this.#frameIndex, [bytes])) {
      throw new StorageError(
        'STORAGE',
        `${this.#path} was not written: the data from the replica has a wrong checksum`,
      )
    }
    this.#frameIndex += 1
    await this.#write(frame)
    if (header.kind !== 'about' && header.kind !== 'end') return
    const part = decodePart(header.kind, bytes)
    if (part.kind === 'about') checkSameEnsemble(this.#path, part.origin)
    if (part.kind === 'end') this.#end = part.end
  }

  async #begin(): Promise<void> {
    this.#frameIndex = 0
    this.#size = 0
    try {
      await truncateAsync(this.#file, 0)
    } catch (error) {
      throw storageErrorOf(this.#path, error)
    }
    await this.#write(MAGIC)
  }

  async #write(bytes: Uint8Array): Promise<void> {
    try {
      for (let at = 0; at < bytes.length;) {
        const { bytesWritten } = await writeAsync(
          this.#file,
          bytes,
          at,
          bytes.length - at,
          this.#size,
        )
        at += bytesWritten
        this.#size += bytesWritten
      }
    } catch (error) {
      throw storageErrorOf(this.#path, error)
    }
  }
}

/**
 * @throws StorageError if the backup cannot be written, or would replace a file that is not a
 *   backup of the same ensemble, or has newer data.
 */
export function writeBackupSync(path: string, parts: Iterable<BackupPart>): WrittenBackup {
  const temporary = temporaryNameOf(path)
  const encoder = new BackupEncoder()
  let [bytes, end]: [number, BackupEnd] = [0, { zxid: 0, digest: 0 }]
  try {
    checkReplaceable(path)
    const file = openOwnFile(temporary)
    try {
      appendFileSync(file, MAGIC)
      bytes = MAGIC.length
      for (const part of parts) {
        if (part.kind === 'about') checkSameEnsemble(path, part.origin)
        const frame = encoder.encode(part)
        appendFileSync(file, frame)
        bytes += frame.length
        if (part.kind === 'end') end = part.end
      }
      checkNotNewer(path, end)
      fsyncSync(file)
    } finally {
      closeSync(file)
    }
    renameSync(temporary, path)
    syncDirectory(path)
    return { ...end, path, bytes }
  } catch (error) {
    rmSync(temporary, { force: true })
    throw storageErrorOf(path, error)
  }
}

/**
 * Throws unless the path is free, an empty file or a backup. Another file, such as a database or a
 * device, must not be replaced.
 */
function checkReplaceable(path: string): void {
  const found = statSync(path, { throwIfNoEntry: false })
  if (found === undefined || (found.isFile() && found.size === 0)) return
  if (found.isFile() && isBackup(path)) return
  throw new StorageError(
    'STORAGE',
    `${path} exists and is not a backup; choose another path for the backup`,
  )
}

/** Throws if `path` has a backup of another ensemble, which may be the only copy of its data. */
function checkSameEnsemble(path: string, { clusterId }: BackupOrigin): void {
  const part = partIn(path, 'about')
  const found = part?.kind === 'about' ? part.origin.clusterId : undefined
  if (found === undefined || found === clusterId) return
  throw new StorageError(
    'STORAGE',
    `${path} is a backup of the ensemble ${found}, but this is the ensemble ${clusterId} (a restore or recovery makes a new one); move that file aside, or choose another path for the backup`,
  )
}

/** The files of a stopped replica may lack writes that only the backup at `path` still has. */
function checkNotNewer(path: string, { zxid }: BackupEnd): void {
  const part = partIn(path, 'end')
  if (part?.kind !== 'end' || part.end.zxid <= zxid) return
  throw new StorageError(
    'STORAGE',
    `${path} has newer data (zxid 0x${part.end.zxid.toString(16)}) than this backup would have (0x${zxid.toString(16)}); choose another path for the backup`,
  )
}

/** Reads a backup up to one part. Returns `undefined` if there is no backup, or it is damaged. */
function partIn(path: string, kind: 'about' | 'end'): BackupPart | undefined {
  if (statSync(path, { throwIfNoEntry: false }) === undefined) return undefined
  try {
    for (const { header, bytes } of framesIn(path))
      if (header.kind === kind) return decodePart(kind, bytes)
  } catch (error) {
    ignore(error, 'read a backup that is replaced', 'DAMAGED')
  }
  return undefined
}

function isBackup(path: string): boolean {
  const file = opened(path)
  try {
    return formatIn(readAt(path, file, 0, MAGIC_BYTES_MAX)) !== undefined
  } finally {
    closeSync(file)
  }
}

function temporaryNameOf(path: string): string {
  return `${path}.${randomBytes(4).toString('hex')}.part`
}

/**
 * A decoded part of a backup. `read` is the file offset at which the part ends; `size` is the size
 * of the file.
 */
export interface ReadPart {
  readonly part: BackupPart
  readonly read: number
  readonly size: number
}

interface Frame {
  readonly header: FrameHeader
  readonly bytes: Uint8Array
  /** The frame's offsets in the file. `end` is exclusive. */
  readonly start: number
  readonly end: number
  readonly size: number
}

/**
 * The parts of a backup file. All checksums are compared before the first part is yielded.
 *
 * @throws StorageError DAMAGED if the file is not a backup, or was truncated or changed.
 * @throws StorageError NEWER_FORMAT or OLDER_FORMAT if the backup has another format version.
 * @throws StorageError STORAGE if the file cannot be read.
 */
export function* readBackup(path: string): Generator<ReadPart> {
  for (const _ of framesIn(path));
  for (const { header, bytes, start, end, size } of framesIn(path)) {
    try {
      yield { part: decodePart(header.kind, bytes), read: end, size }
    } catch (error) {
      if (error instanceof WireError) throw changed(path, start)
      throw error
    }
  }
}

function* framesIn(path: string): Generator<Frame> {
  const file = opened(path)
  try {
    const { size } = fstatSync(file)
    let start = MAGIC.length
    checkMagic(path, readAt(path, file, 0, Math.min(size, MAGIC_BYTES_MAX)))
    for (let index = 0; ; index += 1) {
      const header = readHeader(readWhole(path, file, start, HEADER_BYTES, size))
      if (header === undefined || (index === 0) !== (header.kind === 'about')) {
        throw changed(path, start)
      }
      // The length is not to be trusted yet. Memory for a large frame is allocated only if its
      // checksum is right.
      if (header.length > PIECE_BYTES) {
        const pieces = piecesOf(path, file, start + HEADER_BYTES, header.length, size)
        if (!isIntact(header, index, pieces)) throw changed(path, start)
      }
      const bytes = readWhole(path, file, start + HEADER_BYTES, header.length, size)
      if (!isIntact(header, index, [bytes])) throw changed(path, start)
      const end = start + HEADER_BYTES + bytes.length
      yield { header, bytes, start, end, size }
      start = end
      if (header.kind === 'end') break
    }
    if (start !== size)
      throw new StorageError(
        'DAMAGED',
        `${path} is damaged: it has extra bytes after the end of the backup`,
      )
  } finally {
    closeSync(file)
  }
}

function opened(path: string): number {
  try {
    return openSync(path, 'r')
  } catch (error) {
    throw storageErrorOf(path, error)
  }
}

function checkMagic(path: string, line: Uint8Array): void {
  const format = formatIn(line)
  if (format === undefined) {
    const isZooKeepers = /^ZK(?:SN|LG)/.test(Buffer.from(line).toString('latin1'))
    const advice = isZooKeepers ? ': it is a file of ZooKeeper, for vivarium convert' : ''
    throw new StorageError('DAMAGED', `${path} is not a backup of vivarium${advice}`)
  }
  if (format >= OLDEST_FORMAT_VERSION && format <= FORMAT_VERSION) return
  const code = format > FORMAT_VERSION ? 'NEWER_FORMAT' : 'OLDER_FORMAT'
  throw new StorageError(
    code,
    `${path} has backup format ${format}, expected ${OLDEST_FORMAT_VERSION} to ${FORMAT_VERSION}; read it with the version of vivarium that wrote it`,
  )
}

function readWhole(
  path: string,
  file: number,
  at: number,
  length: number,
  size: number,
): Uint8Array {
  const bytes = at + length > size ? undefined : readAt(path, file, at, length)
  if (bytes?.length === length) return bytes
  throw truncated(path, size)
}

function* piecesOf(
  path: string,
  file: number,
  start: number,
  length: number,
  size: number,
): Generator<Uint8Array> {
  const end = start + length
  if (end > size) throw truncated(path, size)
  for (let at = start; at < end; at += PIECE_BYTES) {
    yield readWhole(path, file, at, Math.min(PIECE_BYTES, end - at), size)
  }
}

function truncated(path: string, size: number): StorageError {
  const message = `${path} is cut or changed: it has ${size} bytes, and its end is missing`
  return new StorageError('DAMAGED', message)
}

function readAt(path: string, file: number, at: number, length: number): Uint8Array {
  const bytes = Buffer.allocUnsafe(length)
  let read = 0
  try {
    for (let more = 1; more > 0 && read < length; read += more) {
      more = readSync(file, bytes, read, length - read, at + read)
    }
  } catch (error) {
    throw storageErrorOf(path, error)
  }
  return bytes.subarray(0, read)
}

function changed(path: string, at: number): StorageError {
  const message = `${path} is damaged: a checksum is wrong in the part that begins at byte ${at}`
  return new StorageError('DAMAGED', message)
}
