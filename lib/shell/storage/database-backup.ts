/**
 * Turns the contents of a database into a backup. This is not in backup-format.ts, because the
 * public declarations import that file and must not refer to SQLite's types.
 */
import type { BackupPart } from './backup-format.js'
import { votersIn } from './recovery.js'
import type { Contents } from './recovery.js'

/** Returns the parts of a backup of a database. `time` is the current time, in ms since 1970. */
export function* backupPartsOf(contents: Contents, time: number): Generator<BackupPart> {
  const { meta, snapshot, entries, position } = contents
  const { clusterId } = meta.meta
  yield { kind: 'about', origin: { clusterId, voterIds: votersIn(contents), time } }
  for (const nodes of snapshot?.nodes ?? []) yield { kind: 'znodes', nodes }
  if (snapshot !== undefined) yield { kind: 'tail', tail: snapshot.tail }
  const start = snapshot?.tail.start ?? 0
  for (const entry of entries) if (entry.zxid > start) yield { kind: 'log', entries: [entry] }
  const digest = entries.at(-1)?.txn.digest ?? snapshot?.tail.digest ?? 0
  yield { kind: 'end', end: { zxid: position.last, digest } }
}
