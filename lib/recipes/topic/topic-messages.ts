/**
 * The stored format of a topic's messages.
 *
 * A write replaces the data of one znode, with one message in each line. A line is the text of a
 * value (value-text.ts), or `b` and bytes in Base64. Subscribers on replicas read the data while
 * the txn is applied, so the tree keeps no history. The znode's version counts the writes.
 *
 * A client can read only after the txn, when the data may already be overwritten. So it registers
 * its subscription below the znode's child `subscribers`. While a registration exists, each write
 * is *kept* instead: it creates a sequential child `kept-<number>`, which a subscriber deletes
 * later.
 *
 * When Apache ZooKeeper's sequence numbers run out, a kept write is *unnumbered*: one multi creates
 * `kept-by-<unique id>` and sets the data to `KEPT_MARKER`. The czxids then give the order, and the
 * version shows whether a write is missing. The marker is not a valid line.
 */
import { joinPath } from '../../core/protocol/path.js'
import { argumentError } from '../../app/api/arguments.js'
import { bytesOf } from '../../app/api/bytes.js'
import { decodeValue, encodeValue } from '../../app/api/value-text.js'

/** The maximum size of one message: of its bytes, or of its text. */
export const MESSAGE_BYTES_MAX: number = 512 * 1024
/** The leader deletes the znode this long after the last write. */
export const IDLE_MS = 30_000

const KEPT = 'kept-'
const UNNUMBERED = `${KEPT}by-`
const DIGITS = 10

export const KEPT_MARKER = 'kept without a number'

/** @param path The znode of the messages. */
export function subscribersPath(path: string): string {
  return joinPath(path, 'subscribers')
}

/**
 * Returns the path of a kept write. Without `number`, the result is the prefix for a sequential
 * create.
 */
export function keptPath(path: string, number?: number): string {
  return joinPath(path, KEPT + (number?.toString().padStart(DIGITS, '0') ?? ''))
}

/** @returns `undefined` for the name of any other znode. */
export function keptNumber(name: string): number | undefined {
  return /^kept-\d{10,}$/.test(name) ? Number(name.slice(KEPT.length)) : undefined
}

export function unnumberedPath(path: string, id: string): string {
  return joinPath(path, UNNUMBERED + id)
}

export function isUnnumbered(name: string): boolean {
  return name.startsWith(UNNUMBERED)
}

/**
 * True for the name of any kept write, also for one that has got a negative number from Apache
 * ZooKeeper.
 */
export function isKept(name: string): boolean {
  return /^kept--?\d{10,}$/.test(name) || isUnnumbered(name)
}

/** No text of a value begins with this letter. */
const BYTES = 'b'

/** @throws TypeError (`BAD_ARGUMENTS` or `DATA_TOO_LARGE`) if the value cannot be a message. */
export function toLine(value: unknown): string {
  const bytes = bytesOf(value)
  if (bytes !== undefined) {
    checkSize(bytes.length)
    return BYTES + Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('base64')
  }
  const text = encodeValue(value, MESSAGE_BYTES_MAX)
  // A UTF-16 code unit takes at most three bytes.
  if (text.length * 3 > MESSAGE_BYTES_MAX) checkSize(Buffer.byteLength(text))
  return text
}

/** @throws SyntaxError if the line is not a message. */
export function fromLine(line: string): unknown {
  if (!line.startsWith(BYTES)) return decodeValue(line)
  const text = line.slice(1).trimEnd()
  const bytes = Buffer.from(text, 'base64')
  // Node.js skips what is not Base64.
  if (Math.ceil(bytes.length / 3) * 4 !== text.length) throw new SyntaxError('invalid Base64')
  return bytes
}

function checkSize(bytes: number): void {
  if (bytes <= MESSAGE_BYTES_MAX) return
  const message = `a message may have at most ${MESSAGE_BYTES_MAX} bytes, not ${bytes}`
  throw argumentError('DATA_TOO_LARGE', message)
}
