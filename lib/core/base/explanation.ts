/**
 * Describes an error that the application has thrown, as text. The message alone often says
 * nothing: `fetch` has the reason in `cause`, an `AggregateError` has it in `errors`, a
 * `SuppressedError` in `error` and `suppressed`, and some libraries throw plain objects.
 */

/** The greatest length of an explanation, in UTF-16 code units. */
const TEXT_UNITS_MAX = 10_000
/**
 * The greatest length of a text inside the thrown value, so that a long one leaves room for the
 * others.
 */
const INNER_UNITS_MAX = 1000
const DEPTH_MAX = 8
/** The number of entries that are shown of one list. */
const ENTRIES_MAX = 20
/** The number of objects that are shown in all. */
const OBJECTS_MAX = 100
/**
 * The only fields that are shown of an object without a message. Others can hold secrets: the
 * response of an HTTP client refers to the headers of its request. So can the result of `toString`,
 * as that of a URL does.
 */
const SHOWN_FIELDS = ['code', 'status', 'statusCode', 'statusText', 'errors', 'cause']

/**
 * Returns the message of a thrown value, followed by its `code` and the errors that it wraps,
 * unless the message contains them. An object without a message is shown by its code or status.
 * Never throws.
 */
export function explain(thrown: unknown): string {
  return cut(textOf(thrown, 0, new Set()), TEXT_UNITS_MAX)
}

function textOf(value: unknown, depth: number, seen: Set<object>): string {
  try {
    if (typeof value === 'function') return 'a function'
    if (typeof value !== 'object' || value === null) {
      return cut(String(value), depth === 0 ? TEXT_UNITS_MAX : INNER_UNITS_MAX)
    }
    if (seen.has(value)) return '(repeated)'
    if (depth > DEPTH_MAX || seen.size >= OBJECTS_MAX) return '…'
    seen.add(value)
    const inner = (part: unknown): string => textOf(part, depth + 1, seen)
    if (Array.isArray(value)) return `[${listOf(value, inner)}]`
    const message = read(value, 'message')
    if (typeof message !== 'string') return objectText(value, inner)
    return errorText(value, message, inner, depth === 0 ? TEXT_UNITS_MAX : INNER_UNITS_MAX)
  } catch {
    // A proxy has thrown.
    return '(unreadable)'
  }
}

function errorText(
  error: object,
  message: string,
  inner: (part: unknown) => string,
  unitsMax: number,
): string {
  const start = cut(message === '' ? inner(read(error, 'name') ?? 'Error') : message, unitsMax)
  const details: string[] = []
  const suppression = read(error, 'name') === 'SuppressedError' ? ['suppressed', 'error'] : []
  for (const key of ['code', 'errors', ...suppression, 'cause']) {
    const part = read(error, key)
    if (part === undefined || part === null) continue
    const text = inner(part)
    if (text !== '[]' && !start.includes(text)) details.push(`${key}: ${text}`)
  }
  if (details.length === 0) return start
  const end = ` (${cut(details.join('; '), TEXT_UNITS_MAX / 2)})`
  return cut(start, TEXT_UNITS_MAX - end.length) + end
}

function objectText(value: object, inner: (part: unknown) => string): string {
  if (ArrayBuffer.isView(value)) return `(${value.byteLength} bytes)`
  const keys = SHOWN_FIELDS.filter((key) => read(value, key) !== undefined)
  if (keys.length === 0) return 'an object without a message'
  return `{ ${keys.map((key) => `${key}: ${inner(read(value, key))}`).join(', ')} }`
}

function listOf<T>(values: readonly T[], show: (value: T) => string): string {
  const shown = values.slice(0, ENTRIES_MAX).map((value) => show(value))
  if (values.length > ENTRIES_MAX) shown.push(`and ${values.length - ENTRIES_MAX} more`)
  return shown.join(', ')
}

/** @returns `undefined` if a getter throws. */
function read(value: object, key: string): unknown {
  try {
    return Reflect.get(value, key)
  } catch {
    return undefined
  }
}

function cut(text: string, unitsMax: number): string {
  return text.length <= unitsMax ? text : `${text.slice(0, unitsMax - 1)}…`
}
