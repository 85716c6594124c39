/**
 * The gateway's extension for long listings and large writes. A client's hello (extensions.ts)
 * turns it on for its connection.
 *
 * - The names of a long listing come in *pages*. These frames directly precede the answer, which
 *   then has no names. So a listing is still atomic, keeps its order relative to answers and
 *   events, and takes one round trip.
 * - A recipe must be able to move or rewrite the largest data that it could create, and that takes
 *   more operations than the creation did. So such a *rewrite* may exceed the limit on requests.
 */
import { REQUEST_BYTES_MAX } from '../../core/base/limits.js'
import { isReceipt } from './extensions.js'
import { JuteError } from './jute-error.js'
import { XID } from './opcodes.js'
import { JuteReader } from './reader.js'
import type { ReplyBody } from './replies.js'
import type { ClientRequest } from './requests.js'
import { JuteWriter } from './writer.js'

/** The bytes of a listing for each name, besides its text. */
export const NAME_LENGTH_BYTES = 4
/** A page ends with the name that reaches this size. */
const PAGE_BYTES = 64 * 1024
/** Enough for a stored error, and for the operations on a dozen paths of the greatest length. */
const REWRITE_EXTRA_BYTES = 128 * 1024

type Names = readonly string[]

/**
 * Marks a rewrite: it sets its receipt znode to this empty data. Other writes set it to null. No
 * other server treats the two differently.
 */
export const REWRITE_DATA: Uint8Array = new Uint8Array(0)

export function isRewrite(request: ClientRequest): boolean {
  const first = request.kind === 'multi' ? request.operations[0] : undefined
  return first?.kind === 'setData' && first.data !== undefined && isReceipt(first.path)
}

/** Returns the limit for a rewrite, given that for other requests. */
export function rewriteBytesMax(bytesMax: number): number {
  return Math.max(bytesMax, Math.min(bytesMax + REWRITE_EXTRA_BYTES, REQUEST_BYTES_MAX))
}

export interface PagedAnswer {
  /** The frames. Each is encoded when it is taken. */
  readonly pages: Iterator<Uint8Array>
  readonly nameCount: number
  /** The answer without its names. */
  readonly body: ReplyBody
}

/** @returns `undefined` if the names in the answer fit into one page. */
export function divideIntoPages(body: ReplyBody): PagedAnswer | undefined {
  if (body.kind !== 'multiRead' && !('children' in body)) return undefined
  const parts = body.kind === 'multiRead' ? body.results : [body]
  const listings = parts.map((part) => ('children' in part ? part.children : []))
  let bytes = 0
  const fillsPage = (name: string): boolean => (bytes += bytesOf(name)) > PAGE_BYTES
  if (!listings.some((names) => names.some(fillsPage))) return undefined
  const nameCount = listings.reduce((sum, { length }) => sum + length, 0)
  return { pages: encodePages(listings), nameCount, body: withNames(body, () => []) }
}

/**
 * A page has the header of an answer, the index of its listing among the results, and a vector of
 * names.
 */
function* encodePages(listings: readonly Names[]): Generator<Uint8Array> {
  const writer = new JuteWriter()
  for (const [index, names] of listings.entries()) {
    for (let start = 0, end = 0; start < names.length; start = end) {
      for (let bytes = 0; bytes < PAGE_BYTES && end < names.length;) bytes += bytesOf(names[end++]!)
      writer.frame(() => {
        writer.int(XID.page)
        writer.long(0)
        writer.int(0)
        writer.int(index)
        writer.vector(names.slice(start, end), (_, name) => writer.ustring(name))
      })
      yield writer.take()
    }
  }
}

/** Collects the pages of one answer. */
export class ReceivedPages {
  readonly #listings = new Map<number, string[]>()

  /** @throws JuteError if the frame is malformed. */
  add(frame: Uint8Array): void {
    const reader = new JuteReader(frame)
    reader.int()
    reader.long()
    if (reader.int() !== 0) throw new JuteError('BAD_VALUE', 'a page of names has an error code')
    const index = reader.int()
    const names = this.#listings.get(index) ?? []
    for (const name of reader.vector(NAME_LENGTH_BYTES, () => reader.text())) names.push(name)
    reader.end()
    this.#listings.set(index, names)
  }

  /** Puts the names back into their answer. */
  complete(body: ReplyBody): ReplyBody {
    return withNames(body, (index) => this.#listings.get(index) ?? [])
  }
}

function withNames(body: ReplyBody, namesAt: (index: number) => Names): ReplyBody {
  const replace = <Part extends object>(part: Part, index: number): Part =>
    'children' in part ? { ...part, children: namesAt(index) } : part
  if (body.kind === 'multiRead') return { ...body, results: body.results.map(replace) }
  return replace(body, 0)
}

function bytesOf(name: string): number {
  return NAME_LENGTH_BYTES + Buffer.byteLength(name)
}
