/**
 * MessagePack by msgpackr, restricted to arrays with a fixed order of fields: no records and no
 * extension types.
 *
 * The whole thread shares the encoder's buffer, and each call uses it from its beginning. So
 * results are copied at once.
 *
 * `msgpackr/pack` does not load msgpackr's native addon. The addon returns strings as slices of
 * longer strings. Such slices are slow as `Map` keys, and the tree uses decoded paths as keys.
 */
import { Buffer } from 'node:buffer'
import { RESET_BUFFER_MODE, Packr, addExtension } from 'msgpackr/pack'
import { checkEnd, endOfValue } from './shape.js'
import { viewOf } from './slab.js'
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

// msgpackr recognizes bytes by `instanceof Uint8Array`. Under jsdom the global class is not Node's
// own, so a Buffer would be written as an object.
const NodeBytes: unknown = Object.getPrototypeOf(Buffer)
if (typeof NodeBytes === 'function' && NodeBytes !== Uint8Array) {
  addExtension({
    Class: NodeBytes,
    write: ({ buffer, byteOffset, length }: Uint8Array) =>
      new Uint8Array(buffer, byteOffset, length),
  })
}

const packr = new Packr({ useRecords: false, encodeUndefinedAsNil: true, moreTypes: false })

/**
 * Encodes a value into the encoder's own buffer. The result is valid until the next value is
 * encoded.
 */
export function packTemporary(value: Packable): Uint8Array {
  return packr.pack(value, RESET_BUFFER_MODE)
}

/** Encodes a value into its own `ArrayBuffer`, which may be transferred. */
export function pack(value: Packable): Uint8Array<ArrayBuffer> {
  return new Uint8Array(packTemporary(value))
}

/**
 * Decodes a value. Byte strings in it are views of `bytes`: copy those that you keep.
 *
 * @throws WireError if the bytes are not exactly one value of the allowed shapes.
 */
export function unpack(bytes: Uint8Array): unknown {
  checkEnd(bytes.length, endOfValue(viewOf(bytes, 0, bytes.length), 0))
  return unpackPart(bytes, 0, bytes.length)
}

/** Decodes a value that `endOfValue` has checked. */
export function unpackPart(bytes: Uint8Array, start: number, end: number): unknown {
  try {
    // msgpackr adds a property to its argument. On `bytes` itself, that would slow all other code
    // that reads them.
    return packr.unpack(viewOf(bytes, start, end))
  } catch (error) {
    throw new WireError('the bytes cannot be decoded as MessagePack', { cause: error })
  }
}
