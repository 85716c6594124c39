/**
 * Keeps a read from seeing the writes that its session has called after it (promise P2).
 *
 * Those writes do not wait for the read. Instead, the read's rows are copied right before the table
 * applies the first of them. That state is new enough, because the write was committed after the
 * read's call. Any later write counts, because a write of another key can evict the read's key.
 */
import { ListNode } from '../common/list-node.js'
import { Row } from './key-table.js'
import type { KeyTable } from './key-table.js'

/** Copies of rows, and the time by which to judge their expiry. */
export interface SavedRows {
  readonly rows: { get(key: string): Row | undefined; values(): Iterable<Row> }
  readonly now: number
}

/** A read that has not been evaluated yet. */
export class PendingRead extends ListNode {
  /** `undefined` for a read of all keys. */
  readonly key: string | undefined
  /** If this is set, the read must use it instead of the table. */
  saved: SavedRows | undefined
  /** The serial number of the last write before this read. */
  lastWrite: number = Infinity

  constructor(key: string | undefined) {
    super()
    this.key = key
  }

  /** Call this when the read is evaluated or has failed. Idempotent. */
  end(): void {
    this.unlink()
    this.saved = undefined
  }
}

export class ReadOrder {
  /**
   * The sentinel of the list of reads without saved rows, which are in the order of their calls.
   */
  readonly #list = new PendingRead(undefined)
  /** For each batch that a read precedes: the serial number of each command. */
  readonly #batches = new Map<string | number, readonly number[]>()
  #lastWrite = 0

  /** Returns the serial number for a new write. */
  addWrite(): number {
    return (this.#lastWrite += 1)
  }

  addRead(read: PendingRead): void {
    read.lastWrite = this.#lastWrite
    read.insertBefore(this.#list)
  }

  /**
   * Announces a batch of this session. It is remembered while a read precedes it, because it can
   * still be applied after its calls have timed out.
   */
  addBatch(batchId: string, serials: readonly number[]): void {
    this.#batches.set(batchId, serials)
    for (const [id, each] of this.#batches) {
      if (this.#list.next.lastWrite < (each.at(-1) ?? 0)) return
      this.#batches.delete(id)
    }
  }

  /** Forgets a batch that will never be applied. */
  removeBatch(batchId: string): void {
    this.#batches.delete(batchId)
  }

  /** Returns the function to call before each command of a batch, if that batch needs one. */
  beforeCommandsOf(
    batchId: string | number,
    copy: { readonly table: KeyTable; now(): number },
  ): ((index: number) => void) | undefined {
    const serials = this.#batches.get(batchId)
    if (serials === undefined) return undefined
    const list = this.#list
    const copies = new Map<string, Row>()
    return (index) => {
      if (list.next.lastWrite >= serials[index]!) return
      const { rows } = copy.table
      const saved = { rows: new Map<string, Row>(), now: copy.now() }
      let all: SavedRows | undefined
      for (let read = list.next; read.lastWrite < serials[index]!; read = list.next) {
        if (read.key === undefined) {
          all ??= { rows: new SavedTable(copy.table, copies), now: saved.now }
          read.saved = all
        } else {
          const row = rows.get(read.key)
          if (row !== undefined) saved.rows.set(row.key, copyOf(row))
          read.saved = saved
        }
        read.unlink()
      }
    }
  }
}

/**
 * Returns a saved row, or the table's own if that is equal, because it caches the decoded value.
 */
export function savedRowOf(saved: SavedRows, table: KeyTable, key: string): Row | undefined {
  const copy = saved.rows.get(key)
  const row = table.rows.get(key)
  if (copy === undefined || row === undefined) return copy
  return isEqual(row, copy) ? row : copy
}

/**
 * All rows of a table. A batch can have hundreds of these at once, so they share the copies of
 * unchanged rows, and each gets its `Map` only when a key is looked up.
 */
class SavedTable {
  readonly #list: Row[] = []
  #rows: Map<string, Row> | undefined

  /** @param copies The latest copy of each row. */
  constructor(table: KeyTable, copies: Map<string, Row>) {
    for (const row of table.rows.values()) {
      let copy = copies.get(row.key)
      if (copy === undefined || !isEqual(row, copy)) copies.set(row.key, (copy = copyOf(row)))
      this.#list.push(copy)
    }
  }

  get(key: string): Row | undefined {
    return (this.#rows ??= new Map(this.#list.map((row) => [row.key, row]))).get(key)
  }

  values(): Iterable<Row> {
    return this.#list
  }
}

function isEqual(row: Row, copy: Row): boolean {
  return (
    row.version === copy.version && row.value === copy.value && row.expiresAt === copy.expiresAt
  )
}

function copyOf({ key, value, version, expiresAt, decoded }: Row): Row {
  const copy = new Row(
    key,
    typeof value === 'object' ? structuredClone(value) : value,
    version,
    expiresAt,
  )
  copy.decoded = decoded
  return copy
}
