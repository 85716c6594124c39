/**
 * Derives the *forms* of the members' secret, for `join` and for the command `vivarium`: its exact
 * bytes, and normalized versions of its text. Two members can connect if they have one form in
 * common.
 */
import { decodeUserText, tidyText, withoutLastBreak } from '../api/user-text.js'

export interface Secrets {
  /** The form that a member tries first when it connects to a peer. */
  readonly secret: Uint8Array | undefined
  readonly otherSecrets: readonly Uint8Array[]
}

/**
 * For a secret that is text, the usual form is the result of `tidyText`. The other forms are for
 * members of earlier releases: their `join` knows only the exact bytes, and the command of 0.1.0
 * removes only the last line break.
 *
 * @param isFromFile True if the command has read the bytes from a file. The command treats every
 *   file as text, as its earlier releases do. `join` does not, because binary secrets would lose
 *   much of their entropy.
 * @param accepted The option `acceptSecret`. Its forms come last.
 */
export function formsOfSecret(
  bytes: Uint8Array | undefined,
  isFromFile: boolean,
  accepted?: Uint8Array,
): Secrets {
  const forms = [bytes, accepted].flatMap((each) => (each ? formsOf(each, isFromFile) : []))
  const [secret, ...otherSecrets] = forms.filter((form, index) => {
    const first = forms.findIndex((each) => Buffer.compare(each, form) === 0)
    return form.length > 0 && first === index
  })
  return { secret, otherSecrets }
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

function formsOf(bytes: Uint8Array, isFromFile: boolean): Uint8Array[] {
  const encode = (text: string): Uint8Array => new TextEncoder().encode(text)
  const tidy = encode(tidyText(bytes))
  if (isFromFile) return [tidy, encode(withoutLastBreak(bytes)), bytes]
  return decodeUserText(bytes) === undefined ? [bytes] : [bytes, tidy]
}
