/** Reports something that no promise or listener of the application would learn of. */
import { escaped } from '../../core/base/brief.js'

/** A mistake may have a name that comes from data, so their number has a limit. */
const REMEMBERED_MAX = 1000
const remembered = new Set<string>()

export function warn(message: string): void {
  process.emitWarning(escaped(message), { type: 'VivariumWarning' })
}

/** Warns of a mistake only the first time that this thread makes it. */
export function warnOnce(message: string, mistake: string = message): void {
  if (remembered.has(mistake)) return
  if (remembered.size === REMEMBERED_MAX) remembered.clear()
  remembered.add(mistake)
  warn(message)
}
