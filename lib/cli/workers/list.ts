/** `vivarium workers`: lists the workers, and says which are sick. */
import formatMs from 'ms'
import { setTimeout as delay } from 'node:timers/promises'
import type { WorkerHealth } from '../../cluster/supervisor/health.js'
import { escaped } from '../../core/base/brief.js'
import type { Flags } from '../command.js'
import { EXIT, Failure } from '../failure.js'
import type { ExitCode } from '../failure.js'
import type { Output } from '../output.js'
import { table } from '../table.js'
import { listAll, RETRY_MS, withPrimaries } from './primaries.js'

type Row = WorkerHealth & { readonly name: string }

const COLUMNS: Readonly<Record<string, (row: Row) => string | number | null>> = {
  NAME: ({ name }) => escaped(name),
  WORKER: ({ worker }) => worker,
  PID: ({ pid }) => pid,
  STATE: ({ state }) => state,
  UPTIME: ({ uptimeMs }) => durationText(uptimeMs),
  RESTARTS: ({ restarts }) => restarts,
  MEMORY: ({ memoryBytes }) => sizeText(memoryBytes),
  GROWTH: ({ memoryGrowthBytes }) => sizeText(memoryGrowthBytes)?.replace(/^\d/, '+$&') ?? null,
  'LOOP DELAY': ({ eventLoopDelayMs }) => durationText(eventLoopDelayMs),
  RELEASE: ({ release }) => release && escaped(release),
}

export function listWorkers(flags: Flags, output: Output): Promise<ExitCode> {
  return withPrimaries(flags, output, async (primaries, deadline) => {
    let { listings, failures } = await listAll(primaries)
    while (
      failures.length === 0 &&
      listings.every((each) => each?.isStarting) &&
      performance.now() < deadline
    ) {
      await delay(RETRY_MS)
      ;({ listings, failures } = await listAll(primaries))
    }
    const rows = listings.flatMap(
      (listing) => listing?.workers.map((each) => ({ name: listing.name, ...each })) ?? [],
    )
    if (output.isJson) for (const row of rows) output.result(row, () => '')
    else output.result(undefined, () => textOf(rows))
    if (failures.length > 0) throw failures[0]
    if (listings.every((each) => each?.isStarting))
      throw new Failure(EXIT.unreachable, 'CONNECTION_LOSS', 'the workers have not started yet')
    return rows.some(({ problem }) => problem !== null) ? EXIT.refused : EXIT.ok
  })
}

function textOf(rows: readonly Row[]): string {
  const cells = rows.map((row) => Object.values(COLUMNS).map((cell) => cell(row) ?? '-'))
  // A script may expect that only the table is printed while all workers are healthy.
  const offers = process.stdout.isTTY ? offerLines(rows) : []
  // Two processes that overlap have one history.
  const remarks = [...new Set([...offers, ...rows.flatMap(remarksOn)])]
    .map((line) => `${escaped(line)}\n`)
    .join('')
  return table(Object.keys(COLUMNS), cells) + (remarks && `\n${remarks}`)
}

/** Workers that offer the same share a line. */
function offerLines(rows: readonly Row[]): string[] {
  const numbers = new Map<string, Set<number>>()
  for (const { name, worker, offers } of rows) {
    const text = `of ${name}: ${offers.join(', ') || 'no port and no background work'}`
    numbers.set(text, (numbers.get(text) ?? new Set<number>()).add(worker))
  }
  return Array.from(
    numbers,
    ([text, set]) => `${set.size === 1 ? 'worker' : 'workers'} ${[...set].join(', ')} ${text}`,
  )
}

function remarksOn({ name, worker, problem, lastRestart: last }: Row): string[] {
  return [
    problem && `is sick: ${problem}`,
    last && `was last restarted ${durationText(last.agoMs)} ago, after ${last.cause}`,
  ].flatMap((text) => (text ? `worker ${worker} of ${name} ${text}` : []))
}

function sizeText(bytes: number | null): string | null {
  return bytes === null ? null : `${Math.round(bytes / 2 ** 20)}M`
}

function durationText(ms: number | null): string | null {
  return ms === null ? null : formatMs(Math.round(ms))
}
