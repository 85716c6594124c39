/**
 * `vivarium inspect`: reports on the databases of stopped replicas: their log, snapshots, epochs
 * and integrity checks. The exit code is 1 if a check fails, or if a database was not read because
 * a running process has it open (`held`).
 */
import type { DatabaseInspection } from '../../app/tools/inspect.js'
import { indented, parseInteger, isSet, flagValue } from '../command.js'
import type { Flags } from '../command.js'
import { dataDirectoryOf } from '../target.js'
import { EXIT } from '../failure.js'
import type { ExitCode } from '../failure.js'
import type { Output } from '../output.js'
import { formatFields, table } from '../table.js'
import { hexText } from '../znode-text.js'

export async function inspect(flags: Flags, output: Output): Promise<ExitCode> {
  const dir = dataDirectoryOf(flags, output)
  const id = flagValue(flags, 'id')
  // This import is not at the top, because it loads SQLite, which most commands do not need.
  const { inspect: look } = await import('../../app/tools/read-state.js')
  const found = await look(dir, {
    id: id === undefined ? undefined : parseInteger('--id', id),
    deep: isSet(flags, 'deep'),
  })
  for (const [index, each] of found.entries()) {
    output.result(each, () => (index === 0 ? '' : '\n') + inspectionText(each))
  }
  return found.every(isHealthy) ? EXIT.ok : EXIT.refused
}

function isHealthy({ held, checks = [] }: DatabaseInspection): boolean {
  return held === undefined && checks.every(({ problem }) => problem === undefined)
}

function inspectionText(found: DatabaseInspection): string {
  const { id, path, held, checks = [] } = found
  const head = `replica ${id}: ${path}\n`
  if (held !== undefined) return `${head}  not read: ${held}\n`
  const parts = [
    formatFields(generalFields(found)),
    snapshotTable(found),
    formatFields(checks.map(({ name, problem }) => [name, problem ?? 'ok'])),
  ]
  return head + parts.map(indented).filter(Boolean).join('\n')
}

function generalFields(
  found: DatabaseInspection,
): (readonly [string, string | number | undefined])[] {
  const { log, registry = [] } = found
  return [
    ['format', found.format],
    ['bytes', `${found.bytes ?? 0} + ${found.walBytes ?? 0} of write-ahead log`],
    ['cluster', found.cluster === '' ? 'none yet' : found.cluster],
    ['database', found.database],
    ['voters', found.voters?.join(', ')],
    ['vote', found.voter === undefined ? undefined : found.voter ? 'yes' : 'no'],
    ['incarnation', found.incarnation],
    ['accepted epoch', found.acceptedEpoch],
    ['current epoch', found.currentEpoch],
    ...registry.map(({ replica, databaseId, incarnation }) => {
      return [`votes for ${replica}`, `${databaseId}, incarnation ${incarnation}`] as const
    }),
    [
      'closed',
      found.clean === undefined ? undefined : found.clean ? 'in good order' : 'by a crash',
    ],
    ['earlier damage', found.damage],
    ['damaged file', found.damagedPath],
    ['log', log === undefined ? undefined : logText(log)],
    ['log bytes', log?.bytes],
    ['log trimmed to', log === undefined || log.base === 0 ? undefined : hexText(log.base)],
  ]
}

function logText({ first, last, count }: NonNullable<DatabaseInspection['log']>): string {
  if (first === undefined || last === undefined) return 'empty'
  return `${hexText(first)} … ${hexText(last)}, ${count} txns`
}

function snapshotTable({ snapshots = [] }: DatabaseInspection): string {
  const titles = ['snapshot', 'state', 'start', 'end', 'znodes', 'sessions', 'bytes']
  const rows = snapshots.map(({ number, isComplete, isCurrent, start, end, ...rest }) => [
    number,
    isCurrent ? 'current' : isComplete ? 'old' : 'unfinished',
    start === undefined ? '-' : hexText(start),
    end === undefined ? '-' : hexText(end),
    rest.znodes,
    rest.sessions,
    rest.bytes,
  ])
  return table(titles, rows)
}
