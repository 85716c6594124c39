/** Writes the database of a replica that does not run. */
import { join } from 'node:path'
import { SqliteStorage } from '../../../lib/shell/storage/sqlite-storage.js'
import { append, metaOf } from '../storage/support.js'

/** It belongs to an observer of the cluster `c`, and has `last` txns of the first epoch. */
export function writeDatabase(dir: string, id: number, currentEpoch = 1, last = 1): void {
  const [path, lockPath] = [join(dir, `${id}.db`), join(dir, `${id}.lock`)]
  const storage = new SqliteStorage({ path, lockPath, identity: { replicaId: id, voterIds: [9] } })
  const meta = { clusterId: 'c', acceptedEpoch: currentEpoch, currentEpoch }
  storage.write([metaOf(storage.open(), meta), append(1, 1, last)])
  storage.close()
}
