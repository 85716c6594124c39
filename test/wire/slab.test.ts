/** Copies of byte strings are exact and independent, and V8 always counts a part of their memory. */
import test from 'ava'
import { hashData } from '../../lib/tree/digest.js'
import { COUNTED_SHARE, SLAB_BYTES, Slabs, copyInto, copyOf } from '../../lib/wire/slab.js'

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
  const slabs = new Slabs({ hidesLarge: true })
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

test('V8 counts its share of the buffers at each place of any short rhythm of writes', (t) => {
  for (const length of [SLAB_BYTES / 4, SLAB_BYTES]) {
    const slabs = new Slabs({ hidesLarge: true })
    const data = new Uint8Array(length)
    const buffers = [...new Set(Array.from({ length: 4000 }, () => slabs.copyAll(data).buffer))]
    for (let period = 1; period <= 12; period++) {
      for (let place = 0; place < period; place++) {
        const own = buffers.filter((_, index) => index % period === place)
        const share = own.filter((buffer) => buffer instanceof ArrayBuffer).length / own.length
        t.true(Math.abs(share - COUNTED_SHARE) < 0.1, `${share} at ${place} of ${period}`)
      }
    }
  }
})

test('V8 counts all large data of znodes, which may be in the large heap of an application', (t) => {
  for (let copies = 0; copies < 8; copies++)
    t.true(copyOf(new Uint8Array(SLAB_BYTES)).buffer instanceof ArrayBuffer)
})

test('the hash of data does not depend on where the data is', (t) => {
  for (const length of LENGTHS) {
    const data = patternOf(length, 3)
    for (let offset = 0; offset < 9; offset++) t.is(hashData(shared(data, offset)), hashData(data))
  }
})
