/**
 * Recovers the state of Apache ZooKeeper from its `version-2` folders: the newest intact snapshot,
 * and the logs after it.
 */
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import type { Long } from '../../shell/jute/long.js'
import { counterOf, follows } from '../../core/protocol/zxid.js'
import type { Zxid } from '../../core/protocol/zxid.js'
import { StorageError } from '../../shell/storage/storage-error.js'
import { errorOfFile, hexText } from './damage.js'
import { readLog } from './log-file.js'
import { readSnapshot } from './snapshot-file.js'
import type { Snapshot } from './snapshot-file.js'
import type { ZooKeeperTree } from './zookeeper-tree.js'
import { exists } from '../../shell/platform/presence.js'

export interface Source {
  /** ZooKeeper's `dataDir`, or the folder `version-2` in it. */
  readonly dir: string
  /** ZooKeeper's `dataLogDir`, or the folder `version-2` in it. Default: `dir`. */
  readonly logDir?: string | undefined
  /** Accept a snapshot although there is no log. */
  readonly withoutLogs?: boolean | undefined
}

export interface RecoveredTree {
  readonly tree: ZooKeeperTree
  readonly zxid: Zxid
  /** The path of the snapshot that was used. */
  readonly snapshot: string
  /** The number of txns that were replayed. */
  readonly txns: number
  /** The digest that ZooKeeper has stored for `zxid`. */
  readonly digest: Long | undefined
}

/** A snapshot with the zxid at which it was begun, or a log with the zxid of its first txn. */
interface NamedFile {
  readonly path: string
  readonly zxid: Zxid
}

const SNAPSHOT_NAME = /^snapshot\.([\da-f]{1,16})(?:\.gz|\.snappy)?$/
const LOG_NAME = /^log\.([\da-f]{1,16})$/
const OTHER_FILES = 'check that all logs are there, or use the files of another server'

/**
 * @param addWarning Called with each warning for the user.
 * @throws StorageError DAMAGED if a needed file is damaged or missing, STORAGE if it cannot be
 *   read.
 */
export function recoverTree(source: Source, addWarning: (text: string) => void): RecoveredTree {
  const [folder, logFolder] = [folderIn(source.dir), folderIn(source.logDir ?? source.dir)]
  const snapshots = filesIn(folder, SNAPSHOT_NAME)
  const newest = snapshots.at(-1)
  if (newest === undefined) {
    const message = `${folder} has no snapshot of ZooKeeper: expected the dataDir of its zoo.cfg, with files such as version-2/snapshot.0`
    throw new StorageError('STORAGE', message)
  }
  const logs = filesIn(logFolder, LOG_NAME)
  if (logs.length === 0 && source.withoutLogs !== true) {
    const message = `${logFolder} has no log of ZooKeeper, so the writes after the snapshot would be lost: give the dataLogDir of its zoo.cfg with --log-dir, or add --without-logs if there are none`
    throw new StorageError('STORAGE', message)
  }
  const { file, snapshot } = newestIntact(snapshots, addWarning)
  const recovered = replay(file, snapshot, logs, addWarning)
  // A snapshot from the start of an epoch is named after a zxid that no txn has.
  const needed = Math.max(snapshot.end, counterOf(newest.zxid) === 0 ? 0 : newest.zxid)
  if (recovered.zxid >= needed) return recovered
  const message = `the logs in ${logFolder} end at ${hexText(recovered.zxid)}, but a snapshot shows txns up to ${hexText(needed)}: ${OTHER_FILES}`
  throw new StorageError('DAMAGED', message)
}

function folderIn(dir: string): string {
  const inner = join(dir, 'version-2')
  return exists(inner) ? inner : dir
}

/** Lists the files whose names match `pattern`, oldest first. */
function filesIn(folder: string, pattern: RegExp): readonly NamedFile[] {
  try {
    const files = readdirSync(folder).flatMap((name) => {
      const digits = pattern.exec(name)?.[1]
      return digits === undefined ? [] : { path: join(folder, name), zxid: parseInt(digits, 16) }
    })
    return files.sort((a, b) => a.zxid - b.zxid)
  } catch (error) {
    throw errorOfFile(folder, error)
  }
}

/**
 * Reads the newest intact snapshot. A crash can leave an incomplete one, and an older snapshot with
 * its logs then gives the same state.
 */
function newestIntact(
  files: readonly NamedFile[],
  addWarning: (text: string) => void,
): { readonly file: NamedFile; readonly snapshot: Snapshot } {
  let failure: unknown
  for (const file of files.toReversed()) {
    try {
      return { file, snapshot: readSnapshot(file.path) }
    } catch (error) {
      if (!(error instanceof StorageError) || error.code !== 'DAMAGED') throw error
      if (file !== files[0]) addWarning(`${error.message}; an older snapshot is tried`)
      failure = error
    }
  }
  throw failure
}

function replay(
  file: NamedFile,
  { tree, end, digest: digestAtEnd }: Snapshot,
  logs: readonly NamedFile[],
  addWarning: (text: string) => void,
): RecoveredTree {
  let [zxid, txns] = [file.zxid, 0]
  let digest = end === zxid || counterOf(zxid) === 0 ? digestAtEnd : undefined
  const first = logs.findLastIndex((log) => log.zxid <= file.zxid + 1)
  for (const { path } of logs.slice(Math.max(0, first))) {
    const onTorn = (): void => addWarning(`${path} ends with an incomplete txn, which is left out`)
    for (const txn of readLog(path, onTorn)) {
      if (txn.zxid <= file.zxid) continue
      // On a standalone server, the zxid's counter overflows into the next epoch.
      if (!follows(zxid, txn.zxid) && txn.zxid !== zxid + 1) {
        const message = `${path} has the txn ${hexText(txn.zxid)}, but the one before it is ${hexText(zxid)}: ${OTHER_FILES}`
        throw new StorageError('DAMAGED', message)
      }
      tree.replay(txn)
      ;({ zxid, digest } = txn)
      txns += 1
    }
  }
  return { tree, zxid, snapshot: file.path, txns, digest }
}
