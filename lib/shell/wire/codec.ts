/**
 * Defines a format once for both directions: encoder and decoder follow from one list of fields,
 * which the compiler checks against the type. Znodes, and the common kinds of txns and requests,
 * are read in large numbers. So they have faster, hand-written codecs.
 */
import { codeOf, fieldsOf, listOf, optionalOf, unexpected, wordOf } from './field.js'
import type { Packable } from './pack.js'

export interface Codec<T> {
  readonly encode: (value: T) => Packable
  /** @throws WireError if `value` is not a valid encoding of a `T`. */
  readonly decode: (value: unknown) => T
}

/**
 * How a field is written and read. A plain function is the decoder, and the value is then written
 * unchanged.
 */
export type Field<T> = Codec<T> | ([T] extends [Packable] ? (value: unknown) => T : never)

/** The fields of `T` in their order on the wire. */
type Fields<T> = { readonly [K in keyof T as K extends 'kind' ? never : K]-?: Field<T[K]> }

/** For each kind of a union: its code, and its fields. */
export type Variants<T extends { readonly kind: string }> = {
  readonly [K in T['kind']]: readonly [
    code: number,
    fields: Fields<Extract<T, { readonly kind: K }>>,
  ]
}

/**
 * A field and its name, with the value type erased. The compiler has already checked that type
 * through `Fields<T>`.
 */
interface NamedField {
  readonly name: string
  readonly field: AnyField
}
type NamedFields = Readonly<Record<string, AnyField>>
type AnyField =
  | ((value: unknown) => unknown)
  | { encode(value: unknown): Packable; decode(value: unknown): unknown }

/** The format of an object: an array of its fields. */
export function record<T extends object>(fields: Fields<T>): Codec<T> {
  const all = namedFieldsOf(fields as NamedFields, {})
  return {
    encode: (value) => encodeFields(all, value, []),
    decode: (value) => decodeFields(all, fieldsOf(value, all.length), 0, {}) as T,
  }
}

/**
 * The format of a union: an array of the variant's code and its fields.
 *
 * @param what Names the type in an error, if it has more kinds than `variants`.
 */
export function union<T extends { readonly kind: string }>(
  variants: Variants<T>,
  what?: string,
): Codec<T> {
  const all = Object.entries(
    variants as Readonly<Record<string, readonly [number, NamedFields]>>,
  ).map(([kind, [code, fields]]) => ({ kind, code, fields: namedFieldsOf(fields, { kind }) }))
  const byKind = new Map(all.map((variant) => [variant.kind, variant]))
  const byCode = new Map(all.map((variant) => [variant.code, variant]))
  return {
    encode: (value) => {
      const { code, fields } = byKind.get(value.kind)!
      return encodeFields(fields, value, [code])
    },
    decode: (value) => {
      const code = codeOf(value)
      const variant = byCode.get(code)
      if (variant === undefined)
        throw unexpected(
          `the type code of ${what ?? `one of ${[...byKind.keys()].join(', ')}`}`,
          code,
        )
      const { kind, fields } = variant
      return decodeFields(fields, fieldsOf(value, fields.length + 1), 1, { kind }) as T
    },
  }
}

export function list<T>(item: Field<T>, countMax: number = Infinity): Codec<readonly T[]> {
  const { encode, decode } = codecOf(item)
  return {
    encode: (value) => value.map(encode),
    decode: (value) => listOf(value, countMax, decode),
  }
}

export function optional<T>(field: Field<T>): Codec<T | undefined> {
  const { encode, decode } = codecOf(field)
  return {
    encode: (value) => (value === undefined ? undefined : encode(value)),
    decode: (value) => optionalOf(value, decode),
  }
}

/** The codec of an enum: a value is encoded as its index in `words`. */
export function word<T>(words: readonly T[]): Codec<T> {
  return {
    encode: (value) => words.indexOf(value),
    decode: (value) => wordOf(words, value),
  }
}

/**
 * One object of each decoded type. V8 drops a hidden class that has no live object, and then
 * deoptimizes all code that reads such objects.
 */
const samples: object[] = []

/** @param sample An object like the one that `decodeFields` fills. */
function namedFieldsOf(fields: NamedFields, sample: Record<string, unknown>): NamedField[] {
  for (const name of Object.keys(fields)) sample[name] = undefined
  samples.push(sample)
  return Object.entries(fields).map(([name, field]) => ({ name, field }))
}

function encodeFields(fields: readonly NamedField[], value: object, into: Packable[]): Packable[] {
  const contents = value as Readonly<Record<string, Packable>>
  for (const { name, field } of fields) {
    const content = contents[name]
    into.push(typeof field === 'function' ? content : field.encode(content))
  }
  return into
}

function decodeFields(
  fields: readonly NamedField[],
  list: readonly unknown[],
  first: number,
  into: Record<string, unknown>,
): object {
  let at = first
  for (const { name, field } of fields) {
    const content = list[at++]
    into[name] = typeof field === 'function' ? field(content) : field.decode(content)
  }
  return into
}

function codecOf<T>(field: Field<T>): Codec<T> {
  if (typeof field !== 'function') return field
  return { encode: (value) => value as Packable, decode: field }
}
