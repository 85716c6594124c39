/**
 * Prints the records and lists of `vivarium queue`, `schedule`, `store`, `limit` and `settings`, as
 * JSON or as text tables. In text, control characters are escaped, so that a stored value cannot
 * inject a line of output.
 */
import { types } from 'node:util'
import { escaped, truncated } from '../../core/base/brief.js'
import { parseInteger, flagValue } from '../command.js'
import type { Flags } from '../command.js'
import type { Output } from '../output.js'
import { formatFields, table } from '../table.js'
import { timeText } from '../times.js'

const TERMINAL_ROWS = 50

/**
 * One record. In text output, the field `value` is formatted as JSON, and fields that are
 * `undefined` are omitted.
 */
export type OutputRecord = Readonly<Record<string, unknown>>

export function printRecord(output: Output, record: OutputRecord): void {
  output.result(record, () => recordText(record))
}

export function recordText(record: OutputRecord): string {
  const pairs = Object.entries(record).flatMap(([name, value]) => {
    const lines = name === 'stack' && typeof value === 'string' ? value.split('\n') : [value]
    return lines.map((line, at) => [at === 0 ? name : '', cellOf(name, line)] as const)
  })
  return formatFields(pairs)
}

export function printRows(output: Output, rows: readonly OutputRecord[]): void {
  if (output.isJson) for (const row of rows) printRecord(output, row)
  else output.result(rows, () => rowsText(rows))
}

export function rowsText(rows: readonly OutputRecord[]): string {
  const all = new Set(rows.flatMap((row) => Object.keys(row)))
  const names = [...all].filter((name) => rows.some((row) => row[name] !== undefined))
  const titles = names.map((name) => name.replaceAll(/[A-Z]/g, '_$&').toUpperCase())
  return table(
    titles,
    rows.map((row) => names.map((name) => cellOf(name, row[name]) ?? '-')),
  )
}

/** Prints as many items as `--count` allows. */
export async function printList<T>(
  { flags, output }: { readonly flags: Flags; readonly output: Output },
  items: AsyncIterable<T> | Iterable<T>,
  rowOf: (item: T) => OutputRecord,
): Promise<void> {
  const text = flagValue(flags, 'count')
  const fitting = process.stdout.isTTY && !output.isJson ? TERMINAL_ROWS : Infinity
  const count = text === undefined ? fitting : parseInteger('--count', text)
  const rows: OutputRecord[] = []
  let seen = 0
  for await (const item of items) {
    if (++seen > count) break
    if (output.isJson) printRecord(output, rowOf(item))
    else rows.push(rowOf(item))
  }
  printRows(output, rows)
  if (seen === 0) output.note('there is nothing to list')
  if (seen > count) output.note(`these are the first ${count}; a greater --count shows more`)
}

/**
 * Truncates a text to `length`, and escapes it so that it is one line without control characters.
 */
export function excerpt(text: string, length: number): string {
  return escaped(truncated(text, length))
}

/** Quotes a text for a message. It is never truncated, because a typing error may be at its end. */
export function quoted(text: string): string {
  return escaped(JSON.stringify(text))
}

export function pluralize(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`
}

function cellOf(name: string, value: unknown): string | number | undefined {
  if (value === undefined || typeof value === 'number') return value
  if (types.isDate(value)) return timeText(value.getTime())
  return escaped(typeof value === 'string' && name !== 'value' ? value : JSON.stringify(value))
}
