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

const NAME = 'vivarium-reserve'

const log = new Log('session')

/**
 * Sends a multi. After `QUOTA_EXCEEDED`, retries it with two extra operations, `reserving`, which
 * create an ephemeral in `parent` and delete it. They leave nothing behind, but make the multi
 * eligible for the reserve.
 */
export async function withReserve<T>(
  parent: string,
  send: (reserving: readonly Op[]) => Promise<T>,
  name: string = NAME,
): Promise<T> {
  try {
    return await send([])
  } catch (refusal) {
    if (codeOf(refusal) !== 'QUOTA_EXCEEDED') throw refusal
    log.debug('%s: retries a write in the reserved space after QUOTA_EXCEEDED', parent)
    const path = joinPath(parent, name)
    const reserving = [op.create(path, '', { ephemeral: true }), op.delete(path)]
    return send(reserving).catch((error: unknown) => {
      throw codeOf(error) === 'NO_AUTH' ? refusal : error
    })
  }
}

/**
 * Like `withReserve`, but the retry may also exceed a hard quota by its reserve
 * (core/protocol/quota-reserve.ts). This is only for writes without which a queue cannot drain, and
 * which add only temporary data.
 */
export function withQuotaReserve<T>(
  parent: string,
  send: (reserving: readonly Op[]) => Promise<T>,
): Promise<T> {
  return withReserve(parent, send, QUOTA_RESERVE_NAME)
}

/**
 * With these operations, a multi may use only the part of the reserve for znodes that stay
 * (`REPLACING_RESERVE_BYTES`). So it never takes the space of locks.
 */
export function lastingReserveOps(parent: string): Op[] {
  const path = joinPath(parent, NAME)
  return [true, false].flatMap((ephemeral) => [op.create(path, '', { ephemeral }), op.delete(path)])
}
