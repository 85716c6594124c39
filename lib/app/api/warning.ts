/**
 * Emits a `VivariumWarning` for problems that cannot be reported through a promise or a listener of
 * the application.
 */
import { escaped } from '../../core/base/brief.js'
import { setImmediate } from '../../shell/time/real-time.js'

/**
 * Limits the keys that `warnOnce` remembers, because a key may contain application data, so there
 * can be any number of them.
 */
const REMEMBERED_MAX = 1000
/** It belongs to the thread, because many warnings have no session. */
const remembered = new Set<string>()

/**
 * All copies of this module share it, because a client's `close` must also await the warnings of
 * recipes.
 */
const UNDELIVERED = Symbol.for('vivarium.undeliveredWarning')
/**
 * The promise resolves when the process's `warning` listeners have received the last warning, and
 * is then removed.
 */
const thread = (Object.isExtensible(globalThis) ? globalThis : {}) as {
  [UNDELIVERED]?: Promise<void>
}

export function warn(message: string): void {
  process.emitWarning(escaped(message), { type: 'VivariumWarning' })
  const delivery = new Promise<void>((resolve) => {
    // The timer is for tests that have replaced `nextTick`.
    setImmediate(resolve)
    process.nextTick(resolve)
  }).then(() => {
    if (thread[UNDELIVERED] === delivery) Reflect.deleteProperty(thread, UNDELIVERED)
  })
  // A program may have frozen the global object since the import.
  Reflect.set(thread, UNDELIVERED, delivery)
}

/** For a listener of `exit`, after which there is no next tick. */
export function warnAtExit(message: string): void {
  process.emit('warning', Object.assign(new Error(escaped(message)), { name: 'VivariumWarning' }))
}

/**
 * Node emits a warning in the next tick, and a program may exit before that. So each shutdown
 * awaits this function last.
 *
 * @returns `undefined` if all warnings have been delivered.
 */
export function warningsDelivered(): Promise<void> | undefined {
  return thread[UNDELIVERED]
}

/**
 * Emits a warning only once in this thread for each value of `mistake`, the key for deduplication.
 */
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
