/**
 * Writes the backup for the last save from the files of stopped voters. A running replica, which
 * serves the other backups, gives only the txns that it knows to be committed, not its whole log.
 */
import { codeOf, reasonOf } from '../../core/base/kind.js'
import { claimDirectory } from '../../shell/directory/claim.js'
import type { BackupOrigin } from '../../shell/storage/backup-format.js'
import { ownFile } from '../../shell/thread/own-file.js'
import { startWorker } from '../../shell/thread/thread.js'
import { warn } from '../api/warning.js'
import { realDirectory } from '../tools/inspect.js'
import { backupFiles, originOf } from '../tools/write-backup.js'
import type { Backup } from '../tools/write-backup.js'
import { LiveDirectory } from '../tools/query-client.js'
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'

/** How long the exit of a process waits for the thread to close its database. */
const EXIT_MS_MAX = 10_000

/**
 * The thread's input. After an upgrade in place, the thread runs a later release than its process,
 * so this type and the answer must stay compatible.
 */
export interface LastBackupTask {
  readonly dir: string
  readonly file: string
  readonly id: number | undefined
  /** Shared memory. The thread sets the only element to 1 when it has closed all databases. */
  readonly done: Int32Array
}

type LastBackup = Backup & BackupOrigin
export type LastBackupAnswer =
  | LastBackup
  | { readonly code: string | undefined; readonly reason: string }

/**
 * Writes a backup with the whole log of replica `id` or, without an `id`, with the newest log. A
 * thread makes it from a copy of the database beside `file`.
 *
 * @throws An error with the code SLOT_TAKEN if the replica `id` runs or, without an `id`, any.
 */
export async function writeLastBackup(
  path: string,
  file: string,
  id: number | undefined,
): Promise<LastBackup> {
  const dir = realDirectory(path)
  await checkStopped(dir, id)
  try {
    return await writeInThread({ dir, file, id, done: new Int32Array(new SharedArrayBuffer(4)) })
  } catch (error) {
    if (codeOf(error) === 'SLOT_TAKEN') throw error
    // The disk may lack space for the copy, or a deployment may have deleted the thread's file.
    // A blocked event loop is better than lost writes.
    const reason = reasonOf(error)
    const backup = await backupFiles(dir, file, id).catch((cause: unknown) => {
      if (codeOf(cause) === 'SLOT_TAKEN' || reasonOf(cause) === reason) throw cause
      throw new Error(`${reason}. A second attempt has failed too: ${reasonOf(cause)}`, { cause })
    })
    warn(`the last backup has blocked the event loop, because its thread has failed: ${reason}`)
    return { ...backup, ...originOf(file) }
  }
}

async function checkStopped(dir: string, id: number | undefined): Promise<void> {
  const live = await LiveDirectory.open(dir, {})
  const running = live.replicas.find((client) => id === undefined || client.id === id)
  live.close()
  if (running !== undefined)
    throw new ZooKeeperError('SLOT_TAKEN', `replica ${running.id} runs in ${dir}`)
  // The claim fails if this process is joining again. Keeping it would make a later `join` fail.
  const release = claimDirectory(dir)
  release()
}

/** Settles when the thread has exited. */
function writeInThread(task: LastBackupTask): Promise<LastBackup> {
  const program = ownFile('./last-backup-thread.bundle.cjs', import.meta.url)
  const worker = startWorker(program, 'vivarium last backup', task)
  // An exit terminates the thread, which can crash the process while a database is open.
  const onExit = (): void => void Atomics.wait(task.done, 0, 0, EXIT_MS_MAX)
  process.on('exit', onExit)
  return new Promise((resolve, reject) => {
    let answer: LastBackupAnswer = { code: undefined, reason: 'the thread gave no answer' }
    worker.on('message', (message: LastBackupAnswer) => {
      // Node and its tools may post messages of their own.
      if ('zxid' in message || 'reason' in message) answer = message
    })
    worker.on('error', (error) => (answer = { code: codeOf(error), reason: reasonOf(error) }))
    worker.once('exit', () => {
      process.off('exit', onExit)
      if ('zxid' in answer) resolve(answer)
      else reject(Object.assign(new Error(answer.reason), { code: answer.code }))
    })
  })
}
