/**
 * Splits a stream of bytes into lines of text, with a limit on their length. `vivarium import`
 * reads its file this way.
 */
import { isUtf8 } from 'node:buffer'

const [LF, CR] = [0x0a, 0x0d]
const NUL = Buffer.of(0)
/** The byte order marks of UTF-16. */
const [LITTLE_ENDIAN, BIG_ENDIAN] = [0xfffe, 0xfeff]

export type Chunks = AsyncIterable<Uint8Array> | Iterable<Uint8Array>

/** The text of a line, or the reason why it is invalid. */
export type Line = { readonly text: string } | { readonly problem: string }

/** Reads UTF-8, or UTF-16 with a byte order mark. A line ends with LF, CR or both. */
export async function* linesOf(chunks: Chunks, bytesMax: number): AsyncGenerator<Line> {
  let parts: Uint8Array[] = []
  let bytes = 0
  let previous: number | undefined
  for await (const chunk of asUtf8(chunks)) {
    for (let at = 0; at < chunk.length;) {
      let end = at
      while (end < chunk.length && chunk[end] !== LF && chunk[end] !== CR) end += 1
      bytes += end - at
      if (bytes > bytesMax) return yield { problem: `the line is longer than ${bytesMax} bytes` }
      parts.push(chunk.subarray(at, end))
      const isSecondHalf = bytes === 0 && previous === CR && chunk[end] === LF
      if (end < chunk.length) {
        if (!isSecondHalf) yield lineOf(parts)
        ;[parts, bytes, previous] = [[], 0, chunk[end]]
      }
      at = end + 1
    }
  }
  yield lineOf(parts)
}

function lineOf(parts: readonly Uint8Array[]): Line {
  const bytes = Buffer.concat(parts)
  if (isUtf8(bytes) && !bytes.includes(0)) return { text: bytes.toString() }
  return { problem: 'the line is not UTF-8 text, nor UTF-16 with a byte order mark' }
}

/**
 * Transcodes the stream to UTF-8 if it starts with a byte order mark of UTF-16. Other input passes
 * through unchanged.
 */
async function* asUtf8(chunks: Chunks): AsyncGenerator<Uint8Array> {
  let rest: Buffer = Buffer.alloc(0)
  let bom: number | undefined
  for await (const chunk of chunks) {
    const bytes = Buffer.concat([rest, chunk])
    if (bytes.length >= 2) bom ??= bytes.readUInt16BE()
    const isUtf16 = bom === LITTLE_ENDIAN || bom === BIG_ENDIAN
    const end = isUtf16
      ? completeLength(bytes, bom === BIG_ENDIAN)
      : bom === undefined
        ? 0
        : bytes.length
    const whole = bytes.subarray(0, end)
    rest = bytes.subarray(end)
    yield isUtf16 ? fromUtf16(bom === BIG_ENDIAN ? whole.swap16() : whole) : whole
  }
  if (rest.length > 0) yield bom === undefined ? rest : NUL
}

/**
 * Returns the length of the UTF-16 bytes without an incomplete code unit or surrogate pair at their
 * end.
 */
function completeLength(bytes: Buffer, isBigEndian: boolean): number {
  const end = bytes.length - (bytes.length % 2)
  const high = bytes[isBigEndian ? end - 2 : end - 1] ?? 0
  return high >= 0xd8 && high <= 0xdb ? end - 2 : end
}

/** Converts UTF-16LE to UTF-8. A lone surrogate becomes NUL, so that `lineOf` rejects its line. */
function fromUtf16(bytes: Buffer): Buffer {
  return Buffer.from(bytes.toString('utf16le').replaceAll(/\p{Surrogate}/gu, '\0'))
}
