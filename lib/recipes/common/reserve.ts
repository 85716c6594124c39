/**
 * Keeps locks, jobs and consumers working when the replicated state has reached its size limit (it
 * is "full"). A full state refuses ordinary writes with `QUOTA_EXCEEDED`, but keeps a reserve of
 * space for writes that create temporary znodes (core/tree/state-size.ts). This file lets the small
 * records of recipes use that reserve.
 */
import { codeOf } from '../../core/base/kind.js'
import { joinPath } from '../../core/protocol/path.js'
import { QUOTA_RESERVE_NAME } from '../../core/protocol/quota-reserve.js'
import { op } from '../../app/api/op.js'
import type { Op } from '../../app/api/op.js'
import { Log } from '../../app/api/log.js'

const log = new Log('session')

/**
 * The space that a write may use if it does not fit otherwise:
 *
 * - `temporary`: the reserve of a full state.
 * - `persistent`: only the part of that reserve for persistent znodes (`REPLACING_RESERVE_BYTES`).
 *   So the write never takes the space of locks.
 * - `quota`: the reserve of a full state, and that of a hard quota
 *   (core/protocol/quota-reserve.ts). Both are larger for a queue's log
 *   (core/tree/leader/queue-space.ts). This is only for writes without which a queue cannot drain,
 *   and which add only temporary data.
 */
type Reserve = 'temporary' | 'persistent' | 'quota'

/**
 * Returns operations that create a znode in `parent` and delete it. They leave nothing behind, but
 * let their multi use that reserve.
 */
export function reserveOps(reserve: Reserve, parent: string): Op[] {
  const path = joinPath(parent, reserve === 'quota' ? QUOTA_RESERVE_NAME : 'vivarium-reserve')
  const ops = [op.create(path, '', { ephemeral: true }), op.delete(path)]
  return reserve === 'persistent' ? [...ops, op.create(path, ''), op.delete(path)] : ops
}

/** Sends a multi. After `QUOTA_EXCEEDED`, retries it with the `reserveOps` as `reserving`. */
export async function withReserve<T>(
  reserve: Reserve,
  parent: string,
  send: (reserving: readonly Op[]) => Promise<T>,
): Promise<T> {
  try {
    return await send([])
  } catch (refusal) {
    if (codeOf(refusal) !== 'QUOTA_EXCEEDED') throw refusal
    log.debug('%s: retries a write in the reserved space after QUOTA_EXCEEDED', parent)
    return send(reserveOps(reserve, parent)).catch((error: unknown) => {
      throw codeOf(error) === 'NO_AUTH' ? refusal : error
    })
  }
}
