/** Turns the arguments of `addAll` into one command. */
import { VALUE_BYTES_MAX } from '../../../core/base/limits.js'
import { checkInteger } from '../../../app/api/arguments.js'
import type { Carrier } from '../../../app/api/job-channels.js'
import { refusalError } from '../../../app/api/refusal.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import { checkTimeoutOptions } from '../../common/timeouts.js'
import type { PutOnceOptions, PutOptions } from '../options/put-options.js'
import type { Put, PutAll } from '../table/commands.js'
import { checkQueuePath, putCommand } from './put-command.js'

/** The options of `addAll`, which apply to the call as a whole. */
export interface PutAllOptions extends Pick<PutOptions, 'maxLength' | 'signal' | 'timeout'> {}

export type EncodedJob = readonly [text: string, options: Partial<PutOnceOptions>]

/**
 * Returns the command, and the values in its order.
 *
 * @throws TypeError (`BAD_ARGUMENTS` or `DATA_TOO_LARGE`)
 */
export function putAllCommand(
  session: Coordinator,
  path: string,
  jobs: Iterable<EncodedJob>,
  options: PutAllOptions,
  carrier: Carrier | undefined,
): [PutAll, string] {
  checkTimeoutOptions(options, { maxLength: true, signal: true, timeout: true })
  const { maxLength = Infinity } = options
  if (maxLength !== Infinity) checkInteger('maxLength', maxLength, Number.MAX_SAFE_INTEGER, 1)
  checkQueuePath(session, path)
  const puts: Put[] = []
  let values = ''
  let [valueBytes, commandBytes] = [0, 0]
  for (const [text, jobOptions] of jobs) {
    const put = putCommand(Buffer.byteLength(text), jobOptions, carrier) as Put
    valueBytes += put[1]
    commandBytes += Buffer.byteLength(JSON.stringify(put)) + 1
    if (valueBytes + commandBytes > VALUE_BYTES_MAX) {
      const message = `the jobs of one call may have ${VALUE_BYTES_MAX} bytes with their options, but the first ${puts.length + 1} have ${valueBytes + commandBytes}`
      throw refusalError({ code: 'DATA_TOO_LARGE', message })
    }
    puts.push(put)
    values += text
  }
  return [['putAll', valueBytes, puts, maxLength === Infinity ? null : maxLength], values]
}
