/**
 * Encodes log entries: a zxid and the txn's bytes. `Entry.registration` is derived from the txn, so
 * it is not stored.
 */
import type { Zxid } from '../../core/protocol/zxid.js'
import type { Txn } from '../../core/tree/txn.js'
import type { Entry } from '../../core/zab/entry.js'
import type { Codec } from './codec.js'
import { bytesOf, fieldsOf, txnZxidOf } from './field.js'
import type { Reader } from './reader.js'
import type { Part } from './slab.js'
import { StoredTxn, decodeTxn, encodeTxn } from './txn.js'
import type { Writer } from './writer.js'

/** Makes a log entry of a txn. Sets `registration` for a `register` or `reconfigure` txn. */
export function entryOf(zxid: Zxid, txn: Txn): Entry<Txn> {
  if (txn instanceof StoredTxn && !txn.mayRegister) return { zxid, txn }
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

export const ENTRY: Codec<Entry<Txn>> = {
  encode: ({ zxid, txn }) => [zxid, encodeTxn(txn)],
  decode: (value) => {
    const fields = fieldsOf(value, 2)
    return entryOf(txnZxidOf(fields[0]), decodeTxn(bytesOf(fields[1])))
  },
}

/** Writes the same bytes as a list of `ENTRY`. */
export function writeEntries(writer: Writer, entries: readonly Entry<Txn>[]): void {
  writer.array(entries.length)
  for (const { zxid, txn } of entries) {
    writer.array(2)
    writer.number(zxid)
    writer.bytes(encodeTxn(txn))
  }
}

/**
 * @param txnIn Decodes a txn from its bytes.
 * @param known The entries up to this zxid are left out, except for the last one of the list.
 */
export function readEntries(reader: Reader, txnIn: Part<Txn>, known: Zxid = 0): Entry<Txn>[] {
  const entries: Entry<Txn>[] = []
  for (let left = reader.array(); left > 0; left--) {
    if (!reader.takesArray(2)) {
      entries.push(ENTRY.decode(reader.value()))
      continue
    }
    const zxid = txnZxidOf(reader.number())
    if (zxid > known || left === 1) entries.push(entryOf(zxid, reader.part(txnIn)))
    else reader.part(skip)
  }
  return entries
}

function skip(): void {}
