/** The entry point of the thread that writes the last backup (last-backup.ts). */
import { dirname } from 'node:path'
import { parentPort, workerData } from 'node:worker_threads'
import { codeOf, reasonOf } from '../../core/base/kind.js'
import { backupFiles, originOf } from '../tools/write-backup.js'
import type { LastBackupAnswer, LastBackupTask } from './last-backup.js'

async function run({ dir, file, id, done }: LastBackupTask): Promise<LastBackupAnswer> {
  try {
    return { ...(await backupFiles(dir, file, id, dirname(file))), ...originOf(file) }
  } catch (error) {
    return { code: codeOf(error), reason: reasonOf(error) }
  } finally {
    Atomics.store(done, 0, 1)
    Atomics.notify(done, 0)
  }
}

void run(workerData).then((answer) => parentPort?.postMessage(answer))
