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
 */
export function formsOfSecret(bytes: Uint8Array | undefined, isFromFile: boolean): Secrets {
  if (bytes === undefined) return { secret: undefined, otherSecrets: [] }
  const encode = (text: string): Uint8Array => new TextEncoder().encode(text)
  const tidy = encode(tidyText(bytes))
  const ofOption = decodeTypedText(bytes) === undefined ? [bytes] : [bytes, tidy]
  const forms = isFromFile ? [tidy, encode(withoutLastBreak(bytes)), bytes] : ofOption
  const [secret, ...otherSecrets] = forms.filter((form, index) => {
    const first = forms.findIndex((each) => Buffer.compare(each, form) === 0)
    return form.length > 0 && first === index
  })
  return { secret, otherSecrets }
}
