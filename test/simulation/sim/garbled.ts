/**
 * The txn with one flipped bit in its data, as if no checksum had noticed. An entry without data is
 * not changed.
 */
import type { Txn } from '../../../lib/core/tree/txn.js'
import type { Entry } from '../../../lib/core/zab/entry.js'

export function garbled(entry: Entry<Txn>): Entry<Txn> {
  // The txn of a stored log has getters, which `...` would not copy.
  const { time, origin, digest, body } = entry.txn
  if (body.kind !== 'create' && body.kind !== 'setData') return entry
  if (body.data === undefined || body.data.length === 0) return entry
  const data = Uint8Array.from(body.data, (byte, index) => (index === 0 ? byte ^ 1 : byte))
  return { ...entry, txn: { time, origin, digest, body: { ...body, data } } }
}
