/** Copies of byte strings are exact and independent, and V8 always counts a part of their memory. */
import test from 'ava'
import { hashData } from '../../lib/tree/digest.js'
import { SLAB_BYTES, Slabs, UNCOUNTED_PER_COUNTED, copyInto } from '../../lib/wire/slab.js'

const LENGTHS = [0, 1, 7, 8, 9, 159, 160, 161, 1024, 2048, 2049, 4095, 4099, SLAB_BYTES, 70_001]

function patternOf(length: number, seed: number): Uint8Array {
  return Uint8Array.from({ length }, (_, index) => (index * 31 + seed) % 251)
}

/** Returns the bytes in a `SharedArrayBuffer`, at that offset. */
function shared(bytes: Uint8Array, offset: number): Uint8Array {
  const copy = new Uint8Array(new SharedArrayBuffer(offset + bytes.length), offset)
  copy.set(bytes)
  return copy
}

test('a copy keeps its bytes when its source changes and when further copies are made', (t) => {
  const slabs = new Slabs()
  const lengths = Array.from({ length: 8 }, () => LENGTHS).flat()
  const copies = lengths.map((length, seed) => {
    const source = shared(patternOf(length, seed), seed % 8)
    const copy = slabs.copyAll(source)
    source.fill(0)
    return copy
  })
  for (const [seed, copy] of copies.entries())
    t.true(Buffer.from(patternOf(lengths[seed]!, seed)).equals(copy), `${copy.length} bytes`)
})

test('copyInto changes only the bytes that it copies', (t) => {
  for (const length of LENGTHS) {
    const target = new Uint8Array(length + 6).fill(255)
    copyInto(target, 3, shared(patternOf(length, 1), 5))
    const edge = Uint8Array.of(255, 255, 255)
    t.true(Buffer.concat([edge, patternOf(length, 1), edge]).equals(target), `${length} bytes`)
  }
})

test('V8 counts a fixed share of the memory of the copies, for each mix of lengths', (t) => {
  for (const lengths of [[100], [1024], [100_000], [100_000, 10, 3000, 2000]]) {
    const slabs = new Slabs()
    const buffers = new Set<ArrayBufferLike>()
    for (let bytes = 0; bytes < 4_000_000;) {
      for (const length of lengths) {
        buffers.add(slabs.copyAll(new Uint8Array(length)).buffer)
        bytes += length
      }
    }
    const bytesOf = (isShared: boolean): number =>
      [...buffers]
        .filter((buffer) => buffer instanceof SharedArrayBuffer === isShared)
        .reduce((sum, { byteLength }) => sum + byteLength, 0)
    const ratio = bytesOf(true) / bytesOf(false)
    t.true(ratio <= UNCOUNTED_PER_COUNTED && ratio > UNCOUNTED_PER_COUNTED - 1, `${ratio}`)
  }
})

test('the hash of data does not depend on where the data is', (t) => {
  for (const length of LENGTHS) {
    const data = patternOf(length, 3)
    for (let offset = 0; offset < 9; offset++) t.is(hashData(shared(data, offset)), hashData(data))
  }
})
