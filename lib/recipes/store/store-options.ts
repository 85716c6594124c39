/** Lists the options of a `Store` and of its methods, validates those of writes, and converts them to the fields of a command. */
import { TTL_MS_MAX } from '../../core/protocol/retention.js'
import { badArguments, checkBoolean, checkDuration, describe } from '../../app/api/arguments.js'
import type { Condition } from './key-table.js'
import type { OptionSet } from '../../core/base/option-set.js'
import { TIMEOUT_OPTIONS } from '../common/timeouts.js'
import type {
  StoreDeleteOptions,
  StoreOptions,
  StoreSetOptions,
  StoreWriteOptions,
} from './store.js'

export const STORE_OPTIONS: OptionSet<StoreOptions> = {
  ttl: true,
  maxKeys: true,
  evict: true,
  timeout: true,
  validate: true,
  preserve: true,
}

export const DELETE_OPTIONS: OptionSet<StoreDeleteOptions> = { ...TIMEOUT_OPTIONS, ifVersion: true }
export const WRITE_OPTIONS: OptionSet<StoreWriteOptions> = { ttl: true, ...TIMEOUT_OPTIONS }
export const SET_OPTIONS: OptionSet<StoreSetOptions> = {
  ...WRITE_OPTIONS,
  ...DELETE_OPTIONS,
  ifAbsent: true,
}

interface ConditionOptions {
  readonly ifAbsent?: boolean | undefined
  readonly ifVersion?: string | undefined
}

/** Converts the option `ttl` to whole ms. The result 0 means that the key never expires. */
export function ttlOf(ttl: number | undefined, defaultMs: number): number {
  if (ttl === undefined) return defaultMs
  if (ttl === Infinity) return 0
  checkDuration('ttl', ttl, 1, TTL_MS_MAX)
  return Math.ceil(ttl)
}

export function conditionOf(options: ConditionOptions | undefined): Condition {
  const { ifAbsent, ifVersion } = options ?? {}
  checkBoolean('ifAbsent', ifAbsent)
  if (ifVersion === undefined) return ifAbsent === true ? null : 0
  if (ifAbsent === true) throw badArguments("options 'ifAbsent' and 'ifVersion' exclude each other")
  if (typeof ifVersion === 'string' && /^[\w-]{1,40}$/.test(ifVersion)) return ifVersion
  throw badArguments(
    `option 'ifVersion' must be a version from entry(), not ${describe(ifVersion)}`,
  )
}
