/**
 * MessagePack by msgpackr, restricted to arrays with a fixed order of fields: no records and no extension types.
 *
 * Results are never views of the encoder's own buffer. The whole thread shares that buffer, and it never gets smaller.
 * A view would keep all of it in memory, and posting a view to another thread would copy all of it. So results are
 * copied at once, and the next call uses the buffer from its beginning.
 *
 * `msgpackr/pack` does not load msgpackr's native addon. The addon returns strings as slices of longer strings. Such
 * slices are slow as `Map` keys, and the tree uses decoded paths as keys.
 */
import { Buffer } from 'node:buffer'
import { RESET_BUFFER_MODE, Packr, addExtension } from 'msgpackr/pack'
import { checkShape } from './shape.js'
import { WireError } from './wire-error.js'

/** The values that the formats contain. `undefined` is written as nil. */
export type Packable =
  | undefined
  | null
  | boolean
  | number
  | string
  | Uint8Array
  | readonly Packable[]

// msgpackr recognizes bytes by `instanceof Uint8Array`. Under jsdom the global class is not Node's own, so a
// Buffer would be written as an object.
const NodeBytes: unknown = Object.getPrototypeOf(Buffer)
if (typeof NodeBytes === 'function' && NodeBytes !== Uint8Array) {
  addExtension({
    Class: NodeBytes,
    write: ({ buffer, byteOffset, length }: Uint8Array) =>
      new Uint8Array(buffer, byteOffset, length),
  })
}

const packr = new Packr({ useRecords: false, encodeUndefinedAsNil: true, moreTypes: false })

/** Encodes a value into its own `ArrayBuffer`, which may be transferred. */
export function pack(value: Packable): Uint8Array<ArrayBuffer> {
  return new Uint8Array(packr.pack(value, RESET_BUFFER_MODE))
}

/**
 * Encodes a value. Small results share Node's buffer pool. That is several times faster for many small results with
 * similar lifetimes. They must not be transferred to another thread.
 */
export function packPooled(value: Packable): Uint8Array {
  return Buffer.from(packr.pack(value, RESET_BUFFER_MODE))
}

/** Decodes bytes that this process has encoded, so their shape is not checked. */
export function unpackOwn(bytes: Uint8Array): unknown {
  return packr.unpack(bytes)
}

/**
 * Decodes a value. Byte strings in it are views of `bytes`: copy those that you keep.
 *
 * @throws WireError if the bytes are not exactly one value of the allowed shapes.
 */
export function unpack(bytes: Uint8Array): unknown {
  checkShape(bytes)
  try {
    return packr.unpack(bytes)
  } catch (error) {
    throw new WireError('the value cannot be decoded', { cause: error })
  }
}
