/** Turns the arguments of `put` into a command. */
import { badArguments } from '../../../app/api/arguments.js'
import type { Carrier } from '../../../app/api/job-channels.js'
import { refusalError } from '../../../app/api/refusal.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import { DELAY_MS_MAX } from '../options/delays.js'
import { checkPut } from '../options/put-options.js'
import type { PutOnceOptions } from '../options/put-options.js'
import type { Command, Put, Replace } from '../table/commands.js'

const CARRIER_LENGTH_MAX = 1024
/** This leaves space for the names of a checkpoint and of an import's segments. */
const PATH_BYTES_MAX = 4000
/** An upper bound for the request of one job, without its value, paths, id, key and options. */
const REQUEST_BYTES = 1024
const PATHS_IN_REQUEST = 3
/** A job with a smaller value and a shorter path needs no check. */
const SMALL_LENGTH = 1000

/** Refuses a job that one request could store, but whose later steps would not fit. */
export function checkFits(session: Coordinator, path: string, command: Command): void {
  const bytes = command[1] as number
  if (bytes < SMALL_LENGTH && session.scope.prefix.length + path.length < SMALL_LENGTH) return
  const texts = [
    command[2],
    command[3],
    command.find((field) => field && typeof field === 'object'),
  ]
  const bytesMax = jobBytesMaxOf(session, path) - Buffer.byteLength(JSON.stringify(texts))
  if (bytes <= bytesMax) return
  const message = `the job has ${bytes} bytes, but a server takes at most ${bytesMax} (jute.maxbuffer)`
  throw refusalError({ code: 'DATA_TOO_LARGE', message })
}

/** Returns the bytes that one request has for the values and the commands of jobs. */
export function jobBytesMaxOf(session: Coordinator, path: string): number {
  const pathBytes = Buffer.byteLength(session.scope.prefix + path)
  if (pathBytes > PATH_BYTES_MAX)
    throw badArguments(
      `the path of a queue must have at most ${PATH_BYTES_MAX} bytes, not ${pathBytes}`,
    )
  return session.origin.requestBytesMax - REQUEST_BYTES - PATHS_IN_REQUEST * pathBytes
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
