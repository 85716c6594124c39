/** Reports something that no promise or listener of the application would learn of. */
import { escaped } from '../../core/base/brief.js'
import { setImmediate } from '../../shell/time/real-time.js'

/** A mistake may have a name that comes from data, so their number has a limit. */
const REMEMBERED_MAX = 1000
const remembered = new Set<string>()
/** Resolves when the listeners have got the last warning; `undefined` from then on. */
let undelivered: Promise<void> | undefined

export function warn(message: string): void {
  process.emitWarning(escaped(message), { type: 'VivariumWarning' })
  const delivery = new Promise<void>((resolve) => {
    // The timer is for tests that have replaced `nextTick`.
    setImmediate(resolve)
    process.nextTick(resolve)
  }).then(() => {
    if (undelivered === delivery) undelivered = undefined
  })
  undelivered = delivery
}

/**
 * Node emits a warning in the next tick, and a program may exit before that. So each shutdown awaits this function last.
 *
 * @returns `undefined` if no warning is on its way.
 */
export function warningsDelivered(): Promise<void> | undefined {
  return undelivered
}

/** Warns of a mistake only the first time that this thread makes it. */
export function warnOnce(message: string, mistake: string = message): void {
  if (remembered.has(mistake)) return
  if (remembered.size === REMEMBERED_MAX) remembered.clear()
  remembered.add(mistake)
  warn(message)
}

/** For tests: lets `warnOnce` warn of each mistake again. */
export function forgetWarnings(): void {
  remembered.clear()
}
