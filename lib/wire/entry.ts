/**
 * Encodes log entries: a zxid and the txn's bytes. `Entry.registration` is derived from the txn, so it is not stored.
 */
import type { Zxid } from '../protocol/zxid.js'
import type { Txn } from '../tree/txn.js'
import type { Entry } from '../zab/entry.js'
import type { Codec } from './codec.js'
import { bytesOf, fieldsOf, txnZxidOf } from './field.js'
import type { Scratch } from './scratch.js'
import { StoredTxn, decodePart, decodeTxn, encodeTxn } from './txn.js'

/** Makes a log entry of a txn. Sets `registration` for a `register` or `reconfigure` txn. */
export function entryOf(zxid: Zxid, txn: Txn): Entry<Txn> {
  const { body } = txn
  if (body.kind === 'reconfigure') {
    const { voterIds, removed } = body
    return { zxid, txn, registration: { voterIds, removed } }
  }
  if (body.kind !== 'register') return { zxid, txn }
  const { databaseId, incarnation, incarnationKey } = body.incarnation
  const { replica, vote } = body
  return { zxid, txn, registration: { replica, databaseId, incarnation, incarnationKey, vote } }
}

/** Makes a log entry of the encoded txn in `run` from `begin` to `end`. The txn is decoded only when needed. */
export function storedEntry(zxid: Zxid, run: Uint8Array, begin: number, end: number): Entry<Txn> {
  const txn = new StoredTxn(run, begin, end)
  return txn.mayRegister ? entryOf(zxid, txn) : { zxid, txn }
}

export const ENTRY: Codec<Entry<Txn>> = {
  encode: ({ zxid, txn }) => [zxid, encodeTxn(txn)],
  decode: (value) => {
    const fields = fieldsOf(value, 2)
    return entryOf(txnZxidOf(fields[0]), decodeTxn(bytesOf(fields[1])))
  },
}

/** Size of the header that `packRun` writes before each txn: the zxid as a double, and the txn's length as a uint32. */
const RUN_HEADER_BYTES = 12

/**
 * Encodes entries for a View of this process as a "run": one buffer with a header and the encoded txn per entry.
 */
export function packRun(entries: readonly Entry<Txn>[], scratch: Scratch): Uint8Array {
  const txns = entries.map(({ txn }) => encodeTxn(txn))
  const txnBytes = txns.reduce((sum, { length }) => sum + length, 0)
  const run = scratch.take(entries.length * RUN_HEADER_BYTES + txnBytes)
  let at = 0
  for (const [index, txn] of txns.entries()) {
    run.writeDoubleLE(entries[index]?.zxid ?? 0, at)
    run.writeUInt32LE(txn.length, at + 8)
    run.set(txn, at + RUN_HEADER_BYTES)
    at += RUN_HEADER_BYTES + txn.length
  }
  return run
}

export function unpackRun(run: Uint8Array): Entry<Txn>[] {
  const view = new DataView(run.buffer, run.byteOffset, run.length)
  const entries: Entry<Txn>[] = []
  for (let at = 0; at < run.length;) {
    const zxid = txnZxidOf(view.getFloat64(at, true))
    const begin = at + RUN_HEADER_BYTES
    at = begin + view.getUint32(at + 8, true)
    entries.push(entryOf(zxid, decodePart(run, begin, at)))
  }
  return entries
}
