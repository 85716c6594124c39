/** The txns of a long log keep their bytes, and leave the memory of `malloc`. */
import test from 'ava'
import type { Txn } from '../../../lib/core/tree/txn.js'
import { RECENT_BYTES, TREE_DATA_BYTES_MAX } from '../../../lib/shell/wire/log-slabs.js'
import { encodeTxn, noteTreeData, peekTxn, storeTxn } from '../../../lib/shell/wire/txn.js'

const LENGTHS = [0, 100, 1024, 1900, 2100, 8192, 70_000, 140_000]
const COUNT = 8 * Math.ceil((2 * RECENT_BYTES) / 80_000)

const isMapped = ({ buffer }: Uint8Array): boolean => (buffer as ArrayBuffer).resizable

function txnOf(index: number): Txn {
  const data = new Uint8Array(LENGTHS[index % LENGTHS.length]!).fill(index)
  const body = { kind: 'setData', path: `/größe-${index}`, data, version: index } as const
  return { time: index, digest: index, origin: undefined, body }
}

test('old txns are in mapped memory, and are decoded and encoded as before', (t) => {
  noteTreeData(0)
  const log = Array.from({ length: COUNT }, (_, index) => {
    const stored = storeTxn(txnOf(index))
    return { stored, bytes: Buffer.from(encodeTxn(stored)) }
  })
  t.true(log.slice(0, 7).every(({ stored }) => isMapped(peekTxn(stored))))
  t.false(log.slice(-8).some(({ stored }) => isMapped(peekTxn(stored))))
  for (const [index, { stored, bytes }] of log.entries()) {
    const { body, time } = stored
    t.true(bytes.equals(encodeTxn(stored)) && bytes.equals(peekTxn(stored)), `txn ${index}`)
    t.true(bytes.equals(encodeTxn({ ...txnOf(index), time, body })), `txn ${index}`)
    // The application and msgpackr may refuse a view of a resizable buffer.
    t.false(isMapped(encodeTxn(stored)) || (body.kind === 'setData' && isMapped(body.data!)))
  }
})

test('the log and a tree with much data go on sharing their bytes', (t) => {
  noteTreeData(TREE_DATA_BYTES_MAX + 1)
  const log = Array.from({ length: COUNT }, (_, index) => storeTxn(txnOf(index)))
  t.false(log.some((stored) => isMapped(peekTxn(stored))))
})
