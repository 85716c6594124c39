import type { StandardSchema } from '../lib/index.js'

/** A schema whose result is that of `convert`. */
export function schema<Output, Input = unknown>(
  convert: (input: Input) => Output,
): StandardSchema<Output, Input> {
  return { '~standard': { validate: (value) => ({ value: convert(value as Input) }) } }
}
