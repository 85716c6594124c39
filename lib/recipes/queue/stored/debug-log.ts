/** The lines of `vivarium:queue`. Each begins with the queue's path, and names a job in one way. */
import { Log } from '../../../app/api/log.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import type { Job } from '../table/job.js'

type Line = Parameters<Log['debug']>

export interface LoggedQueue {
  readonly session: Coordinator
  readonly path: string
}

export const log: Log = new Log('queue')

export function logQueue(session: Coordinator, queue: string, ...[format, ...args]: Line): void {
  if (log.isEnabled) log.debug(`%s: ${format}`, session.scope.toTreePath(queue), ...args)
}

/** @param format Continues a sentence whose subject is the job. */
export function logJob(queue: LoggedQueue, job: Named, ...[format, ...args]: Line): void {
  if (log.isEnabled) logQueue(queue.session, queue.path, `%s ${format}`, jobLabel(job), ...args)
}

export type Named = Pick<Job, 'id' | 'number'>

export function jobLabel({ id, number }: Named): string {
  return id === undefined ? `job #${number}` : `job '${id}'`
}
