/** Turns the arguments of `put` into a command. */
import { badArguments } from '../../../app/api/arguments.js'
import type { Carrier } from '../../../app/api/job-channels.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import { DELAY_MS_MAX } from '../options/delays.js'
import { checkPut } from '../options/put-options.js'
import type { PutOnceOptions } from '../options/put-options.js'
import type { Put, Replace } from '../table/commands.js'

const CARRIER_LENGTH_MAX = 1024
/** This leaves space for the names of a checkpoint and of an import's segments. */
const PATH_BYTES_MAX = 4000

/** @throws TypeError (`BAD_ARGUMENTS`) if the names of the queue's znodes would not fit. */
export function checkQueuePath(session: Coordinator, path: string): void {
  if (3 * (session.scope.prefix.length + path.length) <= PATH_BYTES_MAX) return
  const pathBytes = Buffer.byteLength(session.scope.prefix + path)
  if (pathBytes > PATH_BYTES_MAX)
    throw badArguments(
      `the path of a queue must have at most ${PATH_BYTES_MAX} bytes, not ${pathBytes}`,
    )
}

/** @throws TypeError (`BAD_ARGUMENTS`) if an option is invalid. */
export function putCommand(
  bytes: number,
  options: Partial<PutOnceOptions>,
  trace?: Carrier,
): Put | Replace {
  const { priority, delayMs } = checkPut(options)
  const { id = null, key = null, name, attempts, retryDelay, maxLength = Infinity } = options
  // JSON has no `Infinity`.
  const maxRetryDelay = options.maxRetryDelay && Math.min(options.maxRetryDelay, DELAY_MS_MAX)
  const carrier = trace && storedCarrierOf(trace)
  const command: Put | Replace =
    options.replace === true
      ? [
          'replace',
          bytes,
          id!,
          key,
          priority,
          options.delay === undefined ? null : delayMs,
          options.priority !== undefined,
        ]
      : ['put', bytes, id, key, priority, delayMs]
  const stored =
    (name ?? attempts ?? retryDelay ?? maxRetryDelay ?? carrier) === undefined
      ? null
      : { name, attempts, retryDelay, maxRetryDelay, carrier }
  if (maxLength !== Infinity) return [...command, stored, maxLength] as unknown as Put | Replace
  return stored === null ? command : ([...command, stored] as unknown as Put | Replace)
}

/**
 * Returns the fields of a carrier that fit; `undefined` if there are none. `traceparent` comes
 * first, so that a large `baggage` cannot cut the job off its trace.
 */
function storedCarrierOf(carrier: Carrier): Carrier | undefined {
  let stored: Carrier | undefined
  for (const name of new Set(['traceparent', ...Object.keys(carrier)])) {
    const value = carrier[name]
    if (value === undefined) continue
    const more = { ...stored, [name]: value }
    if (JSON.stringify(more).length <= CARRIER_LENGTH_MAX) stored = more
  }
  return stored
}
