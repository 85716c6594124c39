/**
 * Log compaction for a store or rate limiter: replaces the batches of commands by a checkpoint,
 * which is a snapshot of all keys (key-znodes.ts). An ephemeral serves as a lock, so that one
 * session compacts at a time. Each write checks that lock, so a session that has lost it can write
 * no more. The znodes describe the same keys after each step, so a process may crash at any point.
 */
import type { Coordinator } from '../../app/session/coordinator.js'
import { assert } from '../../core/base/assert.js'
import { codeOf } from '../../core/base/kind.js'
import { joinPath } from '../../core/protocol/path.js'
import { checkSameZnode, op } from '../../app/api/op.js'
import type { Op } from '../../app/api/op.js'
import { deleteOwn } from '../common/contender-znodes.js'
import { notReady, isThere } from '../common/reads.js'
import { dropReplies } from './key-replies.js'
import type { KeyCopy } from './key-copy.js'
import { HOLD } from './key-mirror.js'
import type { Row } from './key-table.js'
import {
  checkpointPath,
  createBatch,
  createCheckpointPart,
  listKeysZnodes,
  lockPath,
  numberOf,
  positionAfter,
  syncAhead,
  useReserve,
} from './key-znodes.js'
import type { KeySet, RowFields } from './key-znodes.js'
import { multisOf, payloadBytesOf } from '../common/multis.js'
import { INTERRUPTED, ignore, ignoring } from '../../app/api/ignored-errors.js'
import { log } from './key-log.js'

/** A checkpoint's part has at most this many UTF-16 code units, unless it has a single item. */
const PART_UNITS_MAX = 256 * 1024
/**
 * A reading client may block an overdue compaction for this time, and until the batches take this
 * fraction of the state's limit.
 */
const HOLD_MS_MAX = 3000
const HOLD_SHARE = 1 / 10
const MOVED_BATCHES_MAX = 100

/**
 * Takes the lock, writes a checkpoint, and deletes the znodes that it replaces.
 *
 * @param acked The position of a batch whose results this process has received, and now
 *   acknowledges.
 * @throws ZooKeeperError `NODE_EXISTS` if another session is compacting, or the error of a write.
 */
export async function compact(
  original: KeySet,
  copy: KeyCopy,
  acked: number | undefined,
): Promise<void> {
  const keySet = { ...original, session: original.session.current.patient }
  const { session } = keySet
  const lock = lockPath(keySet)
  if (!keySet.source.isPrepared) await keySet.source.prepare()
  const sentAt = session.clock.wall()
  // The empty batch removes the expired keys, and gives the checkpoint a position that no other
  // has.
  const [made] = await send(keySet, [
    op.create(lock, '', { ephemeral: true }),
    createBatch(keySet, [], acked),
  ])
  assert(made?.kind === 'create', 'the first result must be that of the create')
  const { czxid, ctime } = made.stat
  copy.onOwnWrite(ctime, sentAt)
  try {
    await catchUp(keySet, copy)
    // The table and the list of znodes must be from the same point in time.
    if (!keySet.source.isExact) throw notReady(keySet.path)
    const table = copy.read()
    // Batches are still applied while the checkpoint is written, so their commands must not modify
    // the rows in place.
    table.keepsRows = true
    await replaceBatches(keySet, copy, czxid).finally(() => (table.keepsRows = false))
  } catch (error) {
    if (codeOf(error) === 'QUOTA_EXCEEDED')
      await deleteParts(keySet, czxid).catch(
        ignoring('delete an incomplete checkpoint', 'NO_NODE', INTERRUPTED),
      )
    if (isThere(session, lock, czxid)) await deleteOwn(session, lock, czxid)
    throw error
  }
}

/**
 * Deletes the parts of a checkpoint without a head. They would keep the state full until the next
 * compaction.
 */
async function deleteParts(keySet: KeySet, czxid: number): Promise<void> {
  if (!keySet.source.isExact) return
  const { others } = listKeysZnodes(keySet)
  const base = others.findLast(({ role }) => role === 'head')?.position ?? -1
  const parts = others.filter(({ role, position }) => role === 'part' && position > base)
  const ops = parts.map(({ name }) => op.delete(joinPath(keySet.path, name)))
  for (const multi of multisOf(keySet.session, [checkSameZnode(lockPath(keySet), czxid)], ops))
    await send(keySet, multi)
}

/**
 * Deletes the compaction lock if a reading client (key-mirror.ts) has held it for too long, or if
 * the batches take too much of the state. Never rejects.
 */
export async function breakHold(keySet: KeySet, { table, logBytes }: KeyCopy): Promise<void> {
  const { session } = keySet
  const lock = lockPath(keySet)
  try {
    const stat = session.local.existsSync(lock)
    if (stat?.dataLength !== HOLD.length) return
    const isOld = table.time - table.shiftMs - stat.ctime > HOLD_MS_MAX
    if (!isOld && logBytes <= HOLD_SHARE * session.origin.stateLimitBytes()) return
    log.debug(
      '%s: deletes the lock of a reading client, because a compaction is overdue',
      keySet.path,
    )
    await send(keySet, [checkSameZnode(lock, stat.czxid), op.delete(lock)])
  } catch (error) {
    ignore(error, 'delete the compaction lock of a reading client', 'NO_NODE', INTERRUPTED)
  }
}

