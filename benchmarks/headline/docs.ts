/** Makes the charts and the tables of docs/performance.md from results.json. */
import { readFileSync, writeFileSync } from 'node:fs'
import { drawChart } from './chart.js'
import { checkPublishable, readResults } from './results.js'
import type { Results } from './results.js'
import { headlineOf, tablesOf } from './tables.js'
import type { Table } from './tables.js'

const ROOT = new URL('../../../', import.meta.url)
const PAGE = 'docs/performance.md'

const read = (path: string): string => readFileSync(new URL(path, ROOT), 'utf8')
const lineOf = (cells: readonly string[]): string => `| ${cells.join(' | ')} |`

/** Replaces the table of the page whose first column has the same title. */
function withTable(page: string, [titles, ...rows]: Table): string {
  const lines = page.split(/\r?\n/)
  const start = lines.findIndex((line) => line.startsWith(`| ${titles[0]} |`))
  if (start < 0)
    throw new Error(`expected a table whose first column is '${titles[0]}' in ${PAGE}, found none`)
  const table = [lineOf(titles), `|${'---|'.repeat(titles.length)}`, ...rows.map(lineOf)]
  return lines.toSpliced(start, lines.indexOf('', start) - start, ...table).join('\n')
}

/** The text that each file must have, by its path in the repository. Throws for a bad run. */
export function expectedDocs(results: Results = readResults()): Record<string, string> {
  checkPublishable(results)
  const chartOf = (kind: string, title: string): string =>
    drawChart(
      title,
      headlineOf(results).filter((row) => row.kind === kind),
    )
  return {
    'docs/charts/reads.svg': chartOf('reads', 'Reads per second, beside Redis and ZooKeeper'),
    'docs/charts/writes.svg': chartOf(
      'writes',
      'Durable writes per second, beside Redis, BullMQ and ZooKeeper',
    ),
    [PAGE]: tablesOf(results).reduce(withTable, read(PAGE)),
  }
}

export function writeDocs(): void {
  for (const [path, text] of Object.entries(expectedDocs())) {
    writeFileSync(new URL(path, ROOT), text)
    console.log(`wrote ${path}`)
  }
}
