/** Compares what customers were told, and what workers have started, with the queue's records. */
import type { SharedQueue } from '../../../lib/index.js'
import type { Customers } from './customers.js'
import type { Start } from './journal.js'

/** A worker that has taken a job just before its cancellation may start it just afterwards. */
const START_LAG_MS = 1000

export interface Verdict {
  readonly counts: Record<string, number>
  /** The ids of the jobs that have broken each guarantee. */
  readonly faults: Record<string, readonly string[]>
}

export async function judge(
  queue: SharedQueue,
  { expected, downloads, cancelledAt, repeatedRequests }: Customers,
  starts: readonly Start[],
): Promise<Verdict> {
  const stuck: string[] = []
  for (const state of ['waiting', 'delayed', 'running'] as const)
    for await (const { id } of queue.list(state)) stuck.push(id!)

  const dead = await queue.deadLetters()
  const ended = dead.map(({ id, time }) => ({ id: id!, download: '500', at: Number(time) }))
  for await (const { id, result, completedAt } of queue.withResults<string>().list('completed'))
    ended.push({ id: id!, download: result!, at: Number(completedAt) })
  const outcomes = new Map(ended.map((outcome) => [outcome.id, outcome]))
  const idsOf = (jobs: readonly { id?: string | undefined }[]): string[] =>
    jobs.map(({ id }) => id!)

  return {
    counts: {
      completed: ended.length - dead.length,
      'dead letters': dead.length,
      'scheduled times': [...expected].filter((id) => id.endsWith('Z')).length,
      downloads: downloads.size,
      cancelled: cancelledAt.size,
      'repeated attempts': starts.length - new Set(idsOf(starts)).size,
      'repeated requests': repeatedRequests,
    },
    faults: {
      stuck,
      lost: [...expected].filter((id) => !outcomes.has(id)),
      doubled: idsOf(ended.filter((outcome) => outcomes.get(outcome.id) !== outcome)),
      // Five kills make a dead letter, but no job of this service throws.
      failed: idsOf(dead.filter(({ error }) => !error.includes('have died'))),
      'changed results': [...downloads.keys()].filter(
        (id) => downloads.get(id) !== outcomes.get(id)?.download,
      ),
      'run after their end': idsOf(
        starts.filter(({ id, at }) => at > (outcomes.get(id)?.at ?? at)),
      ),
      'cancelled, but run again': idsOf(
        starts.filter(({ id, at }) => at > (cancelledAt.get(id) ?? at) + START_LAG_MS),
      ),
      'cancelled, but with an outcome': idsOf(ended.filter(({ id }) => cancelledAt.has(id))),
    },
  }
}
