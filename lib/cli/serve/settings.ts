/**
 * Typed access to the values of a zoo.cfg (a Java property file) by key. Errors name the key, the
 * value and the line.
 */
import { usageFailure } from '../failure.js'
import type { Failure } from '../failure.js'
import type { Property } from './properties.js'

/** Matches keys whose values must not be shown. */
const SECRET = /pass|secret/i

export class Settings {
  readonly #properties: ReadonlyMap<string, Property>

  /** If a key is repeated, the last value counts. */
  constructor(properties: readonly Property[]) {
    this.#properties = new Map(properties.map((property) => [property.key, property]))
  }

  /** Returns the value; `undefined` if it is missing or empty. */
  text(key: string): string | undefined {
    const value = this.#properties.get(key)?.value
    return value === '' ? undefined : value
  }

  /** Returns a host name or an IP address. Java also accepts an IPv6 address in brackets. */
  host(key: string): string | undefined {
    return this.text(key)?.replace(/^\[(.*:.*)\]$/, '$1')
  }

  /**
   * Parses a decimal number, or a hexadecimal one after `0x`.
   *
   * @throws Failure if the value is not an integer, or is below `least`.
   */
  integer(key: string, least: number): number | undefined {
    const text = this.text(key)
    if (text === undefined) return undefined
    const value = /^(0x[0-9a-f]+|\d{1,15})$/i.test(text) ? Number(text) : NaN
    if (value >= least) return value
    throw this.failure(key, `expected an integer of at least ${least}`)
  }

  /**
   * Parses `true` or `false` in upper or lower case. Returns false if the key is missing.
   *
   * @throws Failure for any other value.
   */
  flag(key: string): boolean {
    const text = this.text(key)?.toLowerCase() ?? 'false'
    if (text === 'true' || text === 'false') return text === 'true'
    throw this.failure(key, 'expected true or false')
  }

  /** Returns the line that sets the key, for messages; `undefined` if there is none. */
  quote(key: string): string | undefined {
    const property = this.#properties.get(key)
    return property && quoted(property)
  }

  failure(key: string, why: string): Failure {
    return usageFailure(`${this.quote(key) ?? key}: ${why}`)
  }
}

/** Returns a line for messages, such as `line 3: tickTime=2000`. */
export function quoted({ key, value, line }: Property): string {
  return `line ${line}: ${key}=${SECRET.test(key) && value !== '' ? '…' : value}`
}
