/**
 * Splits a stream of bytes into lines of text, with a limit on their length. `vivarium import`
 * reads its file this way. `node:readline` has no such limit, and hides invalid bytes.
 */
import { NOT_UTF8, decodeUserText } from '../app/api/user-text.js'

const [LF, CR] = [0x0a, 0x0d]

export type Chunks = AsyncIterable<Uint8Array> | Iterable<Uint8Array>

/** The text of a line, or the reason why it is invalid. */
export type Line = { readonly text: string } | { readonly problem: string }

/** Reads UTF-8. A line ends with LF, CR or both. */
export async function* linesOf(chunks: Chunks, bytesMax: number): AsyncGenerator<Line> {
  let parts: Uint8Array[] = []
  let bytes = 0
  let previous: number | undefined
  for await (const chunk of chunks) {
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
  const text = decodeUserText(Buffer.concat(parts))
  return text === undefined ? { problem: `the line ${NOT_UTF8}` } : { text }
}
