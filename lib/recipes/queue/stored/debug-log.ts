/** The lines of `vivarium:queue`. Each begins with the queue's path. */
import { Log } from '../../../app/api/log.js'
import type { Coordinator } from '../../../app/session/coordinator.js'

type Line = Parameters<Log['debug']>

export const log: Log = new Log('queue')

export function logQueue(session: Coordinator, queue: string, ...[format, ...args]: Line): void {
  if (log.isEnabled) log.debug(`%s: ${format}`, session.scope.toTreePath(queue), ...args)
}
