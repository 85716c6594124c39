/** Reads DER, the encoding of certificates and revocation lists. */

export interface Element {
  readonly tag: number
  readonly content: Buffer
  /** The tag, the length and the content. */
  readonly bytes: Buffer
}

export function inside(element: Element | undefined): Element[] {
  return element === undefined ? [] : elementsOf(element.content)
}

/** Splits DER into its elements. Returns none if a length is invalid. */
export function elementsOf(bytes: Buffer): Element[] {
  const elements: Element[] = []
  for (let at = 0; at < bytes.length;) {
    const [tag = 0, first = 0x80] = bytes.subarray(at, at + 2)
    const digits = first < 0x80 ? 0 : first - 0x80
    const start = at + 2 + digits
    if (first === 0x80 || digits > 4 || start > bytes.length) return []
    const end = start + (digits === 0 ? first : bytes.readUIntBE(at + 2, digits))
    if (end > bytes.length) return []
    elements.push({ tag, content: bytes.subarray(start, end), bytes: bytes.subarray(at, end) })
    at = end
  }
  return elements
}
