/**
 * The state of a member as text. Members with equal texts behave alike from now on.
 *
 * It includes all reachable state, except for what cannot affect behaviour: counters for people,
 * and random numbers (fixed here). Absolute values that the code only compares become relative:
 * times to now, tickets to the last durable one.
 */
import { createHash } from 'node:crypto'
import { inspect, types } from 'node:util'
import { LAID_OPEN } from './library.js'

export interface Now {
  /** Monotonic ms of the member. */
  readonly ms: number
  /** Newest ticket that is on its disk. */
  readonly durable: number
}

/** Longer than every timeout, so all older times are equivalent. */
const LONG_AGO_MS = 20_000

const own = (names: string): string[] => names.split(' ').map((name) => LAID_OPEN + name)

const TIMES = new Set([
  'heardAt',
  'since',
  'pingAt',
  'epochSentAt',
  ...own('finalizeAt repeatAt since progressAt tickAt'),
])
const TICKETS = new Set(['ticket', ...own('metaTicket voterTicket')])
const IGNORED = new Set([
  'now',
  'counters',
  'random',
  'lastResignation',
  'options',
  'snapshots',
  'taken',
  // FOLLOWERINFOs that a new leader has read when it entered its role.
  'early',
  ...own('random counters reporter options bounds'),
])

export function canonical(root: object, now: Now): string {
  const seen = new Map<object, number>()
  const parts: string[] = []
  writeObject(root, now, seen, parts)
  return parts.join('')
}

type Seen = Map<object, number>

function write(value: unknown, now: Now, seen: Seen, parts: string[]): void {
  switch (typeof value) {
    case 'number':
      parts.push(String(value))
      return
    case 'string':
      parts.push("'", value, "'")
      return
    case 'boolean':
      parts.push(value ? 'T' : 'F')
      return
    case 'undefined':
      parts.push('-')
      return
    case 'function':
      return
    case 'object':
      if (value === null) parts.push('0')
      else writeObject(value, now, seen, parts)
      return
    default:
      throw new Error(`a ${typeof value} in the state of a member`)
  }
}

function writeObject(value: object, now: Now, seen: Seen, parts: string[]): void {
  if (Array.isArray(value)) {
    parts.push('[')
    for (const each of value) {
      write(each, now, seen, parts)
      parts.push(',')
    }
    parts.push(']')
    return
  }
  const prototype: unknown = Object.getPrototypeOf(value)
  // Plain data is compared by content. For instances of classes, the identity matters too.
  if (prototype !== Object.prototype) {
    const number = seen.get(value)
    if (number !== undefined) {
      parts.push('@', String(number))
      return
    }
    seen.set(value, seen.size)
    parts.push(value.constructor.name)
    if (writeCollection(value, now, seen, parts)) return
    // A journal's tickets are absolute, but only the number of pending writes affects behaviour.
    if (value.constructor.name === 'Journal') {
      const journal = value as Record<string, unknown>
      const [next, durable] = own('next durable').map((name) => journal[name])
      if (typeof next !== 'number' || typeof durable !== 'number')
        throw new Error('the fields of a Journal have other names')
      parts.push(String(next - durable))
      return
    }
  }
  parts.push('{')
  writeFields(value as Record<string, unknown>, now, seen, parts)
  parts.push('}')
}

function writeFields(value: Record<string, unknown>, now: Now, seen: Seen, parts: string[]): void {
  for (const key in value) {
    const field = value[key]
    if (typeof field === 'function') continue
    if (IGNORED.has(key) || (key === `${LAID_OPEN}early` && value['state'] === 'leading')) continue
    parts.push(key, ':')
    if (typeof field === 'number' && TIMES.has(key)) {
      parts.push(String(Math.max(field - now.ms, -LONG_AGO_MS)))
    } else if (typeof field === 'number' && TICKETS.has(key)) {
      parts.push(String(Math.max(field - now.durable, 0)))
    } else {
      write(field, now, seen, parts)
    }
    parts.push(' ')
  }
}

function writeCollection(value: object, now: Now, seen: Seen, parts: string[]): boolean {
  if (value instanceof Map || value instanceof Set) {
    parts.push('(')
    for (const each of value) {
      write(each, now, seen, parts)
      parts.push(',')
    }
    parts.push(')')
    return true
  }
  if (types.isTypedArray(value)) {
    parts.push(createHash('sha1').update(value).digest('base64'))
    return true
  }
  // The position of a walk is given by its remaining entries.
  if (Object.prototype.toString.call(value) === '[object Map Iterator]') {
    parts.push(inspect(value, { depth: 0, maxArrayLength: null }))
    return true
  }
  return false
}
