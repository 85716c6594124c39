/**
 * The host's access to its disk.
 *
 * It combines the writes of one tick of the event loop into one transaction. It measures the time
 * of that transaction, and reports it while there is a listener. Between ticks it runs maintenance,
 * such as deleting old log entries. After a disk error it opens the storage again. So `Storage`
 * needs no knowledge of ticks or clocks.
 *
 * A slow disk (`DiskSpeed`) is synced in the background, one transaction at a time. Later writes
 * wait in memory. If that sync hangs, the host stops handling inputs, as if the thread were
 * blocked. That limits the waiting writes, and the other members replace a leader.
 */
import { assert } from '../../core/base/assert.js'
import type { Input, Instant, Ticket } from '../../core/replica/input.js'
import type { Write } from '../../core/replica/effect.js'
import type { Recovered } from '../../core/replica/load.js'
import type { FsyncTrace } from '../../core/replica/view-message.js'
import { StorageError } from '../storage/storage-error.js'
import type { StorageErrorCode } from '../storage/storage-error.js'
import type { Storage } from '../storage/storage.js'
import { sizeOfTxn } from '../../core/tree/size.js'
import { instant, mono } from './clock.js'
import { DiskSpeed, SLOW_WRITE_MS } from '../../core/replica/disk-speed.js'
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
  /** Called when `takeInputs` has something to return. */
  readonly wake: () => void
  /** Called when the disk has become so slow that the operator must know. */
  readonly onSlow: (writeMs: number) => void
  /** A sync in the background that takes this long counts as hanging. */
  readonly hangMs: number
}

interface Transaction {
  readonly tickets: readonly Ticket[]
  readonly writes: readonly Write[]
  readonly begun: Instant
}

const NO_INPUTS: readonly Input[] = []

export class Disk {
  /** Called after every transaction, when its data is on the disk. */
  listener: ((trace: FsyncTrace) => void) | undefined
  readonly #options: DiskOptions
  readonly #retries = new Retries()
  /** `undefined` while the disk is closed. */
  #storage: Storage | undefined
  /** The timer of the next maintenance or the next retry. */
  #timer: NodeJS.Timeout | undefined
  readonly #speed = new DiskSpeed()
  /** The transaction that is being synced in the background. */
  #syncing: Transaction | undefined
  #inputs: Input[] = []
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

  /** True if `flush` would begin a transaction. */
  get hasWrites(): boolean {
    return this.#tickets.length > 0 && this.#syncing === undefined
  }

  get isHanging(): boolean {
    return this.#syncing !== undefined && mono() - this.#syncing.begun.mono >= this.#options.hangMs
  }

  get counters(): Readonly<Record<string, number>> {
    return {
      fsyncs: this.#fsyncs,
      fsyncMs: this.#fsyncMs,
      fsyncMsMax: this.#fsyncMsMax,
      diskSlow: Number(this.#speed.isReported),
      databaseBytes: this.#storage?.bytes ?? 0,
      diskRetries: this.#refusals,
    }
  }

  push(ticket: Ticket, writes: readonly Write[]): void {
    for (const write of writes) this.#writes.push(write)
    this.#tickets.push(ticket)
  }

  /**
   * Writes everything that was requested since the last call, in one transaction. Does nothing
   * while an earlier one is being synced.
   *
   * @throws StorageError if the transaction fails.
   */
  flush(): void {
    if (!this.hasWrites) return
    const [storage, transaction] = this.#begin()
    const synced = this.#speed.isSlow ? storage.writeInBackground?.(transaction.writes) : undefined
    if (synced !== undefined) return void this.#awaitSync(transaction, synced)
    storage.write(transaction.writes)
    this.#finish(transaction, Infinity)
  }

  /**
   * Writes everything that waits, however slow the disk is. `close` must follow.
   *
   * @throws StorageError if the transaction fails.
   */
  flushLast(): void {
    if (this.#tickets.length === 0) return
    const [storage, { writes }] = this.#begin()
    storage.write(writes)
  }

  #begin(): [Storage, Transaction] {
    assert(this.#storage !== undefined, 'the storage must be open when writes are flushed')
    const transaction = { tickets: this.#tickets, writes: this.#writes, begun: instant() }
    this.#writes = []
    this.#tickets = []
    return [this.#storage, transaction]
  }

  /** Returns the inputs that tell the replica of the transactions that have ended. */
  takeInputs(): readonly Input[] {
    const inputs = this.#inputs
    if (inputs.length === 0) return NO_INPUTS
    this.#inputs = []
    return inputs
  }

  async #awaitSync(transaction: Transaction, synced: Promise<void>): Promise<void> {
    const commitMs = mono() - transaction.begun.mono
    this.#syncing = transaction
    try {
      await synced
      if (this.#syncing !== transaction) return
      this.#syncing = undefined
      const hungMs = mono() - transaction.begun.mono - this.#options.hangMs
      this.#finish(transaction, Math.max(commitMs, hungMs))
      this.#options.wake()
    } catch (error) {
      // After `close`, nobody waits for the transaction, and the next opening syncs what it finds.
      if (this.#syncing === transaction) this.#options.failed(error)
    }
  }

  /**
   * @param blockedMs For how long the host could handle no input; `Infinity` for the whole time.
   */
  #finish({ tickets, writes, begun }: Transaction, blockedMs: number): void {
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
    for (const ticket of tickets) this.#inputs.push({ kind: 'persisted', ticket })
    if (this.#speed.isSlow || durationMs >= SLOW_WRITE_MS)
      this.#recordSpeed(durationMs, Math.min(blockedMs, durationMs))
    this.#maintainLater()
  }

  #recordSpeed(writeMs: number, blockedMs: number): void {
    const { isReported } = this.#speed
    this.#speed.record(mono(), writeMs)
    if (this.#speed.isReported && !isReported) this.#options.onSlow(writeMs)
    this.#inputs.push({ kind: 'diskSlow', writeMs, blockedMs })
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
    this.#syncing = undefined
    this.#inputs = []
    this.#storage?.close()
    this.#storage = undefined
  }

  /** Runs maintenance in small steps until nothing is left to do or the disk is closed. */
  #maintainLater(): void {
    if (this.#storage === undefined || this.#timer !== undefined) return
    const pauseMs = Math.max(MAINTENANCE_PAUSE_MS, this.#speed.heldUntil - mono())
    this.#timer = setTimeout(this.#maintain, pauseMs)
  }

  readonly #maintain = (): void => {
    this.#timer = undefined
    const begun = mono()
    // The end of the sync sets the timer again.
    if (this.#syncing !== undefined) return
    if (begun < this.#speed.heldUntil) return this.#maintainLater()
    try {
      const hasMore = this.#storage?.maintain(MAINTENANCE_MS) === true
      const durationMs = mono() - begun
      if (durationMs >= SLOW_WRITE_MS) {
        this.#recordSpeed(durationMs, durationMs)
        this.#options.wake()
      }
      if (hasMore) this.#maintainLater()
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
