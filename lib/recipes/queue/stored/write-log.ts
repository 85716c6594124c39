/** Logs what the commands of this session have done. It is called only while the log is on. */
import { errorName } from '../../../app/api/log.js'
import type { Command, Result, Target } from '../table/commands.js'
import type { JobTable } from '../table/job-table.js'
import { jobLabel, logQueue } from './debug-log.js'
import type { LoggedQueue } from './debug-log.js'

interface Write {
  readonly command: Command | (() => Command | undefined)
  readonly result: Promise<Result>
}

/** Returns the line for a command's result, if there is one. */
type Describe = (result: Result) => string | false

/** Call this when the write is submitted, because its job may be gone afterwards. */
export function logWrite({ session, path }: LoggedQueue, table: JobTable, write: Write): void {
  const { command } = write
  const describe = typeof command === 'function' ? undefined : describerOf(table, command)
  const kind = typeof command === 'function' ? 'take' : command[0]
  write.result.then(
    (result) => {
      const line = describe?.(result)
      if (line) logQueue(session, path, '%s', line)
    },
    (error: unknown) =>
      logQueue(session, path, "the write '%s' has failed: %s", kind, errorName(error)),
  )
}

function describerOf(table: JobTable, command: Command): Describe | undefined {
  const labelOf = (target: Target | number): string => {
    if (typeof target === 'string') return jobLabel({ id: target, number: 0 })
    const number = typeof target === 'number' ? target : target[0]
    return jobLabel({ id: table.jobs.get(number)?.id, number })
  }
  const ifDone =
    (line: string): Describe =>
    (result) =>
      result === true && line
  const about = (target: Target | number, text: string): Describe =>
    ifDone(`${labelOf(target)} ${text}`)
  const ending = (number: number, text: string): Describe => {
    const label = labelOf(number)
    return (result) =>
      `${label} ${result === true ? text : 'was replaced, cancelled or lost while it ran'}`
  }
  switch (command[0]) {
    case 'put':
    case 'replace': {
      const [, , id, , , delayMs] = command
      return (result) => {
        const label = jobLabel({ id: id ?? undefined, number: Number(result) })
        if (result === 0 || result === 'conflict')
          return `a put has found ${label} in the queue already`
        const verb = command[0] === 'replace' && table.find(id!)?.changedAt ? 'replaced' : 'put'
        return `${label} was ${verb}${delayMs ? ` with a delay of ${delayMs} ms` : ''}`
      }
    }
    case 'putAll':
      return (count) => count !== 'full' && `${String(count)} jobs were put at once`
    case 'update':
      return about(command[2], 'has stored a new value')
    case 'purge':
      return about(command[1], 'was removed')
    case 'complete':
      return ending(command[2], 'is completed')
    case 'bury': {
      const attempt = (table.jobs.get(command[2])?.failures ?? 0) + 1
      return ending(command[2], `becomes a dead letter in attempt ${attempt}`)
    }
    case 'release':
      return command[3] === null
        ? about(command[1], 'is released without a result')
        : about(command[1], `goes to the end of the queue, with a delay of ${command[3]} ms`)
    case 'expire':
      return about(command[1], 'has crashed: the session that ran it has ended')
    case 'cancel':
      return about(command[1], 'was cancelled')
    case 'runNow':
      return about(command[1], 'was made due by runNow()')
    case 'remove':
      return about(command[1], `was removed from the ${command[3]} jobs`)
    case 'retry':
      return about(command[1], 'is back from the dead letters')
    case 'pause':
      if (command[1] === 0) return undefined
      return ifDone(`is paused ${command[1] ? `for ${command[1]} ms` : 'until resume() is called'}`)
    case 'resume':
      return ifDone('is no longer paused')
    case 'trim':
      return (count) => count !== 0 && `removed the oldest ${String(count)} ${command[1]} jobs`
    default:
      return undefined
  }
}
