/** Reads the secret of the members, for `join` and for the command. Two members link if they have one form in common. */
import { decodeTypedText, tidyText, withoutLastBreak } from '../api/typed-text.js'

export interface Secrets {
  /** The form with which a member dials first. */
  readonly secret: Uint8Array | undefined
  readonly otherSecrets: readonly Uint8Array[]
}

/**
 * The common form of a text is `tidyText`. The other forms are for members of earlier releases: their `join` knows only
 * the exact bytes, and the command of 0.1.0 removes only the last line break.
 *
 * @param isFromFile The command has read the bytes. It reads every file as text, as its earlier releases do. `join`
 *   does not, because bytes that are not text would lose many of their bits.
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

/** The value keeps its quotes, like that of `VIVARIUM_SECRET`. Only blanks and quotes count as no value. */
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
  return decodeTypedText(bytes) === undefined ? [bytes] : [bytes, tidy]
}
