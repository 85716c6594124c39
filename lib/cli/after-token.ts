/**
 * Parses `--after-token` of `restore` and `recover`: the greatest fencing token that the user has
 * seen. The new ensemble issues only greater ones.
 */
import { truncated } from '../core/base/brief.js'
import { TOKEN_MAX, isToken } from '../core/protocol/zxid.js'
import { flagValue } from './command.js'
import type { Flags } from './command.js'
import { usageFailure } from './failure.js'

const SHOWN_LENGTH_MAX = 40

/** Reads a decimal token, or a hexadecimal one as `stat` prints zxids, or `none`. */
export function afterTokenOf(flags: Flags): number | 'none' {
  const text = flagValue(flags, 'after-token')?.trim()
  if (text === undefined) {
    throw usageFailure(
      'a new ensemble can repeat fencing tokens: add --after-token N with the greatest token that any storage has seen, or --after-token none if no storage checks tokens',
    )
  }
  if (text.toLowerCase() === 'none') return 'none'
  const token = /^(\d{1,20}|0x[\da-f]{1,16})$/i.test(text) ? Number(text) : undefined
  if (isToken(token)) return token
  const shown = JSON.stringify(truncated(text, SHOWN_LENGTH_MAX))
  throw usageFailure(
    `--after-token ${shown}: expected a token from 0 to ${TOKEN_MAX}, in decimal digits or as in 0x100000003, or none`,
  )
}
