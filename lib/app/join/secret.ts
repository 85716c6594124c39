/** The members' secret, for `join` and for the command `vivarium`. */
import { badArguments } from '../api/arguments.js'
import { decodeUserText, trimLines } from '../api/user-text.js'

const SECRET_BYTES_MIN = 16
/** Three Latin letters in UTF-16. Random bytes hardly ever have this pattern. */
const UTF16 = /(?:[^\0]\0){3}/

/**
 * Returns the bytes that members prove to know. Text is trimmed line by line, so that a secret of
 * several lines is the same with CRLF. Other bytes stay as they are.
 *
 * @param name Names the secret in a message.
 * @throws TypeError BAD_ARGUMENTS if the secret is too short, or is text in UTF-16.
 */
export function normalizeSecret(name: string, bytes: Uint8Array): Uint8Array {
  if (UTF16.test(Buffer.from(bytes).toString('latin1')))
    throw badArguments(`${name} is text in UTF-16: save it as UTF-8`)
  const text = decodeUserText(bytes)
  const secret = text === undefined ? bytes : new TextEncoder().encode(trimLines(text))
  if (secret.length === 0) throw badArguments(`${name} is empty`)
  if (secret.length >= SECRET_BYTES_MIN) return secret
  throw badArguments(
    `${name} must have at least ${SECRET_BYTES_MIN} bytes, but has ${secret.length}: make one with "openssl rand -hex 32"`,
  )
}

/**
 * Reads `VIVARIUM_ACCEPT_SECRET`. Quotes are kept, as in `VIVARIUM_SECRET`. A value of only blanks
 * and quotes counts as unset.
 */
export function acceptSecretIn(
  env: Readonly<Record<string, string | undefined>>,
): string | undefined {
  const value = env['VIVARIUM_ACCEPT_SECRET'] ?? ''
  return /[^\s'"]/.test(value) ? value : undefined
}
