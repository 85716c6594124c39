/** Checks each committed txn of a queue's schedules against schedule-model.ts. */
import { isDeepStrictEqual } from 'node:util'
import { nameOf } from '../../../../lib/core/protocol/path.js'
import type { Txn } from '../../../../lib/core/tree/txn.js'
import { parseSchedule } from '../../../../lib/recipes/queue/schedules/schedule-format.js'
import { ChangeReader, operationsOf } from './changes.js'
import type { Commit } from './changes.js'
import { advance, define, rewind } from './schedule-model.js'
import type { Schedule, Settled } from './schedule-model.js'

export class ScheduleReplay {
  /** The ids of all jobs that were put. */
  readonly jobs: Set<string> = new Set()
  readonly counts = {
    'scheduled jobs': 0,
    'missed times': 0,
    'skipped times': 0,
    'prevented overlaps': 0,
    'rewound schedules': 0,
  }
  readonly #schedules = new Map<string, Schedule>()
  /** The stored ranges. `#times` checks that they are right. */
  readonly #settled = new Map<string, Settled>()
  /** The times that have got a job since the schedule was created. */
  readonly #times = new Map<string, Set<number | undefined>>()
  readonly #revisions = new Set<string>()
  /** The readings of the leader's clock. No other time may decide anything. */
  readonly #readings: { readonly session: unknown; readonly now: number }[] = []

  /** The readings of each session before its first job. One of them is the start of its worker. */
  readonly #starts = new Map<unknown, number[]>()

  /** For each job's id, the number of readings before it left the queue; until then `Infinity`. */
  readonly #ends = new Map<string | undefined, number>()

  readonly changes: ChangeReader
  #unfinished = new Set<string | undefined>()

  constructor(queue: string) {
    this.changes = new ChangeReader(queue)
  }

  /** Returns the jobs that the commit has added. */
  #noteJobs({ batch, changes }: Commit): { id: string | undefined; value: string }[] {
    const rows = batch?.jobs.unfinished
    if (rows === undefined) return []
    const before = this.#unfinished
    this.#unfinished = new Set(rows.map(({ id }) => id))
    for (const id of before) this.#ends.set(id, this.#readings.length)
    for (const id of this.#unfinished) this.#ends.set(id, Infinity)
    return changes.flatMap((change) =>
      change.kind === 'put' && change.result !== 0 ? { id: change.id, value: change.data } : [],
    )
  }

  /** Call it before a session starts a second worker. */
  forgetStarts(): void {
    this.#starts.clear()
  }

  /** Returns a violation in words. */
  read(zxid: number, txn: Txn): string | undefined {
    const { body, time, origin } = txn
    let record: Buffer | undefined
    for (const write of operationsOf(body)) {
      if (write.kind === 'check' || !write.path.includes('/schedules/')) continue
      const name = nameOf(write.path)
      if (write.kind === 'delete') this.#schedules.delete(name)
      else if (name === '%now') this.#readings.push({ session: origin?.session, now: time })
      else record = Buffer.from(write.data!)
    }
    const commit = this.changes.read(zxid, txn)
    const jobs = commit ? this.#noteJobs(commit) : []
    if (record === undefined) return jobs[0] && `${jobs[0].id} was put in a txn of its own`
    const { definition, data, nextAt, lastAt, skipped = 0, ...stored } = parseSchedule(record)!
    const { id, when, missed, overlap = true } = definition
    const wanted = { when, missed, overlap, value: String(data) }
    const [old, next] = [this.#schedules.get(id), { ...wanted, nextAt, lastAt, skipped }]
    const isCall = !this.#revisions.has(stored.revision)
    this.#revisions.add(stored.revision)
    const settled = old ? this.#settled.get(id)! : []
    this.#settled.set(id, stored.settled!)
    if (old === undefined) this.#times.set(id, new Set())
    this.#schedules.set(id, next)
    const starts =
      this.#starts.get(origin?.session) ??
      this.#readings.flatMap(({ session, now }) => (session === origin?.session ? now : []))
    if (!isCall) this.#starts.set(origin?.session, starts)
    const end = this.#ends.get(jobId(id, old?.lastAt ?? 0)) ?? 0
    const own = this.#readings.flatMap(({ session, now }, at) =>
      session === origin?.session ? { now, at } : [],
    )
    // A worker whose reading is before its start counts as started then.
    const sinces = [...starts]
    let latest = -Infinity
    for (const { now } of own) {
      if (now < latest) sinces.push(now)
      latest = Math.max(latest, now)
    }
    const isRewound =
      isCall && old && own.some(({ now }) => isDeepStrictEqual(next, rewind(old, settled, now)))
    // A job that ends between the worker's reading and its txn may count as finished or not.
    const fits = isCall
      ? isRewound ||
        this.#readings.some(({ now }) => isDeepStrictEqual(next, define(old, settled, wanted, now)))
      : old &&
        own.findLast(({ now, at }) =>
          sinces.some((since) =>
            [at < end, end === Infinity].some((isUnfinished) =>
              isDeepStrictEqual(next, advance(old, settled, now, since, isUnfinished)),
            ),
          ),
        )
    const change = `${id} from ${JSON.stringify(old)} to ${JSON.stringify(next)} at ${time}`
    if (!fits || isDeepStrictEqual(old, next))
      return `a ${isCall ? 'call' : 'worker'} has changed ${change}`
    const expected = lastAt === old?.lastAt ? [] : [{ id: jobId(id, lastAt!), value: next.value }]
    // A removed schedule of the same id may have left the job of this time in the queue.
    const isThere = jobs.length === 0 && this.#ends.get(expected[0]?.id) === Infinity
    if (!isThere && !isDeepStrictEqual(jobs, expected))
      return `${JSON.stringify(jobs)} came with ${change}`
    const times = this.#times.get(id)!
    if (expected.length > 0 && times.has(lastAt)) return `a time has two jobs after ${change}`
    times.add(lastAt)
    for (const job of expected) this.jobs.add(job.id)
    if (isRewound) this.counts['rewound schedules'] += 1
    else if (!isCall && lastAt === old?.nextAt) this.counts['scheduled jobs'] += 1
    else if (!isCall && skipped !== old?.skipped) this.counts['prevented overlaps'] += 1
    else if (!isCall) this.counts[jobs.length > 0 ? 'missed times' : 'skipped times'] += 1
    return undefined
  }
}

function jobId(schedule: string, time: number): string {
  return `${schedule}@${new Date(time).toISOString()}`
}
