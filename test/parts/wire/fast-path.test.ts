/** The fast paths of `Writer` and `Reader` agree with msgpackr. */
import test from 'ava'
import { Random } from '../../../lib/core/base/random.js'
import { pack, unpack } from '../../../lib/shell/wire/pack.js'
import type { Packable } from '../../../lib/shell/wire/pack.js'
import { Reader } from '../../../lib/shell/wire/reader.js'
import { writeRequests } from '../../../lib/shell/wire/request.js'
import { copyOf } from '../../../lib/shell/wire/slab.js'
import { decodePart, encodeTxn } from '../../../lib/shell/wire/txn.js'
import { WireError } from '../../../lib/shell/wire/wire-error.js'
import { Writer } from '../../../lib/shell/wire/writer.js'
import { request, times, txn } from './arbitrary.js'

function written(write: (writer: Writer) => void): Uint8Array {
  const writer = new Writer()
  write(writer)
  return writer.take()
}

function readAll<T>(bytes: Uint8Array, read: (reader: Reader) => T): T {
  const reader = new Reader(bytes, 0, bytes.length)
  const value = read(reader)
  reader.finish()
  return value
}

test('numbers at the edges of each form have the bytes of msgpackr, and are read back', (t) => {
  const edges = [0, 32, 128, 256, 2 ** 15, 2 ** 16, 2 ** 31, 2 ** 32, 2 ** 53 - 2]
  for (const number of edges.flatMap((at) => [at - 1, at, at + 0.5, -at - 1, 0 - at])) {
    const bytes = written((writer) => writer.number(number))
    t.deepEqual(bytes, pack(number))
    t.is(
      readAll(bytes, (reader) => reader.number()),
      number,
    )
  }
})

test('paths and data at the edges of each form have the bytes of msgpackr, and are read back', (t) => {
  for (const length of [0, 1, 30, 31, 32, 127, 128, 129, 254, 255, 256, 4000]) {
    for (const path of ['x'.repeat(length), `${'x'.repeat(length)}é`]) {
      const bytes = written((writer) => writer.text(path))
      t.deepEqual([bytes, readAll(bytes, (reader) => reader.path())], [pack(path), path])
    }
  }
  for (const length of [0, 255, 256, 8190, 65_535, 65_536]) {
    const data = new Uint8Array(length).fill(7)
    const bytes = written((writer) => writer.bytes(data))
    t.is(Buffer.compare(bytes, pack(data)), 0)
    t.is(
      Buffer.compare(
        readAll(bytes, (reader) => reader.data(copyOf))!,
        data,
      ),
      0,
    )
  }
})

test('txns and requests have the bytes of msgpackr', (t) => {
  const random = new Random(1)
  for (let round = 0; round < 1000; round++) {
    const requests = times(3, () => request(random))
    for (const bytes of [encodeTxn(txn(random)), written((to) => writeRequests(to, requests))])
      t.is(Buffer.compare(bytes, pack(unpack(bytes) as Packable)), 0)
  }
})

test('a truncated txn is refused, although the bytes after it would complete it', (t) => {
  const random = new Random(2)
  for (let round = 0; round < 500; round++) {
    const bytes = encodeTxn(txn(random))
    for (const end of [random.integer(bytes.length), bytes.length - 1])
      t.throws(() => decodePart(bytes, 0, end), { instanceOf: WireError })
  }
})
