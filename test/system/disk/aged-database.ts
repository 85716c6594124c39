/** Ages the database of a replica that does not run. */
import { join } from 'node:path'
import { recoverState } from '../../../lib/app/tools/inspect.js'
import { openDatabase } from '../../../lib/shell/storage/database-file.js'
import { readMeta, writeMeta } from '../../../lib/shell/storage/meta-row.js'
import { SqliteStorage } from '../../../lib/shell/storage/sqlite-storage.js'

/** Pretends that the replica has reached that epoch, or has been started that often. */
export function ageDatabase(
  dir: string,
  id: number,
  age: { epoch?: number; starts?: number },
): void {
  const database = openDatabase(join(dir, `${id}.db`))
  const row = readMeta(database)!
  const { epoch = row.meta.currentEpoch, starts = row.incarnation } = age
  const meta = { ...row.meta, acceptedEpoch: epoch, currentEpoch: epoch }
  writeMeta(database, { ...row, meta, incarnation: starts })
  database.close()
}

/**
 * Replaces the log of the only voter by a snapshot at that zxid, which must be in its current
 * epoch.
 */
export async function skipToZxid(dir: string, zxid: number): Promise<void> {
  const { tree } = await recoverState(dir, 1)
  const txn = {
    time: Date.now(),
    origin: undefined,
    digest: tree.digest,
    body: { kind: 'sync' },
  } as const
  tree.apply({ zxid, txn }, 'strict')
  const identity = { replicaId: 1, voterIds: [1] }
  const storage = new SqliteStorage({
    path: join(dir, '1.db'),
    lockPath: join(dir, '1.lock'),
    identity,
  })
  const snapshot = storage.open().nextSnapshot
  storage.write([
    { kind: 'resetLog', base: zxid },
    { kind: 'snapshotNodes', snapshot, nodes: tree.walk(zxid).next(Infinity) },
    { kind: 'snapshotComplete', snapshot, tail: tree.tail(zxid) },
  ])
  storage.close()
}
