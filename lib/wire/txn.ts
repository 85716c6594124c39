/**
 * Encodes txns as bytes, in one format for the log on disk, for peers and for Views.
 *
 * The bytes are cached with the txn object. So a leader encodes a txn once for its disk, all peers and its Views,
 * and a follower stores the received bytes. The format is part of the disk format: tests contain its golden bytes,
 * and a change needs a new format version.
 */
import type { Digest, Txn, TxnBody, TxnOrigin } from '../tree/txn.js'
import { readBodyCode, readCommonTxn } from './common-txn.js'
import { copyOf, copyOfPart, dataOf, dataViewOf } from './field.js'
import { packPooled, unpack } from './pack.js'
import { RECONFIGURE, REGISTER, fieldsOfTxn, txnOf } from './txn-fields.js'

/**
 * A constructor that returns the given object instead of a new one. So a subclass can add a private field to that
 * object.
 */
class Same {
  constructor(object: object) {
    return object
  }
}

/**
 * Caches the bytes of a txn in a private field of the txn object. That works for frozen objects too, is invisible to
 * other code, and takes about half the time of a WeakMap. The bytes are garbage-collected with the txn.
 */
class Encoded extends Same {
  readonly #bytes: Uint8Array

  constructor(txn: Txn, bytes: Uint8Array) {
    super(txn)
    this.#bytes = bytes
  }

  static bytesOf(txn: object): Uint8Array | undefined {
    return #bytes in txn ? txn.#bytes : undefined
  }

  static remember(txn: Txn, bytes: Uint8Array): void {
    new Encoded(txn, bytes)
  }
}

/** Returns the txn's bytes. Do not change or transfer them. */
export function encodeTxn(txn: Txn): Uint8Array {
  const known = StoredTxn.bytesOf(txn) ?? Encoded.bytesOf(txn)
  if (known !== undefined) return known
  const bytes = packPooled(fieldsOfTxn(txn))
  Encoded.remember(txn, bytes)
  return bytes
}

/**
 * Decodes a txn. The result does not refer to `bytes`: they are copied once. The copy is cached for `encodeTxn`. The
 * txn's znode data is a view of that copy; only a multi copies its data again.
 *
 * @throws WireError
 */
export function decodeTxn(bytes: Uint8Array): Txn {
  const own = copyOf(bytes)
  const txn = readCommonTxn(own, 0, own.length, viewOf) ?? txnOf(unpack(own), dataViewOf)
  Encoded.remember(txn, own)
  return txn
}

/** Decodes the txn in the bytes of `run` from `begin` to `end`. The result shares no memory with `run`. */
export function decodePart(run: Uint8Array, begin: number, end: number): Txn {
  return (
    readCommonTxn(run, begin, end, copyOfPart) ?? txnOf(unpack(run.subarray(begin, end)), dataOf)
  )
}

function viewOf(bytes: Uint8Array, begin: number, end: number): Uint8Array {
  return bytes.subarray(begin, end)
}

/** Bytes of an entry of the log besides its txn. */
const ENTRY_BYTES = 64

let newest: StoredTxn | undefined
let decoded: Txn | undefined

/**
 * A txn that stays encoded inside a larger buffer and is decoded on access. Only the most recently decoded txn is
 * cached. Most txns of a log are used once and then only kept for other members. As decoded objects they would cost
 * several times as much memory and garbage collection.
 */
export class StoredTxn implements Txn {
  readonly #run: Uint8Array
  readonly #begin: number
  readonly #end: number

  /** @param run  Contains the encoded txn from `begin` to `end`. It is not copied, so the caller must not change it. */
  constructor(run: Uint8Array, begin: number, end: number) {
    this.#run = run
    this.#begin = begin
    this.#end = end
  }

  static bytesOf(txn: object): Uint8Array | undefined {
    return #run in txn ? txn.#run.subarray(txn.#begin, txn.#end) : undefined
  }

  get approximateBytes(): number {
    return ENTRY_BYTES + this.#end - this.#begin
  }

  /** True if this may be a `register` or `reconfigure` txn. Reads only the first bytes, without decoding the txn. */
  get mayRegister(): boolean {
    const code = readBodyCode(this.#run, this.#begin)
    return code === undefined || code === REGISTER || code === RECONFIGURE
  }

  get time(): number {
    return this.#decoded.time
  }

  get origin(): TxnOrigin | undefined {
    return this.#decoded.origin
  }

  get digest(): Digest {
    return this.#decoded.digest
  }

  get body(): TxnBody {
    return this.#decoded.body
  }

  get #decoded(): Txn {
    return newest === this && decoded !== undefined ? decoded : StoredTxn.#decode(this)
  }

  static #decode(txn: StoredTxn): Txn {
    decoded = decodePart(txn.#run, txn.#begin, txn.#end)
    newest = txn
    return decoded
  }
}
