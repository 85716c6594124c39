/** The options of `QueueItem.requeue`. Wrong ones cause a warning and no error, because 0.1.0 accepted any. */
import { describe } from '../../app/api/arguments.js'
import { warn } from '../../app/api/warning.js'
import { DELAY_MS_MAX } from './queue-delays.js'

export interface RequeueOptions {
  /** Put the item behind all others of its priority. Default: the item keeps its place. */
  readonly atEnd?: boolean | undefined
  /** The time in ms before the item can be taken again. It then goes behind all others of its priority. Default: 0. */
  readonly delay?: number | undefined
}

/** The options that have had their warning. A consumer repeats its mistake with each item. */
const warned = new Set<string>()

/** Warns of options that have no effect. @returns The delay in whole ms; 0 if it is missing or invalid. */
export function requeueDelayMs(options: RequeueOptions | undefined): number {
  if (typeof options !== 'object' || options === null) return 0
  for (const [name, value] of Object.entries(options)) {
    if (name !== 'atEnd' && name !== 'delay' && value !== undefined)
      ignore(name, "its options are 'atEnd' and 'delay'")
  }
  const { delay = 0 } = options
  if (typeof delay === 'number' && delay >= 0 && delay <= DELAY_MS_MAX) return Math.ceil(delay)
  ignore('delay', `it must be a number of ms from 0 to ${DELAY_MS_MAX}, not ${describe(delay)}`)
  return 0
}

function ignore(name: string, reason: string): void {
  if (warned.has(name)) return
  warned.add(name)
  warn(`requeue() ignores the option '${name}': ${reason}`)
}
