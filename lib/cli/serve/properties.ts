/**
 * Parses Java's property files (`java.util.Properties.load`). ZooKeeper's configuration has this
 * syntax.
 *
 * The file is read as UTF-8 and not as Latin-1. Most such files are ASCII; other characters usually
 * occur only in names of directories. The file may begin with a byte order mark.
 */
import { usageFailure } from '../failure.js'

export interface Property {
  readonly key: string
  readonly value: string
  /** The number of the line, from 1 on. For a property over several lines it is the first one. */
  readonly line: number
}

/**
 * Returns all properties in the order of the file. A repeated key occurs several times.
 *
 * @throws Failure for a malformed `\uXXXX`. There are no other syntax errors.
 */
export function parseProperties(text: string): Property[] {
  const properties: Property[] = []
  for (const { text: line, number } of logicalLines(text.replace(/^\ufeff/, ''))) {
    const end = keyEnd(line)
    const key = unescaped(line.slice(0, end), number)
    const value = unescaped(line.slice(valueStart(line, end)), number)
    properties.push({ key, value, line: number })
  }
  return properties
}

interface LogicalLine {
  readonly text: string
  readonly number: number
}

/** Removes comments, empty lines and leading blanks, and joins lines that a backslash continues. */
function logicalLines(text: string): LogicalLine[] {
  const lines: LogicalLine[] = []
  let open: LogicalLine | undefined
  for (const [index, natural] of text.split(/\r\n|\r|\n/).entries()) {
    const rest = natural.replace(/^[ \t\f]+/, '')
    // As in Java, a line that consists of a backslash continues nothing. So a comment after it
    // stays a comment.
    if (open?.text === '') open = undefined
    if (open === undefined && (rest === '' || rest.startsWith('#') || rest.startsWith('!')))
      continue
    const { continues, part } = continuation(rest)
    const line = { text: (open?.text ?? '') + part, number: open?.number ?? index + 1 }
    open = continues ? line : undefined
    if (open === undefined) lines.push(line)
  }
  return open === undefined || open.text === '' ? lines : [...lines, open]
}

/** An odd number of backslashes at the end continues the line. */
function continuation(line: string): { readonly continues: boolean; readonly part: string } {
  let backslashes = 0
  while (line.charAt(line.length - 1 - backslashes) === '\\') backslashes += 1
  const continues = backslashes % 2 === 1
  return { continues, part: continues ? line.slice(0, -1) : line }
}

/** The key ends at the first `=`, `:` or blank without a backslash before it. */
function keyEnd(line: string): number {
  for (let at = 0; at < line.length; at++) {
    const character = line.charAt(at)
    if (character === '\\') at += 1
    else if (/[=: \t\f]/.test(character)) return at
  }
  return line.length
}

/**
 * Returns the index at which the value starts. After the key, it skips blanks and at most one `=`
 * or `:`.
 */
function valueStart(line: string, end: number): number {
  return end + (/^[ \t\f]*[=:]?[ \t\f]*/.exec(line.slice(end))?.[0].length ?? 0)
}

const CONTROLS: Readonly<Record<string, string>> = { t: '\t', n: '\n', r: '\r', f: '\f' }

function unescaped(text: string, line: number): string {
  return text.replaceAll(/\\(?:u(.{0,4})|(.)|$)/gs, (_, hex?: string, character?: string) => {
    if (hex === undefined) return CONTROLS[character ?? ''] ?? character ?? ''
    if (/^[0-9a-fA-F]{4}$/.test(hex)) return String.fromCharCode(Number.parseInt(hex, 16))
    throw usageFailure(`line ${line}: malformed \\u${hex}, expected four hexadecimal digits`)
  })
}
