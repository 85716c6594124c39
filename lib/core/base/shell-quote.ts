/** Quotes a path for a shell command that an error message or a warning suggests. */

/**
 * Double quotes work in the shells of all systems. Single ones are needed for the characters that a
 * POSIX shell expands.
 */
export function shellQuote(path: string): string {
  if (/^(?:[\w./:@+-]+|[A-Za-z]:[\w.~\\-]+)$/.test(path)) return path
  return /["$`!]|\\$|.\\\\/.test(path) ? `'${path.replaceAll("'", "'\\''")}'` : `"${path}"`
}
