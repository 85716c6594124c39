/**
 * A stored schedule runs only if it has a timer, which is replaced at each of its times. So an
 * export from a running server can miss the timer, and the import derives it from the schedule.
 */
import { queueOfSchedule } from '../../admin/queue-paths.js'
import { parentOf } from '../../core/protocol/path.js'
import { parseSchedule, timerPath } from '../../recipes/queue/schedules/schedule-format.js'
import type { WantedZnode } from './export-format.js'

export function withMissingTimers(lines: readonly WantedZnode[]): readonly WantedZnode[] {
  const timers = lines.flatMap(({ location, path, data, acl, retention }) => {
    const queue = queueOfSchedule(path, data)
    if (queue === undefined) return []
    const timer = timerPath(queue, parseSchedule(Buffer.from(data!))!)
    return { location, path: timer, data: Buffer.of(), acl, retention }
  })
  if (timers.length === 0) return lines
  const paths = new Set(lines.map(({ path }) => path))
  return [...lines, ...timers.filter(({ path }) => !paths.has(path) && paths.has(parentOf(path)))]
}
