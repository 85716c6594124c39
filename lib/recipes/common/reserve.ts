/** Lets the small records of locks, jobs and consumers use the reserve of a full state (core/tree/state-size.ts). */
import { codeOf } from '../../core/base/kind.js'
import { joinPath } from '../../core/protocol/path.js'
import { op } from '../../app/api/op.js'
import type { Op } from '../../app/api/op.js'

/**
 * Sends a multi. If it finds no room, sends it again with operations that create an ephemeral in `parent` and delete it.
 * They leave nothing, but such a multi may use the reserve.
 */
export async function withReserve<T>(
  parent: string,
  send: (reserving: readonly Op[]) => Promise<T>,
): Promise<T> {
  try {
    return await send([])
  } catch (refusal) {
    if (codeOf(refusal) !== 'QUOTA_EXCEEDED') throw refusal
    const path = joinPath(parent, 'vivarium-reserve')
    const reserving = [op.create(path, '', { ephemeral: true }), op.delete(path)]
    return send(reserving).catch((error: unknown) => {
      throw codeOf(error) === 'NO_AUTH' ? refusal : error
    })
  }
}
