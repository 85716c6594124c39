/**
 * Makes a znode's name from any string, and back. Names are stored, so this encoding must never
 * change.
 */
import { isForbidden } from '../../core/protocol/path.js'
import { badArguments, describe } from './arguments.js'

/** The name of the empty string. No other name has a `%` without digits. */
const EMPTY = '%'
const ESCAPES = /%(?:u([0-9A-F]{4})|([0-9A-F]{2}))/g

/**
 * Escapes any string so that it is a valid znode name (one component of a path). Use it for keys
 * that come from users, as in `'/locks/' + encodeName(key)`. {@link decodeName} reverses it.
 *
 * Characters that a name may contain stay as they are, except `%`. Every other UTF-16 code unit
 * becomes an escape such as `%2F` or `%uD83D`, and the empty string becomes `%`. Different strings
 * get different names, so normalize letter case or Unicode first if they should not. A path has at
 * most 4 KiB, so use a hash of a key that may be longer.
 *
 * @throws TypeError (`BAD_ARGUMENTS`) if `key` is not a string.
 */
export function encodeName(key: string): string {
  if (typeof key !== 'string') throw badArguments(`a key must be a string, not ${describe(key)}`)
  if (key === '') return EMPTY
  if (key === '.' || key === '..') return '%2E'.repeat(key.length)
  return key.replace(/[^ -~]|[%/]/g, (character) => {
    const unit = character.charCodeAt(0)
    if (unit > 0x7f && !isForbidden(unit)) return character
    const digits = unit.toString(16).toUpperCase()
    return unit > 0xff ? `%u${digits}` : `%${digits.padStart(2, '0')}`
  })
}

/**
 * Returns the original string for a znode name that {@link encodeName} has produced.
 *
 * @throws TypeError (`BAD_ARGUMENTS`) if `name` is not a possible result of `encodeName`.
 */
export function decodeName(name: string): string {
  if (name === EMPTY) return ''
  if (typeof name === 'string') {
    const key = name.replace(ESCAPES, (_, long?: string, short?: string) =>
      String.fromCharCode(Number.parseInt(long ?? short ?? '', 16)),
    )
    if (encodeName(key) === name) return key
  }
  throw badArguments(`a name to decode must be a result of encodeName(), not ${describe(name)}`)
}

/**
 * Takes the place of the number in the result of a client's sequential create, if the answer was
 * lost and the znode was deleted before the client could look for it. The create has taken effect.
 * No znode has this name.
 */
export const UNKNOWN_NUMBER = '??????????'
