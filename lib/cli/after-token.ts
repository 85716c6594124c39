/**
 * Parses `--after-token` of `restore` and `recover`: the greatest fencing token that the user has
 * seen. The new ensemble issues only greater ones.
 */
import { TOKEN_MAX, isToken } from '../core/protocol/zxid.js'
import { flagValue } from './command.js'
import type { Flags } from './command.js'
import { usageFailure } from './failure.js'

const SHOWN_LENGTH_MAX = 40

/** Reads a decimal token, or a hexadecimal one as `stat` prints zxids. */
export function afterTokenOf(flags: Flags): number | undefined {
  const text = flagValue(flags, 'after-token')?.trim()
  if (text === undefined) return undefined
  const token = /^(\d{1,20}|0x[\da-f]{1,16})$/i.test(text) ? Number(text) : undefined
  if (isToken(token)) return token
  const shown = JSON.stringify(text.slice(0, SHOWN_LENGTH_MAX))
  throw usageFailure(
    `--after-token ${shown}: expected a token from 0 to ${TOKEN_MAX}, in decimal digits or as in 0x100000003`,
  )
}
