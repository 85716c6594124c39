/**
 * The commands of a store or rate limiter, and their stored format. key-table.ts applies them. In
 * memory a command has named fields. In a batch it is a `Tuple`, or a part of a `Run`.
 */
import { unreachable } from '../../core/base/assert.js'
import type { LargeRef } from '../log/chunks.js'
import type { ReleaseReason } from './key-claims.js'

/**
 * The version that the key must have; `null` if the key must be absent, 0 for an unconditional
 * write. A `set` can name a loader instead, which must have a claim on the key (key-claims.ts).
 */
export type Condition = string | null | 0

export interface KeyLimit {
  /** `Infinity` for no limit. */
  readonly maxKeys: number
  /** True if a new key evicts the oldest at the limit, instead of being refused. */
  readonly evicts: boolean
}

export interface SetCommand {
  /** `replace` keeps the expiry of an existing key. */
  readonly kind: 'set' | 'replace'
  readonly key: string
  readonly value: number | string | LargeRef
  readonly ttlMs: number
  readonly keyLimit: KeyLimit
  readonly condition: Condition
}

export interface AddCommand {
  readonly kind: 'add'
  readonly key: string
  readonly amount: number
  readonly ttlMs: number
  readonly keyLimit: KeyLimit
}

/** Consumes `count` points of a rate limit. `refund` returns them. */
export interface TakeCommand {
  readonly kind: 'take'
  readonly key: string
  readonly count: number
  readonly limit: number
  readonly intervalMs: number
  /**
   * With 2, the key records its interval, and its points count for the interval of the latest
   * `take`. Without it, each point keeps its expiry, and points are merged more coarsely.
   */
  readonly format?: 2 | undefined
}

/** If a rate limiter has more than `maxKeys` keys, evicts its least used ones down to 99 %. */
export interface EvictCommand {
  readonly kind: 'evict'
  readonly key: ''
  readonly maxKeys: number
}

/** Replaces a key's points with `BLOCKED_POINTS` for `ttlMs`, unless it is already blocked. */
export interface BlockCommand {
  readonly kind: 'block'
  readonly key: string
  readonly ttlMs: number
}

/** Asks for the right to load a key that has no value. */
interface ClaimCommand {
  readonly kind: 'claim'
  readonly key: string
  readonly loader: string
  readonly holdMs: number
  /** The version of a value that the loader cannot use, and that counts as absent. */
  readonly version: string | null
}

/** The commands of key-claims.ts. */
type LoaderCommand =
  | ClaimCommand
  | {
      readonly kind: 'renew'
      readonly key: string
      readonly loader: string
      readonly holdMs: number
    }
  | {
      readonly kind: 'release'
      readonly key: string
      readonly loader: string
      readonly reason: ReleaseReason
    }

/** A `ttlMs` of 0 means no expiry. */
export type Command =
  | SetCommand
  | AddCommand
  | TakeCommand
  | EvictCommand
  | BlockCommand
  | LoaderCommand
  | { readonly kind: 'touch'; readonly key: string; readonly ttlMs: number }
  | { readonly kind: 'delete'; readonly key: string; readonly condition: Condition }
  | { readonly kind: 'clear'; readonly key: '' }
  | { readonly kind: 'refund'; readonly key: string; readonly count: number }

type Tuple = readonly [kind: Command['kind'], key: string, value?: unknown, ...options: unknown[]]

/**
 * Consecutive commands of one kind with the same options, stored column by column. Runs make a
 * batch smaller, and every process parses it faster.
 */
type Run = readonly [
  kind: Command['kind'],
  keys: readonly string[],
  values: readonly unknown[],
  ...options: unknown[],
]

export type StoredCommands = readonly (Tuple | Run)[]

export const NO_LIMIT: KeyLimit = { maxKeys: Infinity, evicts: false }

export function encodeCommands(commands: readonly Command[]): StoredCommands {
  const tuples = commands.map(tupleOf)
  const items: (Tuple | Run)[] = []
  for (let start = 0, end = 1; start < tuples.length; start = end++) {
    const first = tuples[start]!
    while (end < tuples.length && areAlike(first, tuples[end]!)) end += 1
    items.push(end - start === 1 ? first : runOf(tuples.slice(start, end)))
  }
  return items
}

