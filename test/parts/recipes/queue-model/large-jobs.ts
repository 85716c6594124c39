/** Pads the values of jobs, so that a small limit for requests puts them in chunks. */

const PADDING = Array.from({ length: 2000 }, (_, at) => `+${at}`).join('')

/** Pads about every second value. */
export function padded(name: string): string {
  return name.codePointAt(name.length - 1)! % 2 === 0 ? name + PADDING : name
}

/** Returns the value without its padding, if that is whole. */
export function nameIn(data: Buffer | string | undefined): string {
  const text = String(data)
  return text.endsWith(PADDING) ? text.slice(0, -PADDING.length) : text
}
