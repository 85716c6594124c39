/**
 * Event listeners. Unlike an EventEmitter, this class has no event names with a special meaning such as `error`. If a
 * listener throws, the other listeners and the library are not affected.
 */
import { badArguments, checkListener, describe } from './arguments.js'
import { microtask } from './microtask.js'

type Listener = (...args: never[]) => void

/**
 * Rethrows an error of the application's listener in a microtask of its own. It runs after the current batch of txns is
 * applied and its promises are settled.
 */
export function rethrowLater(error: unknown): void {
  microtask(() => {
    throw error
  })
}

export class Listeners<Events extends Record<keyof Events, Listener>> {
  readonly #listeners = new Map<
    keyof Events,
    { readonly listener: Listener; readonly once: boolean }[]
  >()

  constructor(names: readonly (keyof Events & string)[]) {
    for (const name of names) this.#listeners.set(name, [])
  }

  add<Name extends keyof Events & string>(name: Name, listener: Events[Name], once: boolean): void {
    checkListener(listener)
    this.#listeners.set(name, [...this.#of(name), { listener, once }])
  }

  /** Removes the latest registration of the listener. Ignores an unknown listener. */
  remove<Name extends keyof Events & string>(name: Name, listener: Events[Name]): void {
    const entries = this.#of(name)
    const index = entries.findLastIndex((entry) => entry.listener === listener)
    if (index >= 0) this.#listeners.set(name, entries.toSpliced(index, 1))
  }

  /**
   * Calls the listeners that are registered when `emit` is called, in the order of registration.
   *
   * @returns true if the event had at least one listener.
   */
  emit<Name extends keyof Events & string>(name: Name, ...args: Parameters<Events[Name]>): boolean {
    const entries = this.#of(name)
    for (const entry of entries) {
      if (entry.once) this.#drop(name, entry.listener)
      try {
        Reflect.apply(entry.listener, undefined, args)
      } catch (error) {
        rethrowLater(error)
      }
    }
    return entries.length > 0
  }

  clear(): void {
    for (const name of this.#listeners.keys()) this.#listeners.set(name, [])
  }

  #drop(name: keyof Events & string, listener: Listener): void {
    const entries = this.#of(name)
    this.#listeners.set(
      name,
      entries.filter((entry) => !(entry.once && entry.listener === listener)),
    )
  }

  #of(name: keyof Events & string): { readonly listener: Listener; readonly once: boolean }[] {
    const entries = this.#listeners.get(name)
    if (entries === undefined) throw badArguments(`no event is named ${describe(name)}`)
    return entries
  }
}
