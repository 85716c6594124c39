/**
 * The file `N.zxid`, in which the only voter of a shared directory publishes the newest txn that it has committed. A
 * process that has applied that txn needs no message for a sync. Only running processes read the file, so it is never
 * synced to the disk.
 *
 * A voter that is killed leaves its last zxid behind, and the next one may have a release that publishes nothing. But every
 * release replaces the slot's socket before it commits. So the file names the socket of its writer, and counts only while
 * that socket is there.
 */
import { Buffer } from 'node:buffer'
import {
  closeSync,
  constants,
  ftruncateSync,
  openSync,
  readSync,
  statSync,
  writeSync,
} from 'node:fs'
import { open, statfs } from 'node:fs/promises'
import type { FileHandle } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import zlib from 'node:zlib'
import createDebug from 'debug'
import type { Zxid } from '../../core/protocol/zxid.js'
import { createFile } from '../storage/file-access.js'
import { performance } from '../time/real-time.js'
import type { Slot } from './slots.js'

const log = createDebug('vivarium:slots')

/** The offsets of the fields. The checksum shows a read that has overlapped a write. */
const ZXID = 0
const SOCKET_INODE = 8
const SOCKET_TIME = 16
const INCARNATION_KEY = 24
const CHECKSUM = 28
const BYTES = 32

/**
 * ext4, btrfs, tmpfs and overlayfs. There all processes see one cached copy of the file, and a read of it takes no lock. On XFS
 * a read would wait for the writer, which may wait for the disk.
 */
export const FILE_SYSTEMS: ReadonlySet<number> = new Set([
  0xef_53, 0x91_23_68_3e, 0x01_02_19_94, 0x79_4c_76_30,
])
/** After this time without a read, the kernel may have dropped its copy. The file is then opened again. */
const CACHED_MS = 10_000
/** The least time between two attempts to open the file. */
const RETRY_MS = 1000

function pathOf(dir: string, id: number): string {
  return join(dir, `${id}.zxid`)
}

export class ZxidWriter {
  readonly #slot: Pick<Slot, 'id' | 'lockPath' | 'listen'>
  readonly #bytes = Buffer.alloc(BYTES)
  readonly #checked = this.#bytes.subarray(0, CHECKSUM)
  /** `undefined` before the first zxid, and `null` once this writer has given up. */
  #file: number | undefined | null

  constructor(slot: Pick<Slot, 'id' | 'lockPath' | 'listen'>, incarnationKey: number) {
    this.#slot = slot
    this.#bytes.writeUInt32LE(incarnationKey, INCARNATION_KEY)
  }

  /**
   * Call it only while the replica listens on its socket. If the file cannot be written, the other processes use messages.
   *
   * @throws The error of the file system if an outdated zxid stays in the file. The replica must stop then.
   */
  write(zxid: Zxid | undefined): void {
    if (zxid !== undefined && this.#file === undefined) this.#file = this.#open()
    const file = this.#file
    if (file === undefined || file === null) return
    this.#bytes.writeDoubleLE(zxid ?? Number.NaN, ZXID)
    this.#bytes.writeUInt32LE(zlib.crc32(this.#checked), CHECKSUM)
    try {
      if (writeSync(file, this.#bytes, 0, BYTES, 0) === BYTES) return
    } catch (error) {
      log('the zxid cannot be published: %o', error)
    }
    ftruncateSync(file)
    this.close()
  }

  close(): void {
    if (typeof this.#file === 'number') closeSync(this.#file)
    this.#file = null
  }

  #open(): number | null {
    if (process.platform !== 'linux') return null
    try {
      const { id, lockPath, listen } = this.#slot
      const file = pathOf(dirname(lockPath), id)
      const { ino, mtimeMs } = statSync(listen.slice('unix:'.length))
      this.#bytes.writeDoubleLE(ino, SOCKET_INODE)
      this.#bytes.writeDoubleLE(mtimeMs, SOCKET_TIME)
      createFile(file)
      return openSync(file, constants.O_WRONLY | constants.O_NOFOLLOW)
    } catch (error) {
      log('the zxid cannot be published: %o', error)
      return null
    }
  }
}

/**
 * Reads the file in a thread of the application, which must not wait for a disk (promise P10 in docs/promises.md). So it
 * opens the file and reads it first in the background, and its reads leave no access time.
 */
export class ZxidReader {
  readonly #dir: string
  readonly #bytes = Buffer.alloc(BYTES)
  readonly #checked = this.#bytes.subarray(0, CHECKSUM)
  #opened:
    | { readonly voter: number; readonly file: FileHandle; readonly socket: string }
    | undefined
  #opening: Promise<void> | undefined
  #readAt = -Infinity
  #retryAt = -Infinity

  constructor(dir: string) {
    this.#dir = dir
  }

  read(voter: number): { readonly zxid: Zxid; readonly incarnationKey: number } | undefined {
    const now = performance.now()
    const opened = this.#opened
    const bytes = this.#bytes
    try {
      if (opened?.voter === voter && now - this.#readAt < CACHED_MS) {
        this.#readAt = now
        if (
          readSync(opened.file.fd, bytes, 0, BYTES, 0) === BYTES &&
          this.#isValid(opened.socket)
        ) {
          const zxid = bytes.readDoubleLE(ZXID)
          const incarnationKey = bytes.readUInt32LE(INCARNATION_KEY)
          return Number.isNaN(zxid) ? undefined : { zxid, incarnationKey }
        }
      }
    } catch (error) {
      log('the published zxid cannot be read: %o', error)
    }
    // The file may have been replaced.
    if (now >= this.#retryAt && this.#opening === undefined) {
      this.#retryAt = now + RETRY_MS
      this.#opening = this.#open(voter).finally(() => (this.#opening = undefined))
    }
    return undefined
  }

  /** Idempotent. Never rejects. */
  async close(): Promise<void> {
    this.#retryAt = Infinity
    await this.#opening
    await this.#closeFile()
  }

  #isValid(socket: string): boolean {
    const bytes = this.#bytes
    if (bytes.readUInt32LE(CHECKSUM) !== zlib.crc32(this.#checked)) return false
    const { ino, mtimeMs } = statSync(socket)
    return ino === bytes.readDoubleLE(SOCKET_INODE) && mtimeMs === bytes.readDoubleLE(SOCKET_TIME)
  }

  /** Never rejects. Only the owner of the file may read it without an access time, so other users use messages. */
  async #open(voter: number): Promise<void> {
    await this.#closeFile()
    let file: FileHandle | undefined
    try {
      if (process.platform !== 'linux' || !FILE_SYSTEMS.has((await statfs(this.#dir)).type)) return
      file = await open(pathOf(this.#dir, voter), constants.O_RDONLY | constants.O_NOATIME)
      await file.read(Buffer.alloc(BYTES), 0, BYTES, 0)
      this.#opened = { voter, file, socket: join(this.#dir, `${voter}.sock`) }
      this.#readAt = performance.now()
    } catch (error) {
      log('the published zxid cannot be opened: %o', error)
      await file?.close().catch(() => undefined)
    }
  }

  async #closeFile(): Promise<void> {
    const file = this.#opened?.file
    this.#opened = undefined
    await file?.close().catch(() => undefined)
  }
}
