/** Checks JSON, and indents it without parsing it into values. */

/**
 * Returns the parser's error message if the text is not JSON; otherwise `undefined`. A byte order
 * mark is ignored.
 *
 * @param {string} text
 * @returns {string | undefined}
 */
export function faultOf(text) {
  try {
    JSON.parse(text.replace(/^\uFEFF/, ''))
    return undefined
  } catch (error) {
    return error.message
  }
}

/**
 * Indents JSON for display. Returns `undefined` unless the text is a JSON object or array. Only
 * white space changes, so numbers beyond 2⁵³ and duplicate keys appear as they are stored.
 *
 * @param {string} text
 */
export function indent(text) {
  if (!/^\s*[[{]/.test(text)) return undefined
  try {
    JSON.parse(text)
  } catch {
    return undefined
  }
  let depth = 0
  let result = ''
  const line = () => `\n${'  '.repeat(depth)}`
  const tokens = text.match(/"(?:[^"\\]|\\.)*"|[[{]\s*[\]}]|[[\]{}:,]|[^\s"[\]{}:,]+/g) ?? []
  for (const token of tokens) {
    if (token === '{' || token === '[') {
      depth += 1
      result += token + line()
    } else if (token === '}' || token === ']') {
      depth -= 1
      result += line() + token
    } else if (token === ',') result += token + line()
    else if (token === ':') result += ': '
    else result += /^[[{]/.test(token) ? token.replace(/\s/g, '') : token
  }
  return result
}