/** @throws TypeError if the kind of a command is unknown. */
export function decodeCommands(items: StoredCommands): Command[] {
  const commands: Command[] = []
  for (const item of items) {
    const { 1: keys, 2: values } = item as Run
    if (typeof keys === 'string') commands.push(commandOf(item, keys, values))
    else
      for (let at = 0; at < keys.length; at++) commands.push(commandOf(item, keys[at]!, values[at]))
  }
  return commands
}

function tupleOf(command: Command): Tuple {
  const { kind, key } = command
  switch (kind) {
    case 'set':
    case 'replace': {
      const { value, ttlMs, keyLimit, condition } = command
      return [kind, key, value, ttlMs, encodeLimit(keyLimit), condition]
    }
    case 'add':
      return [kind, key, command.amount, command.ttlMs, encodeLimit(command.keyLimit)]
    case 'touch':
    case 'block':
      return [kind, key, command.ttlMs]
    case 'delete':
      return [kind, key, command.condition]
    case 'clear':
      return [kind, key]
    case 'take': {
      const { count, limit, intervalMs, format } = command
      if (format === undefined) return [kind, key, count, limit, intervalMs]
      return [kind, key, count, limit, intervalMs, format]
    }
    case 'refund':
      return [kind, key, command.count]
    case 'evict':
      return [kind, key, command.maxKeys]
    case 'claim':
      return [kind, key, command.loader, command.holdMs, command.version]
    case 'renew':
      return [kind, key, command.loader, command.holdMs]
    case 'release':
      return [kind, key, command.loader, command.reason]
    default:
      return unreachable(kind)
  }
}

/** Checks no field's type, because all releases must apply the same stored commands. */
function commandOf(item: Tuple | Run, key: string, value: unknown): Command {
  const kind = item[0]
  const first = item[3] as number
  const second = item[4] as number
  switch (kind) {
    case 'set':
    case 'replace': {
      const condition = item[5] as Condition
      const keyLimit = decodeLimit(second)
      return { kind, key, value: value as SetCommand['value'], ttlMs: first, keyLimit, condition }
    }
    case 'add':
      return { kind, key, amount: value as number, ttlMs: first, keyLimit: decodeLimit(second) }
    case 'touch':
    case 'block':
      return { kind, key, ttlMs: value as number }
    case 'delete':
      return { kind, key, condition: value as Condition }
    case 'clear':
      return { kind, key: '' }
    case 'take': {
      const format = item[5] as TakeCommand['format']
      return { kind, key, count: value as number, limit: first, intervalMs: second, format }
    }
    case 'refund':
      return { kind, key, count: value as number }
    case 'evict':
      return { kind, key: '', maxKeys: value as number }
    case 'claim': {
      const version = item[4] as string | null
      return { kind, key, loader: value as string, holdMs: first, version }
    }
    case 'renew':
      return { kind, key, loader: value as string, holdMs: first }
    case 'release':
      return { kind, key, loader: value as string, reason: item[3] as ReleaseReason }
    default:
      throw new TypeError(`no command is named ${JSON.stringify(kind)}`)
  }
}

/**
 * One stored number holds both fields: it is negative for `evicts`. No limit is stored as 0, or
 * with `evicts` as the largest limit, because 0 has no sign in JSON.
 */
function encodeLimit({ maxKeys, evicts }: KeyLimit): number {
  if (evicts) return -Math.min(maxKeys, Number.MAX_SAFE_INTEGER)
  return maxKeys === Infinity ? 0 : maxKeys
}

function decodeLimit(stored: number): KeyLimit {
  return stored === 0 ? NO_LIMIT : { maxKeys: Math.abs(stored), evicts: stored < 0 }
}

/** True if the commands have the same kind (field 0) and the same options (fields 3 to 5). */
function areAlike(left: Tuple, right: Tuple): boolean {
  return (
    left[0] === right[0] && left[3] === right[3] && left[4] === right[4] && left[5] === right[5]
  )
}

function runOf(commands: readonly Tuple[]): Run {
  const [kind, , , ...options] = commands[0]!
  return [kind, commands.map((each) => each[1]), commands.map((each) => each[2]), ...options]
}

/**
 * An upper bound for the bytes of a command without its key and value, plus the bytes of an empty
 * batch.
 */
export const COMMAND_BYTES = 256

/**
 * JSON needs at most six bytes for a UTF-16 code unit of a key, and three for a unit of a value
 * that is itself JSON text.
 */
export function bytesAtMost(command: Command): number {
  const text = 'value' in command && typeof command.value === 'string' ? command.value : ''
  return COMMAND_BYTES + 6 * command.key.length + 3 * text.length
}
