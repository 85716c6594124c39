/** Reads and checks the parameters of a request to the console. */
import { badArguments } from '../../app/api/arguments.js'

export class Query {
  readonly #parameters: URLSearchParams

  /**
   * @param url The URL of the request.
   * @throws TypeError (`BAD_ARGUMENTS`) for an unknown parameter.
   */
  constructor(url: string, allowed: readonly string[]) {
    const mark = url.indexOf('?')
    this.#parameters = new URLSearchParams(mark === -1 ? '' : url.slice(mark))
    const unknown = [...this.#parameters.keys()].find((name) => !allowed.includes(name))
    if (unknown === undefined) return
    const known = allowed.length === 0 ? 'none' : allowed.join(', ')
    throw badArguments(`unknown parameter ${JSON.stringify(unknown)}; allowed parameters: ${known}`)
  }

  text(name: string): string | undefined {
    return this.#parameters.get(name) ?? undefined
  }

  /** @throws TypeError (`BAD_ARGUMENTS`) if the parameter is missing. */
  required(name: string): string {
    const value = this.text(name)
    if (value === undefined) throw badArguments(`the parameter '${name}' is missing`)
    return value
  }

  /**
   * @throws TypeError (`BAD_ARGUMENTS`) if the parameter has another value, or is missing and has
   *   no fallback.
   */
  choice<const T extends string>(name: string, values: readonly T[], fallback?: T): T {
    const text = this.text(name) ?? fallback ?? this.required(name)
    const value = values.find((one) => one === text)
    if (value !== undefined) return value
    throw badArguments(
      `the parameter '${name}' must be one of ${values.join(', ')}, not ${JSON.stringify(text)}`,
    )
  }

  /** @throws TypeError (`BAD_ARGUMENTS`) if the parameter is not an integer in the range. */
  integer(name: string, fallback: number, min: number, max: number): number {
    const text = this.text(name)
    if (text === undefined) return fallback
    const value = Number(text)
    if (/^-?\d+$/.test(text) && value >= min && value <= max) return value
    const range = `an integer from ${min} to ${max}`
    throw badArguments(`the parameter '${name}' must be ${range}, not ${JSON.stringify(text)}`)
  }
}
