/** Copies of byte strings are exact and independent. */
import test from 'ava'
import { hashData } from '../../../lib/core/tree/digest.js'
import { SLAB_BYTES, Slabs } from '../../../lib/shell/wire/slab.js'

const LENGTHS = [0, 1, 7, 8, 9, 1024, 2048, 2049, 4095, 4099, SLAB_BYTES, 70_001]

function patternOf(length: number, seed: number): Uint8Array {
  return Uint8Array.from({ length }, (_, index) => (index * 31 + seed) % 251)
}

/** Returns the bytes at that offset of a larger buffer. */
function atOffset(bytes: Uint8Array, offset: number): Uint8Array {
  const copy = new Uint8Array(new ArrayBuffer(offset + bytes.length), offset)
  copy.set(bytes)
  return copy
}

test('a copy keeps its bytes when its source changes and when further copies are made', (t) => {
  const slabs = new Slabs()
  const lengths = Array.from({ length: 8 }, () => LENGTHS).flat()
  const copies = lengths.map((length, seed) => {
    const source = atOffset(patternOf(length, seed), seed % 8)
    const copy = slabs.copyAll(source)
    source.fill(0)
    return copy
  })
  for (const [seed, copy] of copies.entries())
    t.true(Buffer.from(patternOf(lengths[seed]!, seed)).equals(copy), `${copy.length} bytes`)
})

test('the hash of data does not depend on where the data is', (t) => {
  for (const length of LENGTHS) {
    const data = patternOf(length, 3)
    for (let offset = 0; offset < 9; offset++)
      t.is(hashData(atOffset(data, offset)), hashData(data))
  }
})
