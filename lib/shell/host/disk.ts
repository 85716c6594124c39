/**
 * The host's access to its disk.
 *
 * It combines the writes of one tick of the event loop into one transaction. It measures the time
 * of that transaction, and reports it while there is a listener. Between ticks it runs maintenance,
 * such as deleting old log entries. After a disk error it opens the storage again. So `Storage`
 * needs no knowledge of ticks or clocks.
 */
import { assert } from '../../core/base/assert.js'
import type { Ticket } from '../../core/replica/input.js'
import type { Write } from '../../core/replica/effect.js'
import type { Recovered } from '../../core/replica/load.js'
import type { FsyncTrace } from '../../core/replica/view-message.js'
import { StorageError } from '../storage/storage-error.js'
import type { StorageErrorCode } from '../storage/storage-error.js'
import type { Storage } from '../storage/storage.js'
import { sizeOfTxn } from '../../core/tree/size.js'
import { instant, mono } from './clock.js'
import { Retries } from './retries.js'
import type { Retry } from './retries.js'

/** Approximate bytes of a znode in a snapshot, in addition to its path and data. */
const ZNODE_BYTES = 100
/** Time limit of one step of storage maintenance, such as deleting old log entries. */
const MAINTENANCE_MS = 4
const MAINTENANCE_PAUSE_MS = 20
/**
 * Errors that may be temporary. SLOT_TAKEN is included because this process has the slot's lock, so
 * only a tool such as a backup can have locked the database.
 */
const TEMPORARY: ReadonlySet<StorageErrorCode> = new Set(['STORAGE', 'SLOT_TAKEN'])

export interface DiskOptions {
  readonly storage: Storage
  /** Returns a new storage that is not open yet. Called for each load from the disk. */
  readonly create: () => Storage
  /** Called if maintenance or a retry throws. Both run from timers. */
  readonly failed: (error: unknown) => void
  /** Called when the delay after a disk error is over. It must call `Disk.reload`. */
  readonly load: () => void
}

export class Disk {
  /** Called after every transaction, when its data is on the disk. */
  listener: ((trace: FsyncTrace) => void) | undefined
  readonly #options: DiskOptions
  readonly #retries = new Retries()
  /** `undefined` while the disk is closed. */
  #storage: Storage | undefined
  /** The timer of the next maintenance or the next retry. */
  #timer: NodeJS.Timeout | undefined
  #writes: Write[] = []
  #tickets: Ticket[] = []
  #fsyncs = 0
  #fsyncMs = 0
  #fsyncMsMax = 0
  #refusals = 0

  constructor(options: DiskOptions) {
    this.#options = options
    this.#storage = options.storage
  }

  get isOpen(): boolean {
    return this.#storage !== undefined
  }

  /** True if there are writes that are not on the disk yet. */
  get hasWrites(): boolean {
    return this.#tickets.length > 0
  }

  get counters(): Readonly<Record<string, number>> {
    return {
      fsyncs: this.#fsyncs,
      fsyncMs: this.#fsyncMs,
      fsyncMsMax: this.#fsyncMsMax,
      databaseBytes: this.#storage?.bytes ?? 0,
      diskRetries: this.#refusals,
    }
  }

  push(ticket: Ticket, writes: readonly Write[]): void {
    for (const write of writes) this.#writes.push(write)
    this.#tickets.push(ticket)
  }

  /**
   * Writes everything that was requested since the last call, in one transaction.
   *
   * @returns The tickets (ids of `persist` effects) whose writes are now on the disk.
   * @throws StorageError if the transaction fails.
   */
  flush(): readonly Ticket[] {
    const tickets = this.#tickets
    if (tickets.length === 0) return tickets
    const writes = this.#writes
    this.#writes = []
    this.#tickets = []
    assert(this.#storage !== undefined, 'the storage must be open when writes are flushed')
    const begun = instant()
    this.#storage.write(writes)
    const durationMs = mono() - begun.mono
    this.#fsyncs += 1
    this.#fsyncMs += durationMs
    this.#fsyncMsMax = Math.max(this.#fsyncMsMax, durationMs)
    this.listener?.({
      kind: 'fsync',
      start: begun.wall,
      durationMs,
      writes: writes.length,
      bytes: bytesOf(writes),
    })
    this.#maintainLater()
    return tickets
  }

  /**
   * Closes the disk and schedules another load, if the error may be temporary and attempts are
   * left.
   *
   * @returns `undefined` if there is no further attempt.
   */
  retry(error: unknown): Retry | undefined {
    const isTemporary = error instanceof StorageError && TEMPORARY.has(error.code)
    const retry = isTemporary ? this.#retries.next(mono()) : undefined
    if (retry === undefined) return undefined
    this.#refusals += 1
    this.close()
    this.#timer = setTimeout(this.#load, retry.delayMs)
    return retry
  }

  /**
   * Discards all writes that are not on the disk, and reads the disk again.
   *
   * @throws StorageError if the storage cannot be opened. The disk is closed then.
   */
  reload(): Recovered {
    this.close()
    const storage = this.#options.create()
    const recovered = storage.open()
    this.#storage = storage
    this.#retries.loaded(mono())
    this.#maintainLater()
    return recovered
  }

  close(): void {
    clearTimeout(this.#timer)
    this.#timer = undefined
    this.#writes = []
    this.#tickets = []
    this.#storage?.close()
    this.#storage = undefined
  }

  /** Runs maintenance in small steps until nothing is left to do or the disk is closed. */
  #maintainLater(): void {
    if (this.#storage === undefined) return
    this.#timer ??= setTimeout(this.#maintain, MAINTENANCE_PAUSE_MS)
  }

  readonly #maintain = (): void => {
    this.#timer = undefined
    try {
      if (this.#storage?.maintain(MAINTENANCE_MS) === true) this.#maintainLater()
    } catch (error) {
      this.#options.failed(error)
    }
  }

  readonly #load = (): void => {
    try {
      this.#options.load()
    } catch (error) {
      this.#options.failed(error)
    }
  }
}

function bytesOf(writes: readonly Write[]): number {
  let bytes = 0
  for (const write of writes) {
    if (write.kind === 'append') for (const { txn } of write.entries) bytes += sizeOfTxn(txn)
    if (write.kind !== 'snapshotNodes') continue
    for (const { path, data } of write.nodes)
      bytes += ZNODE_BYTES + path.length + (data?.length ?? 0)
  }
  return bytes
}
