/**
 * Encodes log entries: a zxid and the txn's bytes. `Entry.registration` is derived from the txn, so it is not stored.
 */
import type { Zxid } from '../protocol/zxid.js'
import type { Txn } from '../tree/txn.js'
import type { Entry } from '../zab/entry.js'
import type { Codec } from './codec.js'
import { bytesOf, fieldsOf, txnZxidOf } from './field.js'
import { StoredTxn, decodeTxn, encodeTxn } from './txn.js'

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
