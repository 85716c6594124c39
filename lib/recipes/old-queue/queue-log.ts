/**
 * The lines of `vivarium:queue`. Each begins with the queue's path, and names a job in the same
 * way.
 */
import { Log } from '../../app/api/log.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { idAndKeyOf } from './znodes/queue-format.js'
import type { ItemName } from './znodes/queue-format.js'

type Line = Parameters<Log['debug']>

interface JobInQueue {
  readonly session: Coordinator
  readonly queue: string
  readonly item: ItemName
}

export const log: Log = new Log('queue')

export function logQueue(session: Coordinator, queue: string, ...[format, ...args]: Line): void {
  if (log.isEnabled) log.debug(`%s: ${format}`, session.scope.toTreePath(queue), ...args)
}

/** @param format Continues a sentence whose subject is the job. */
export function logJob({ session, queue, item }: JobInQueue, ...[format, ...args]: Line): void {
  if (log.isEnabled) logQueue(session, queue, `%s ${format}`, jobLabel(item), ...args)
}

/** Prefers the id, because an item gets another name when its delay ends. */
export function jobLabel(item: ItemName): string {
  const { id } = idAndKeyOf(item)
  return id === undefined ? `job ${item.name}` : `job '${id}'`
}
