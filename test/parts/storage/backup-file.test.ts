// Failures while a backup file is written.
import { closeSync, mkdirSync, openSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { BackupWriter } from '../../../lib/shell/storage/backup-file.js'
import { BackupEncoder } from '../../../lib/shell/storage/backup-format.js'
import { temporaryDirectory } from './support.js'

const ABOUT = { kind: 'about', origin: { clusterId: 'c', voterIds: [1], time: 0 } } as const

test.serial(
  'a failure to give a backup its final name closes no unrelated file descriptor',
  async (t) => {
    const path = join(temporaryDirectory(t), 'backup')
    const writer = new BackupWriter(path)
    const encoder = new BackupEncoder()
    await writer.take(encoder.encode(ABOUT))
    await writer.take(encoder.encode({ kind: 'end', end: { zxid: 0, digest: 0 } }))
    mkdirSync(path)
    await t.throwsAsync(writer.finish(), { code: 'STORAGE' })
    // This file gets the descriptor that the backup had.
    const other = openSync(`${path}.other`, 'w')
    writer.discard()
    t.notThrows(() => closeSync(other))
  },
)

test.serial('a backup file that cannot be emptied is reported with the code STORAGE', async (t) => {
  const writer = new BackupWriter(join(temporaryDirectory(t), 'backup'))
  writer.discard()
  await t.throwsAsync(writer.take(new BackupEncoder().encode(ABOUT)), { code: 'STORAGE' })
})
