/** Changes the bytes of a valid input at random, for the fuzzing of parsers. */
import type { Random } from '../lib/core/base/random.js'

/** Values that are special as a length or a count. */
const NUMBERS = [0, 1, 0x7f, 0xff, 0xffff, 0x7fff_ffff, 0x8000_0000, 0xffff_fffe, 0xffff_ffff]

/** Returns a copy with one to three changes. */
export function mutated(random: Random, bytes: Uint8Array): Buffer {
  let result: Buffer = Buffer.from(bytes)
  for (let left = random.range(1, 3); left > 0; left--) result = changed(random, result)
  return result
}

function changed(random: Random, bytes: Buffer): Buffer {
  if (bytes.length < 4) return Buffer.concat([bytes, Buffer.of(random.integer(256))])
  const [at, other] = [random.integer(bytes.length), random.integer(bytes.length)]
  const [before, length] = [bytes.subarray(0, at), random.range(1, 20)]
  switch (random.integer(8)) {
    case 0:
      return before
    case 1:
      return Buffer.concat([before, bytes.subarray(at + length)])
    case 2:
      return Buffer.concat([before, bytes.subarray(other, other + length), bytes.subarray(at)])
    case 3:
      bytes.writeUInt32BE(random.pick(NUMBERS), Math.min(at, bytes.length - 4))
      return bytes
    case 4:
      return bytes.fill(random.integer(256), at, at + 1)
    default:
      return bytes.fill(bytes.readUInt8(at) ^ (1 << random.integer(8)), at, at + 1)
  }
}
