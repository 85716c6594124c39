/**
 * Formats tables as plain text. They have no borders or colours, so scripts can parse them easily.
 */

/**
 * Formats rows under a line of titles. Each column is as wide as its widest cell, and there are two
 * blanks between columns. Numbers are right-aligned. The result is `''` if there are no rows.
 */
export function table(
  titles: readonly string[],
  rows: readonly (readonly (string | number)[])[],
): string {
  if (rows.length === 0) return ''
  return aligned([titles, ...rows])
}

/** Formats one name and value per line. Pairs with the value `undefined` are omitted. */
export function formatFields(
  pairs: readonly (readonly [string, string | number | undefined])[],
): string {
  const shown = pairs.flatMap(([name, value]) =>
    value === undefined ? [] : [[name, String(value)]],
  )
  return aligned(shown)
}

function aligned(rows: readonly (readonly (string | number)[])[]): string {
  const widths: number[] = []
  for (const row of rows) {
    for (const [column, cell] of row.entries()) {
      widths[column] = Math.max(widths[column] ?? 0, widthOf(String(cell)))
    }
  }
  const lines = rows.map((row) => {
    const cells = row.map((cell, column) => {
      const space = ' '.repeat((widths[column] ?? 0) - widthOf(String(cell)))
      return typeof cell === 'number' ? space + String(cell) : String(cell) + space
    })
    return cells.join('  ').trimEnd()
  })
  return `${lines.join('\n')}\n`
}

/** Returns the number of characters. `length` would count a surrogate pair as two. */
function widthOf(text: string): number {
  return text.length - (text.match(/[\uDC00-\uDFFF]/g)?.length ?? 0)
}
