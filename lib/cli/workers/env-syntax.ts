/**
 * Parses an env file. A value keeps the text that the dotenv package or Node's parser keeps.
 * Neither would do: both skip lines in silence, Node drops what follows a quote, and dotenv turns
 * the `\r` of a quoted Windows path into a carriage return.
 */

const NAME = /^\s*(?:export\s+)?([\w.-]+)\s*=\s*/
const NO_VARIABLE = /^\s*(#|$)/
const QUOTES = '"\'`'
const END_OF_VALUE = /[^\S\n]*[#\n]/y
/** A later line that sets a variable or is a comment. Base64 may end in `=`. */
const OTHER_LINE = /\n[^\S\n]*(#|(export )?[\w.-]+ *=(?!=*$))/m
/** Text after a closing quote that belongs to a shell script, a list or a comment. */
const TRAILER =
  /^(?:[ \t]*(?:;[ \t]|[;,][ \t]*(?:#|$))|[ \t]+(?:;|\/\/)|[ \t;]+(?:export[ \t]|\w+=))/
const IGNORED_TEXT = 'has text after the closing quote of its value, which is ignored'

export interface ParsedEnv {
  readonly variables: Map<string, string>
  /** Each begins with its line's number. None shows text of the file, which may be a secret. */
  readonly warnings: string[]
}

interface Value {
  readonly text: string
  /** The position of its last character, or any later one in the same line. */
  readonly end: number
  readonly warning?: string | undefined
}

export function parseEnv(saved: string): ParsedEnv {
  const source = `${saved.replaceAll(/\r\n?/g, '\n')}\n`
  const parsed: ParsedEnv = { variables: new Map(), warnings: [] }
  for (let start = 0, number = 1; start < source.length;) {
    let end = source.indexOf('\n', start)
    const line = source.slice(start, end)
    const [prefix = '', name] = NAME.exec(line) ?? []
    if (name !== undefined) {
      const value =
        quotedAt(source, start + prefix.length) ?? restOf(line.slice(prefix.length), end)
      parsed.variables.set(name, value.text)
      if (value.warning !== undefined) parsed.warnings.push(`line ${number} ${value.warning}`)
      end = source.indexOf('\n', value.end)
    } else if (!NO_VARIABLE.test(line))
      parsed.warnings.push(`line ${number} is ignored: expected NAME=value, or a comment after #`)
    number += source.slice(start, end).split('\n').length
    start = end + 1
  }
  return parsed
}

/**
 * Returns the value if it is in quotes, and only a comment follows. It may have several lines. A
 * quote after a backslash ends it if no later one does, or if other variables lie between them.
 */
function quotedAt(source: string, start: number): Value | undefined {
  const quote = source.charAt(start)
  if (!QUOTES.includes(quote)) return undefined
  const valueUpTo = (end: number): Value => ({
    text: withLineBreaks(source.slice(start + 1, end), quote),
    end,
  })
  const hasOtherLines = (from: number, to: number): boolean =>
    OTHER_LINE.test(source.slice(from, to + 1))
  let end: number | undefined
  for (let at = start, from = start; (at = source.indexOf(quote, at + 1)) !== -1; from = at) {
    if (end !== undefined && hasOtherLines(from, at)) break
    END_OF_VALUE.lastIndex = at + 1
    if (END_OF_VALUE.test(source)) end = at
    if (source[at - 1] === '\\') continue
    const hasLines = source.lastIndexOf('\n', at) > start && !hasOtherLines(start, at)
    const hasTrailer = TRAILER.test(source.slice(at + 1, source.indexOf('\n', at)))
    if (end === undefined && (hasLines || hasTrailer))
      return { ...valueUpTo(at), warning: IGNORED_TEXT }
    break
  }
  return end === undefined ? undefined : valueUpTo(end)
}

/** Any other value ends with its line, or at a comment. */
function restOf(rest: string, end: number): Value {
  const quote = rest.charAt(0)
  if (quote === '' || !QUOTES.includes(quote)) {
    const [text = ''] = rest.split('#', 1)
    const isCut = text !== rest && /\S/.test(text.slice(-1))
    const warning = 'is cut at a #, which begins a comment. To keep it, put the value in quotes'
    return { text: text.trimEnd(), end, warning: isCut ? warning : undefined }
  }
  const closing = rest.indexOf(quote, 1)
  const comment = rest.slice(closing + 1).search(/[ \t]#/)
  const text = (comment === -1 ? rest : rest.slice(0, closing + 1 + comment)).trimEnd()
  if (closing !== -1 && text.endsWith(quote))
    return { text: withLineBreaks(text.slice(1, -1), quote), end }
  // The quote follows a backslash, as at the end of a Windows path.
  if (closing !== -1 && TRAILER.test(text.slice(closing + 1)))
    return { text: withLineBreaks(text.slice(1, closing), quote), end, warning: IGNORED_TEXT }
  const warning =
    closing === -1
      ? 'has no closing quote, so its value begins with the quote and ends with the line'
      : 'has text after a closing quote, so the quotes are part of its value'
  return { text: withLineBreaks(text, quote), end, warning }
}

function withLineBreaks(text: string, quote: string): string {
  return quote === '"' ? text.replaceAll('\\n', '\n') : text
}
