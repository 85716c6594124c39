/**
 * Encodes a batch: the messages that go to one peer or View together, as one MessagePack array.
 *
 * Under load a batch consists mostly of log entries, whose txns are encoded already. This file copies those directly,
 * without arrays of fields. It gives the same bytes as msgpackr, which encodes and decodes all other messages.
 */
import { Buffer } from 'node:buffer'
import { epochOf } from '../protocol/zxid.js'
import type { Txn } from '../tree/txn.js'
import type { Entry } from '../zab/entry.js'
import type { Codec } from './codec.js'
import { ENTRY, entryOf } from './entry.js'
import { txnZxidOf } from './field.js'
import { packTemporary, unpackPart } from './pack.js'
import type { Packable } from './pack.js'
import { arrayAt, checkEnd, endOfValue, readDouble, readLength } from './shape.js'
import { encodeTxn } from './txn.js'
import { WireError } from './wire-error.js'

// The first bytes of MessagePack values.
const SHORT_ARRAY = 0x90
const PAIR = SHORT_ARRAY + 2
const ARRAY_16 = 0xdc
const ARRAY_32 = 0xdd
const BYTES_8 = 0xc4
const BYTES_16 = 0xc5
const BYTES_32 = 0xc6
const DOUBLE = 0xcb

/** Size of the longest MessagePack header of an array or a byte string. */
const HEADER_BYTES = 5
/** The bytes of an entry before its txn: PAIR, DOUBLE and the zxid. */
const ZXID_BYTES = 10
const FIRST_BYTES = 8192
/**
 * If a `BatchWriter`'s buffer has grown beyond this size, the writer replaces it with a small buffer after the batch.
 */
const KEPT_BYTES_MAX = 4 * 1024 * 1024

/** Collects encoded messages in a buffer that it reuses. */
export class BatchWriter {
  #buffer = Buffer.allocUnsafeSlow(FIRST_BYTES)
  /** Offset of the next byte to write. The first `HEADER_BYTES` are reserved for the batch's array header. */
  #at = HEADER_BYTES
  #count = 0

  /** Total size in bytes of the messages in the current batch. */
  get length(): number {
    return this.#at - HEADER_BYTES
  }

  /** Drops the messages of a batch that an exception has interrupted. */
  reset(): void {
    this.#at = HEADER_BYTES
    this.#count = 0
  }

  add(message: Packable): void {
    this.#count += 1
    const bytes = packTemporary(message)
    this.#reserve(bytes.length)
    this.#copy(bytes)
  }

  /** Adds the message `[code, entries]`. */
  addEntries(code: number, entries: readonly Entry<Txn>[]): void {
    // The code below writes each zxid as a float 64, but msgpackr writes a zxid of epoch 0 as an integer. So leave that
    // case to msgpackr. No leader has epoch 0.
    if (epochOf(entries[0]?.zxid ?? 0) === 0) return this.add([code, entries.map(ENTRY.encode)])
    this.#count += 1
    this.#reserve(2 + HEADER_BYTES)
    this.#header(PAIR, code, 1)
    this.#arrayHeader(entries.length)
    for (const { zxid, txn } of entries) {
      const bytes = encodeTxn(txn)
      const { length } = bytes
      this.#reserve(ZXID_BYTES + HEADER_BYTES + length)
      this.#header(PAIR, DOUBLE, 1)
      this.#at = this.#buffer.writeDoubleBE(zxid, this.#at)
      if (length <= 0xff) this.#header(BYTES_8, length, 1)
      else if (length <= 0xffff) this.#header(BYTES_16, length, 2)
      else this.#header(BYTES_32, length, 4)
      this.#copy(bytes)
    }
  }

  /** Returns the batch and begins the next one. The bytes are valid until the next message is added. */
  take(): Uint8Array {
    const end = this.#at
    const begin = HEADER_BYTES - (this.#count <= 0xf ? 1 : this.#count <= 0xffff ? 3 : 5)
    this.#at = begin
    this.#arrayHeader(this.#count)
    this.reset()
    const batch = this.#buffer.subarray(begin, end)
    if (this.#buffer.length > KEPT_BYTES_MAX) this.#buffer = Buffer.allocUnsafeSlow(FIRST_BYTES)
    return batch
  }

  #arrayHeader(count: number): void {
    if (count <= 0xf) this.#header(SHORT_ARRAY + count, 0, 0)
    else if (count <= 0xffff) this.#header(ARRAY_16, count, 2)
    else this.#header(ARRAY_32, count, 4)
  }

  #header(token: number, number: number, numberBytes: number): void {
    this.#buffer[this.#at++] = token
    for (let byte = numberBytes - 1; byte >= 0; byte--)
      this.#buffer[this.#at++] = number >>> (8 * byte)
  }

  #copy(bytes: Uint8Array): void {
    this.#buffer.set(bytes, this.#at)
    this.#at += bytes.length
  }

  #reserve(bytes: number): void {
    if (this.#at + bytes <= this.#buffer.length) return
    const larger = Buffer.allocUnsafeSlow(Math.max(2 * this.#buffer.length, this.#at + bytes))
    this.#buffer.copy(larger, 0, 0, this.#at)
    this.#buffer = larger
  }
}

export interface BatchFormat<M> {
  readonly message: Pick<Codec<M>, 'decode'>
  /** The code of the message that consists of log entries. */
  readonly entriesCode: number
  readonly messageOf: (entries: readonly Entry<Txn>[]) => M
  readonly decodeTxn: (bytes: Uint8Array, begin: number, end: number) => Txn
}

/** @throws WireError if `bytes` is not exactly one array of valid messages. */
export function readBatch<M>(bytes: Uint8Array, format: BatchFormat<M>): M[] {
  const { count, first } = arrayAt(bytes, 0)
  const messages: M[] = []
  let at = first
  while (messages.length < count) {
    const hasEntries = bytes[at] === PAIR && bytes[at + 1] === format.entriesCode
    const read = hasEntries ? readEntries(bytes, at + 2, format) : undefined
    if (read !== undefined) {
      messages.push(format.messageOf(read.entries))
      at = read.end
    } else {
      const end = endOfValue(bytes, at)
      messages.push(format.message.decode(unpackPart(bytes, at, end)))
      at = end
    }
  }
  checkEnd(bytes, at)
  return messages
}

/** Returns `undefined` if an entry does not have the usual form. The general decoder then reads the message. */
function readEntries(
  bytes: Uint8Array,
  from: number,
  { decodeTxn }: BatchFormat<unknown>,
): { readonly entries: readonly Entry<Txn>[]; readonly end: number } | undefined {
  const { count, first } = arrayAt(bytes, from)
  const entries: Entry<Txn>[] = []
  let at = first
  while (entries.length < count) {
    const token = bytes[at + ZXID_BYTES] ?? 0
    if (bytes[at] !== PAIR || bytes[at + 1] !== DOUBLE || token < BYTES_8 || token > BYTES_32)
      return undefined
    const zxid = readDouble(bytes, at + 2)
    const lengthBytes = 1 << (token - BYTES_8)
    const begin = at + ZXID_BYTES + 1 + lengthBytes
    at = begin + readLength(bytes, begin - lengthBytes, lengthBytes)
    if (at > bytes.length) throw new WireError('a txn is incomplete: the batch ends inside it')
    entries.push(entryOf(txnZxidOf(zxid), decodeTxn(bytes, begin, at)))
  }
  return { entries, end: at }
}
