/** Turns the arguments of `put` into a command. */
import { badArguments } from '../../../app/api/arguments.js'
import type { Carrier } from '../../../app/api/job-channels.js'
import { refusalError } from '../../../app/api/refusal.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import { checkPut } from '../options/put-options.js'
import type { PutOnceOptions } from '../options/put-options.js'
import type { Put, Replace } from '../table/commands.js'

const CARRIER_LENGTH_MAX = 1024
/** This leaves space for the names of a checkpoint and of an import's segments. */
const PATH_BYTES_MAX = 4000
/** An upper bound for the request of one job, without its value, paths, id, key and options. */
const REQUEST_BYTES = 1024
const PATHS_IN_REQUEST = 3
/** A job with a smaller value and a shorter path needs no check. */
const SMALL_LENGTH = 1000

/** Refuses a job that one request could store, but whose later steps would not fit. */
export function checkFits(session: Coordinator, path: string, command: Put | Replace): void {
  const { prefix } = session.scope
  if (command[1] < SMALL_LENGTH && prefix.length + path.length < SMALL_LENGTH) return
  const pathBytes = Buffer.byteLength(prefix + path)
  if (pathBytes > PATH_BYTES_MAX)
    throw badArguments(
      `the path of a queue must have at most ${PATH_BYTES_MAX} bytes, not ${pathBytes}`,
    )
  const texts = [
    command[2],
    command[3],
    command.find((field) => field && typeof field === 'object'),
  ]
  const otherBytes =
    REQUEST_BYTES + PATHS_IN_REQUEST * pathBytes + Buffer.byteLength(JSON.stringify(texts))
  const bytesMax = session.origin.requestBytesMax - otherBytes
  if (command[1] <= bytesMax) return
  const message = `the job has ${command[1]} bytes, but a server takes at most ${bytesMax} (jute.maxbuffer)`
  throw refusalError({ code: 'DATA_TOO_LARGE', message })
}

/** @throws TypeError (`BAD_ARGUMENTS`) if an option is invalid. */
export function putCommand(
  bytes: number,
  options: Partial<PutOnceOptions>,
  trace?: Carrier,
): Put | Replace {
  const { priority, delayMs } = checkPut(options)
  const { id = null, key = null, attempts, retryDelay, maxLength = Infinity } = options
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
    (attempts ?? retryDelay ?? carrier) === undefined ? null : { attempts, retryDelay, carrier }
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
