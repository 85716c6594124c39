/** Keeps a new process of a running service from starting on empty data. */
import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import { ZooKeeperError } from '../core/protocol/zookeeper-error.js'
import { hasDatabase } from '../shell/directory/directory-link.js'
import { setTimeout } from '../shell/time/real-time.js'
import type { DataGuard } from './messages.js'
import { realPathOf } from './release-links.js'
import type { WorkerReporter } from './worker-reporter.js'

/** The program may be about to open its former data. */
const WAIT_MS = 3000
const CHECK_MS = 20

let joinsInProgress = 0

/** Counts a join that has passed its check, until the returned function is called. */
export function beginJoin(): () => void {
  joinsInProgress += 1
  return () => (joinsInProgress -= 1)
}

/**
 * A process may add a new ensemble once it has opened as much data as the former one.
 *
 * @throws ZooKeeperError `FOREIGN_CLUSTER`. The primary also kills the process, because its program
 *   may catch the error.
 */
export async function checkFounding(
  dir: string,
  guard: DataGuard,
  reporter: Pick<WorkerReporter, 'data' | 'set'>,
): Promise<void> {
  const path = realPathOf(dir)
  if (guard.unused.includes(path) || (existsSync(path) && hasDatabase(path))) return
  if (isClientsAddition(path, guard)) return
  for (let waitedMs = 0; waitedMs < WAIT_MS;) {
    if (reporter.data.length >= guard.places.length) return
    await new Promise((wake) => setTimeout(wake, CHECK_MS))
    // With a large state or on a busy machine, a join can take any time.
    if (joinsInProgress === 0) waitedMs += CHECK_MS
  }
  const objection = `it would start with empty data in ${path}, whereas the former process had ${guard.places.join(' and ')}. Check the directory and the variables that the program gives to open. To add a directory, open the former data first`
  reporter.set({ objection })
  throw new ZooKeeperError('FOREIGN_CLUSTER', `this worker is stopped, because ${objection}`)
}

/**
 * A client may add a directory before it connects. But a program also falls back to a directory if
 * it has lost the variable with its connect string, and `open` then takes its default one.
 */
function isClientsAddition(path: string, { clientVariables }: DataGuard): boolean {
  const { env } = process
  const isDefault = path === realPathOf(resolve(env['VIVARIUM_DIR'] || 'data'))
  return !isDefault && clientVariables?.every((name) => env[name]?.trim()) === true
}
