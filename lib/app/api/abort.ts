/**
 * Registers one listener per `AbortSignal` and shares it among all callbacks for that signal. An application may pass
 * one signal to thousands of writes, and Node.js warns of a leak when a signal has more than ten listeners.
 */

interface AbortCallbacks {
  readonly callbacks: Set<() => void>
  readonly listener: () => void
}

const callbacksBySignal = new WeakMap<AbortSignal, AbortCallbacks>()

/**
 * Calls `callback` once when the signal is aborted. Callbacks run in the order of registration. A function that is
 * registered twice runs once.
 *
 * @returns A function that removes the callback. The signal then keeps no reference to it.
 */
export function onAbort(signal: AbortSignal, callback: () => void): () => void {
  const { callbacks } = callbacksOf(signal)
  callbacks.add(callback)
  return () => {
    callbacks.delete(callback)
    const known = callbacksBySignal.get(signal)
    if (callbacks.size > 0 || known?.callbacks !== callbacks) return
    signal.removeEventListener('abort', known.listener)
    callbacksBySignal.delete(signal)
  }
}

function callbacksOf(signal: AbortSignal): AbortCallbacks {
  const known = callbacksBySignal.get(signal)
  if (known !== undefined) return known
  const callbacks = new Set<() => void>()
  const listener = (): void => {
    for (const callback of callbacks) callback()
  }
  const made = { callbacks, listener }
  callbacksBySignal.set(signal, made)
  signal.addEventListener('abort', listener, { once: true })
  return made
}

const withdrawing = new WeakSet<AbortSignal>()

/** Makes a signal whose requests stay in their session while there is no leader. So an abort can still withdraw them. */
export class Withdrawal extends AbortController {
  constructor() {
    super()
    withdrawing.add(this.signal)
  }
}

export function isWithdrawal(signal: AbortSignal | undefined): boolean {
  return signal !== undefined && withdrawing.has(signal)
}
