/** Keeps a new process of a running service from starting on empty data. */
import { existsSync } from 'node:fs'
import { ZooKeeperError } from '../core/protocol/zookeeper-error.js'
import { hasDatabase } from '../shell/directory/directory-link.js'
import type { DataGuard } from './messages.js'
import { realPathOf } from './release-links.js'
import type { WorkerReporter } from './worker-reporter.js'

/**
 * A process may add a new ensemble once it has opened as much data as the former one.
 *
 * @throws ZooKeeperError `FOREIGN_CLUSTER`. The primary also kills the process, because its program
 *   may catch the error.
 */
export function checkFounding(dir: string, guard: DataGuard, reporter: WorkerReporter): void {
  const path = realPathOf(dir)
  if (reporter.data.length >= guard.places.length || guard.unused.includes(path)) return
  if (existsSync(path) && hasDatabase(path)) return
  const objection = `it would start with empty data in ${path}, whereas the former process had ${guard.places.join(' and ')}. Check the directory and the variables that the program gives to open. To add a directory, open the former data first`
  reporter.objects(objection)
  throw new ZooKeeperError('FOREIGN_CLUSTER', `this worker is stopped, because ${objection}`)
}