/**
 * Deletes all keys if they do not fit into this process's heap. To other processes this looks like
 * a manual deletion of the znodes.
 *
 * @param begin Called right before the first write. If it returns false, the keys are not deleted.
 */
export async function deleteOverflow(
  original: KeySet,
  copy: KeyCopy,
  begin: () => boolean,
): Promise<void> {
  const keySet = { ...original, session: original.session.patient }
  const { session, path } = keySet
  await copy.catchUp()
  while (copy.isOverflowing) {
    // Another process may have replaced the keys by fewer ones.
    await syncAhead(keySet)
    await copy.catchUp()
    if (!copy.isOverflowing || !begin()) return
    log.debug('%s: deletes all keys, because they do not fit into the heap', path)
    const { batches, others } = listKeysZnodes(keySet)
    const names = [...batches.map((name) => ({ name, position: numberOf(name) })), ...others]
    names.sort((left, right) => left.position - right.position)
    const ops = names.map(({ name }) => op.delete(joinPath(path, name)))
    try {
      for (const multi of multisOf(session, [], ops)) await send(keySet, multi)
    } catch (error) {
      if (codeOf(error) !== 'NO_NODE') throw error
    }
  }
}

async function catchUp({ source }: KeySet, copy: KeyCopy): Promise<void> {
  do {
    await source.prepare()
    await copy.catchUp()
  } while (!source.isPrepared && source.stat !== undefined)
}

/**
 * @param czxid The czxid of the lock. If the path is deleted, another session can create a lock of
 *   the same name.
 */
async function replaceBatches(keySet: KeySet, copy: KeyCopy, czxid: number): Promise<void> {
  const { path } = keySet
  const { rows, time, shiftMs } = copy.table
  dropReplies(keySet, copy.replies, time)
  const { base } = copy
  const { batches, others } = listKeysZnodes(keySet)
  // After an import has reset the sequence number, the checkpoint moves to a lower position. It
  // must then replace all batches in one multi, or the remaining ones would be applied a second
  // time. So a long log is first compacted at its current position.
  const isMoved =
    copy.isSequenceLow && (batches.length <= MOVED_BATCHES_MAX || copy.position === base)
  const position = isMoved ? keySet.source.nextPosition - 1 : copy.position
  const keys = rows.size
  const items = [Array.from(rows.values()), isMoved ? [] : [...copy.replies.values()]]
  const lock = lockPath(keySet)
  const start = [checkSameZnode(lock, czxid), ...useReserve(keySet)]
  const write = async (ops: Iterable<Op>): Promise<void> => {
    for (const multi of multisOf(keySet.session, start, ops)) await send(keySet, multi)
  }
  /**
   * Yields deletions: with `areNeeded`, of the current checkpoint and its log; otherwise of the
   * leftovers of earlier compactions.
   */
  function* deletions(areNeeded: boolean): Generator<Op> {
    for (const { name, role, position: at } of others)
      if (role !== 'lock' && (at === base) === areNeeded) yield op.delete(joinPath(path, name))
    let previous = base
    for (const name of batches) {
      const at = positionAfter(keySet, name, previous)
      const isNeeded = at > base
      previous = Math.max(previous, at)
      if (isNeeded && !areNeeded) return
      if (isNeeded === areNeeded) yield op.delete(joinPath(path, name))
    }
  }
  await write(deletions(false))
  // A UTF-16 code unit takes at most three bytes.
  const unitsMax = Math.min(PART_UNITS_MAX, payloadBytesOf(keySet.session) / 3)
  let parts = 0
  let texts: string[] = []
  let units = 0
  for (const list of items) {
    // Popping the rows lets the garbage collector free those that were replaced meanwhile, as soon
    // as they are written.
    list.reverse()
    for (let item = list.pop(); item !== undefined; item = list.pop()) {
      const text = JSON.stringify('results' in item ? item : fieldsOf(item))
      if (units + text.length > unitsMax && texts.length > 0) {
        await write([createCheckpointPart(keySet, position, parts++, texts)])
        ;[texts, units] = [[], 0]
      }
      texts.push(text)
      units += text.length + 1
    }
  }
  function* ending(): Generator<Op> {
    yield createCheckpointPart(keySet, position, { time, shiftMs, parts, keys }, texts)
    yield* deletions(true)
    // An empty checkpoint is not needed once all earlier znodes are deleted.
    if (texts.length === 0) yield op.delete(checkpointPath(keySet, position))
    yield op.delete(lock)
  }
  await write(ending())
  log.debug(
    '%s: compacted up to batch %d (batches: %d, keys: %d)',
    path,
    position,
    batches.length,
    keys,
  )
}

/**
 * Sends a multi without first flushing the store's waiting calls, which must keep waiting for the
 * compaction.
 */
function send({ session }: KeySet, ops: readonly Op[]): ReturnType<Coordinator['multi']> {
  return session.scope.held.overtake(() => session.multi(ops))
}

/** JSON writes an expiry of `Infinity` as null. */
function fieldsOf({ key, value, version, expiresAt }: Row): RowFields {
  return [key, value, version, expiresAt]
}
