/** Turns the arguments of `put` into a command. */
import type { Carrier } from '../../../app/api/job-channels.js'
import { checkPut } from '../options/put-options.js'
import type { PutOnceOptions } from '../options/put-options.js'
import type { Put, Replace } from '../table/commands.js'

const CARRIER_LENGTH_MAX = 1024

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
