/** Turns a text that the console or the command has shown back into the stored one, so that an operator can paste it. */
import { escaped } from '../core/base/brief.js'

/** Reverses the escapes of the command's tables. Other backslashes stay. */
export function unescaped(text: string): string {
  return text.replaceAll(/\\n|\\u([\da-f]{4})/g, (escape, digits?: string) => {
    const character = digits === undefined ? '\n' : String.fromCharCode(Number.parseInt(digits, 16))
    return escaped(character) === escape ? character : escape
  })
}

/** The console quotes a text of this kind (page/queue-items.js). */
const QUOTED = /^$|^\s|\s$|\p{Cc}/u

/** Returns the text itself, and then the other texts that would be shown as it. */
export function readingsOf(text: string): string[] {
  return [...new Set([text, unescaped(text), unquoted(text)])]
}

/** Returns the first reading of a name, id or key that exists. Without one, it returns the text. */
export async function storedTextOf(
  text: string,
  exists: (reading: string) => Promise<boolean> | boolean,
): Promise<string> {
  const readings = readingsOf(text)
  if (readings.length > 1) for (const reading of readings) if (await exists(reading)) return reading
  return text
}

function unquoted(text: string): string {
  if (!text.startsWith('"')) return text
  try {
    const inner = JSON.parse(text) as string
    return QUOTED.test(inner) ? inner : text
  } catch {
    return text
  }
}
