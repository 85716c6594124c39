/** Makes a backup from the files of Apache ZooKeeper. The files are only read. */
import { InvariantError } from '../../core/base/assert.js'
import { SNAPSHOT_SLICE_BYTES } from '../../core/base/limits.js'
import { CONFIG_PATH } from '../../core/protocol/voter-list.js'
import { EPOCH_MAX, epochOf } from '../../core/protocol/zxid.js'
import type { Zxid } from '../../core/protocol/zxid.js'
import { writeBackupSync } from '../../shell/storage/backup-file.js'
import type { BackupPart } from '../../shell/storage/backup-format.js'
import { StorageError } from '../../shell/storage/storage-error.js'
import type { ZnodeRecord } from '../../core/tree/record.js'
import { Tree } from '../../core/tree/tree.js'
import { hexText } from './damage.js'
import { recordsOf } from './records.js'
import { recoverTree } from './zookeeper-directory.js'
import type { Source } from './zookeeper-directory.js'

/** Stored as the backup's cluster id. */
const ORIGIN = 'Apache ZooKeeper'
/**
 * ZooKeeper's epoch must be below this limit, so that half of all epochs remain for later restores
 * and elections.
 */
const CONVERTED_EPOCH_MAX: number = EPOCH_MAX / 2
const VOTER_ID_MAX = 0xffff

export interface Converted {
  readonly path: string
  readonly bytes: number
  /** The path of the snapshot that was used. */
  readonly snapshot: string
  /** The number of txns from the logs. */
  readonly txns: number
  readonly zxid: Zxid
  readonly znodes: number
  /** The number of ephemerals that were left out. */
  readonly ephemerals: number
  readonly voterIds: readonly number[]
  /**
   * The result of comparing the tree with the digest in ZooKeeper's files. They have none before
   * 3.6.
   */
  readonly zooKeeperDigest: 'equal' | 'different' | 'absent'
}

/**
 * Converts ZooKeeper's snapshot and logs into the backup `file`.
 *
 * @param addWarning Called with each warning for the user, before the backup is written.
 * @throws StorageError DAMAGED if the files do not give a complete state.
 * @throws StorageError STORAGE if a file cannot be read or written, or the state exceeds a limit.
 */
export function convert(
  source: Source,
  file: string,
  addWarning: (text: string) => void,
): Converted {
  const { tree: found, zxid, snapshot, txns, digest } = recoverTree(source, addWarning)
  if (epochOf(zxid) >= CONVERTED_EPOCH_MAX) {
    const message = `the zxid ${hexText(zxid)} is too great: its epoch must be below ${CONVERTED_EPOCH_MAX}. Move the znodes with export and import`
    throw new StorageError('STORAGE', message)
  }
  const tree = treeOf(recordsOf(found, zxid, addWarning), zxid, snapshot)
  const zooKeeperDigest =
    digest === undefined ? 'absent' : digest === found.digest() ? 'equal' : 'different'
  if (zooKeeperDigest === 'different') {
    addWarning(
      `the znodes do not match ZooKeeper’s digest at ${hexText(zxid)}: a log may be missing, or this server may differ from the others. Convert the files of another server too, and compare the digests that vivarium restore --check prints`,
    )
  }
  let ephemerals = 0
  for (const znode of found.znodes.values())
    if (found.retentionOf(znode) === undefined) ephemerals += 1
  const voterIds = votersOf(found.znodes.get(CONFIG_PATH)?.data)
  const { path, bytes } = writeBackupSync(file, partsOf(tree, voterIds))
  const znodes = tree.size
  return { path, bytes, snapshot, txns, zxid, znodes, ephemerals, voterIds, zooKeeperDigest }
}

/**
 * Loads the znodes as a replica would, so that no backup is written that a replica would refuse.
 */
function treeOf(records: readonly ZnodeRecord[], zxid: Zxid, snapshot: string): Tree {
  const tree = new Tree()
  try {
    tree.load(records)
    tree.loadTail({ start: zxid, end: zxid, digest: tree.digest, sessions: [], members: [] })
    tree.check()
    return tree
  } catch (error) {
    if (!(error instanceof InvariantError)) throw error
    const message = `${snapshot} and its logs give an impossible tree: ${error.message}. Use the files of another server`
    throw new StorageError('DAMAGED', message)
  }
}

/**
 * Returns the ids of the voters in `/zookeeper/config`. A standalone server lists none, and becomes
 * voter 1.
 */
function votersOf(config: Uint8Array | undefined): readonly number[] {
  const lines = new TextDecoder().decode(config).split('\n')
  const listed = lines.flatMap((line) => {
    const id = /^server\.(\d+)=/.exec(line)?.[1]
    return id === undefined || /:observer(?:;|$)/.test(line) ? [] : Number(id)
  })
  const ids = [...new Set(listed)].sort((a, b) => a - b)
  if (ids.length > 0 && ids.every((id) => id >= 1 && id <= VOTER_ID_MAX)) return ids
  return Array.from({ length: Math.max(1, ids.length) }, (_, index) => index + 1)
}

function* partsOf(tree: Tree, voterIds: readonly number[]): Generator<BackupPart> {
  const { lastZxid: zxid, digest } = tree
  yield { kind: 'about', origin: { clusterId: ORIGIN, voterIds, time: Date.now() } }
  for (const walk = tree.walk(zxid); !walk.done;) {
    const nodes = walk.next(SNAPSHOT_SLICE_BYTES)
    if (nodes.length > 0) yield { kind: 'znodes', nodes }
  }
  yield { kind: 'tail', tail: tree.tail(zxid) }
  yield { kind: 'end', end: { zxid, digest } }
}
