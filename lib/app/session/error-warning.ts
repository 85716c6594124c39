/** The default of the option `onError`, for `open` and for a queue's `consume`. */
import { escaped } from '../../core/base/brief.js'
import { explain } from '../../core/base/explanation.js'
import { isError } from '../../core/base/kind.js'
import { describe } from '../api/arguments.js'
import { warn } from '../api/warning.js'
import type { ErrorContext } from './service.js'

/** Emits a warning with the source of the error and the first frame of its stack. */
export function warnOfError(error: unknown, { kind, name, ...item }: ErrorContext): void {
  // The `code` of a DOMException is a number that only repeats its name.
  const reason = error instanceof DOMException ? explain(error.message) : explain(error)
  if (kind === 'session') return warn(reason)
  const details = Object.entries(item).map(([field, value]) => `${field} ${describe(value)}`)
  const which = details.length === 0 ? '' : ` (${details.join(', ')})`
  const [, frame] = /^\s+(at .*)$/m.exec((isError(error) && error.stack) || '') ?? []
  const where = frame === undefined ? '' : ` (${escaped(frame)})`
  warn(`an error in the ${kind} ${describe(name)}${which}: ${reason}${where}`)
}
