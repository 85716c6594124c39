/**
 * The txns of a log keep their bytes outside the memory of `malloc`, and their garbage is limited.
 */
import { setImmediate as tick } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import test from 'ava'
import type { Txn } from '../../../lib/core/tree/txn.js'
import { OWN_HEAP } from '../../../lib/shell/thread/idle-collection.js'
import {
  LogSlabs,
  MAPPED_TXN_BYTES_MAX,
  TREE_DATA_BYTES_MAX,
  UNCOUNTED_BYTES,
  UNCOUNTED_BYTES_MAX,
} from '../../../lib/shell/wire/log-slabs.js'
import { viewOf } from '../../../lib/shell/wire/slab.js'
import { decodeTxn, encodeTxn, noteTreeData, storeTxn } from '../../../lib/shell/wire/txn.js'

const LENGTHS = [0, 100, 255, 1024, 2100, 30_000, 140_000]
const LARGEST = new Uint8Array(MAPPED_TXN_BYTES_MAX)

const isMapped = ({ buffer }: Uint8Array): boolean => buffer instanceof SharedArrayBuffer
const copyIn = (slabs: LogSlabs): Uint8Array => slabs.copy(LARGEST, 0, LARGEST.length, viewOf)

function txnOf(index: number): Txn {
  const data = Uint8Array.from({ length: LENGTHS[index % LENGTHS.length]! }, (_, at) => at + index)
  const body = { kind: 'setData', path: `/größe-${index}`, data, version: index } as const
  return { time: index, digest: index, origin: undefined, body }
}

test('txns in mapped slabs are encoded and decoded like others', (t) => {
  const txns = Array.from({ length: 30 * LENGTHS.length }, (_, index) => txnOf(index))
  const ordinary = txns.map((txn) => encodeTxn(txn))
  t.false(ordinary.some(isMapped))
  noteTreeData(0)
  const prepared = txns.map((txn) => storeTxn(txn))
  const received = prepared.map(({ bytes }) => decodeTxn(bytes))
  // Other tests share this process.
  noteTreeData(Infinity)
  for (const log of [prepared, received]) {
    for (const [index, { bytes, body }] of log.entries()) {
      t.is(isMapped(bytes), bytes.length <= MAPPED_TXN_BYTES_MAX)
      t.is(Buffer.compare(bytes, ordinary[index]!), 0)
      t.is(body.kind === 'setData' && Buffer.compare(body.data!, dataOf(txns[index]!)), 0)
    }
  }
})

function dataOf({ body }: Txn): Uint8Array {
  return (body as { data: Uint8Array }).data
}

test('no slab is mapped beside a tree with much data', (t) => {
  const slabs = new LogSlabs()
  slabs.treeDataBytes = TREE_DATA_BYTES_MAX
  t.true(isMapped(copyIn(slabs)))
  slabs.treeDataBytes += 1
  t.false(isMapped(copyIn(slabs)))
})

test.serial('an idle thread sees mapped slabs as growth, until it has collected', async (t) => {
  const slabs = new LogSlabs()
  slabs.treeDataBytes = 0
  await OWN_HEAP.collectAtOnce()
  const before = OWN_HEAP.heldBytes()
  for (let bytes = 0; bytes < UNCOUNTED_BYTES_MAX; bytes += LARGEST.length) copyIn(slabs)
  t.true(OWN_HEAP.heldBytes() - before > UNCOUNTED_BYTES_MAX / 2)
  await OWN_HEAP.collectAtOnce()
  t.true(OWN_HEAP.heldBytes() - before < UNCOUNTED_BYTES_MAX / 2)
})

test('a trim asks for a collection only if enough was mapped since the last one', (t) => {
  const slabs = new LogSlabs()
  let asked = 0
  slabs.treeDataBytes = 0
  slabs.askForCollection = () => asked++
  for (let bytes = 0; bytes < UNCOUNTED_BYTES; bytes += LARGEST.length) copyIn(slabs)
  t.is(asked, 0)
  slabs.onTrim()
  t.is(asked, 1)
  copyIn(slabs)
  slabs.onTrim()
  t.is(asked, 1)
})

test('only a limited amount is mapped between two full collections', async (t) => {
  setFlagsFromString('--expose-gc')
  const collect = runInNewContext('gc') as () => void
  const slabs = new LogSlabs()
  slabs.treeDataBytes = 0
  for (let round = 0; round < 2; round++) {
    let bytes = 0
    while (bytes <= UNCOUNTED_BYTES_MAX && isMapped(copyIn(slabs))) bytes += LARGEST.length
    t.is(bytes, UNCOUNTED_BYTES_MAX - round * LARGEST.length)
    for (let attempt = 0; attempt < 1000 && !isMapped(copyIn(slabs)); attempt++) {
      collect()
      await tick()
    }
  }
})
