/** Keeps a new process of a running service from starting on empty data. */
import { existsSync } from 'node:fs'
import { ZooKeeperError } from '../core/protocol/zookeeper-error.js'
import { hasDatabase } from '../shell/directory/directory-link.js'
import { setTimeout } from '../shell/time/real-time.js'
import type { DataGuard } from './messages.js'
import { realPathOf } from './release-links.js'
import type { WorkerReporter } from './worker-reporter.js'

/** The program may be opening its former data at the same time. */
const WAIT_MS = 3000
const CHECK_MS = 20

/**
 * A process may add a new ensemble once it has opened as much data as the former one.
 *
 * @throws ZooKeeperError `FOREIGN_CLUSTER`. The primary also kills the process, because its program
 *   may catch the error.
 */
export async function checkFounding(
  dir: string,
  guard: DataGuard,
  reporter: WorkerReporter,
): Promise<void> {
  const path = realPathOf(dir)
  if (guard.unused.includes(path) || (existsSync(path) && hasDatabase(path))) return
  for (let waitedMs = 0; waitedMs < WAIT_MS; waitedMs += CHECK_MS) {
    if (reporter.data.length >= guard.places.length) return
    await new Promise((resolve) => setTimeout(resolve, CHECK_MS))
  }
  const objection = `it would start with empty data in ${path}, whereas the former process had ${guard.places.join(' and ')}. Check the directory and the variables that the program gives to open. To add a directory, open the former data first`
  reporter.objects(objection)
  throw new ZooKeeperError('FOREIGN_CLUSTER', `this worker is stopped, because ${objection}`)
}
