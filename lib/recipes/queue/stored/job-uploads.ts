/** Decides which writes of a queue need an upload (../../log/uploads.ts). */
import { nameOf, parentOf } from '../../../core/protocol/path.js'
import { QUOTA_RESERVE_NAME } from '../../../core/protocol/quota-reserve.js'
import { op } from '../../../app/api/op.js'
import type { Op } from '../../../app/api/op.js'
import { OPERATION_BYTES, payloadBytesOf } from '../../common/multis.js'
import type { ReadableLog } from '../../log/log-znodes.js'
import { Upload } from '../../log/uploads.js'
import type { Command } from '../table/commands.js'
import { addsJob } from './refused-batches.js'
import type { RefusableWrite } from './refused-batches.js'

/** An upper bound for the request of one call, without its command, its payload and its paths. */
const REQUEST_BYTES = 1024
const PATHS_IN_REQUEST = 3

/**
 * Returns `undefined` if one request can carry the call. Otherwise its payload becomes a large
 * segment, and a command that takes much of a request becomes large data too.
 */
export function uploadOf(
  log: ReadableLog,
  call: RefusableWrite & { readonly ops: readonly Op[] | undefined },
): Upload | undefined {
  const { session } = log
  const { payload, ops } = call
  const command = call.command as Command
  if (payload === undefined) return undefined
  const paths = [...Array<string>(PATHS_IN_REQUEST).fill(log.path), ...(ops ?? []).map(pathOf)]
  let freeBytes = payloadBytesOf(session) - REQUEST_BYTES
  for (const path of paths)
    freeBytes -= OPERATION_BYTES + Buffer.byteLength(session.scope.prefix + path)
  const json = Buffer.from(JSON.stringify(command))
  if (json.length + (command[1] as number) <= freeBytes) return undefined
  const beside = typeof payload === 'string' ? Buffer.from(payload) : payload
  const inLog = command[0] === 'putAll' && 2 * json.length > freeBytes ? json : undefined
  // The check makes the leader apply the queue's share to each chunk
  // (core/protocol/queue-writes.ts).
  const check = op.check(addsJob(call) ? log.path : parentOf(log.path))
  const isConversion = command[0] === 'adopt'
  const withEach = isConversion ? ops?.filter(asksForReserve) : [check]
  // A conversion needs no free space if the same multi deletes the old znodes. Only the request of
  // a replica is large enough for that.
  const isInline = isConversion && session.hasWholeTree
  return new Upload(log, { inLog, beside }, { withEach, isInline })
}

function pathOf({ path }: Op): string {
  return path
}

function asksForReserve({ path }: Op): boolean {
  return nameOf(path) === QUOTA_RESERVE_NAME
}
