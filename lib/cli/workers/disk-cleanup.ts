/**
 * Deletes the databases that a failed reload or scaling has left. A child process does that,
 * because a deployment that overwrites SQLite's addon crashes each process that has loaded it.
 */
import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { installedFileOf } from '../../cluster/release-links.js'
import { ownFileFlags } from '../../shell/thread/own-file.js'

const PROGRAM = 'disk-cleanup-process.bundle.cjs'
const TIMEOUT_MS = 15_000

/** @param since When the reload or scaling began, in ms since 1970. */
export async function cleanUpDisk(dir: string, since: number, exec: string): Promise<void> {
  const own = fileURLToPath(new URL(PROGRAM, import.meta.url))
  // The release of this process may have been deleted.
  const program = existsSync(own) ? own : (installedFileOf(exec, `cli/workers/${PROGRAM}`) ?? own)
  await promisify(execFile)(process.execPath, [...ownFileFlags(), program, dir, String(since)], {
    cwd: dir,
    env: { ...process.env, NODE_OPTIONS: undefined },
    timeout: TIMEOUT_MS,
  })
}
