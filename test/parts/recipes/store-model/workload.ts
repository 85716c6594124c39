/** The random calls of one session, which are recorded in the history. */
import { codeOf } from '../../../../lib/core/base/kind.js'
import type { Random } from '../../../../lib/core/base/random.js'
import type { Shared, SharedStore } from '../../../../lib/index.js'
import type { StoreEntry } from '../../../../lib/recipes/index.js'
import type { Call, History } from './history.js'
import { LARGE_KEY, numberOf, storedOf } from './large-key.js'
import { ALL_KEYS } from './model.js'
import type { Consistency, Read, Write } from './model.js'

const KEYS = ['a', 'b', 'c']
const READS = ['get', 'get', 'entry', 'entries'] as const
const WRITES = ['set', 'set', 'set', 'add', 'add', 'update', 'touch', 'delete', 'clear'] as const
/** Random values up to this one, and their sums, practically never repeat. */
const VALUE_MAX = 2 ** 32

export class Workload {
  readonly #caller: string
  readonly #history: History
  readonly #dice: Random
  readonly #stores: Record<Consistency, SharedStore<number | string>>
  readonly #keys: readonly string[]
  /** The latest result of `entry` for each key. */
  readonly #entries = new Map<string, StoreEntry<number | string> | undefined>()

  constructor(
    shared: Shared,
    caller: string,
    history: History,
    dice: Random,
    hasLargeKey: boolean,
  ) {
    this.#keys = hasLargeKey ? KEYS.with(0, LARGE_KEY) : KEYS
    this.#caller = caller
    this.#history = history
    this.#dice = dice
    this.#stores = {
      linearizable: shared.store('model'),
      local: shared.store('model', { consistency: 'local' }),
    }
  }

  listen(): void {
    const [history, caller] = [this.#history, this.#caller]
    this.#stores.linearizable.onChange(({ key, value, previous }) =>
      history.events.push({
        key,
        value: numberOf(value),
        previous: numberOf(previous),
        caller,
        step: history.now().step,
      }),
    )
  }

  read(consistency: Consistency): Promise<void> {
    const store = this.#stores[consistency]
    const [kind, key] = [this.#dice.pick(READS), this.#dice.pick(this.#keys)]
    if (kind === 'entries')
      return this.#record({ kind, key: ALL_KEYS, consistency }, async () =>
        (await store.entries()).map(([name, value]) => [name, numberOf(value)]),
      )
    if (kind === 'get')
      return this.#record({ kind, key, consistency }, () => store.get(key).then(numberOf))
    return this.#record({ kind: 'get', key, consistency }, async () => {
      const entry = await store.entry(key)
      this.#entries.set(key, entry)
      return numberOf(entry?.value)
    })
  }

  write(consistency: Consistency): Promise<void> {
    const [store, dice] = [this.#stores[consistency], this.#dice]
    const [kind, key, value] = [dice.pick(WRITES), dice.pick(this.#keys), dice.integer(VALUE_MAX)]
    const ttl = dice.chance(0.2) ? 1 + dice.integer(dice.pick([30, 1000])) : undefined
    const expiry = ttl === undefined ? {} : { ttl }
    const entry = dice.chance(0.3) ? this.#entries.get(key) : undefined
    const [ifValue, guard] = [numberOf(entry?.value), entry && { ifVersion: entry.version }]
    if (this.#history.isAmbiguous(this.#caller, { kind, key: kind === 'clear' ? ALL_KEYS : key }))
      return this.read(consistency)
    switch (kind) {
      case 'set':
        return dice.chance(0.2)
          ? this.#record({ kind, key, value, ttl, ifValue: null }, () =>
              store.set(key, storedOf(key, value), { ...expiry, ifAbsent: true }),
            )
          : this.#record({ kind, key, value, ttl, ifValue }, () =>
              store.set(key, storedOf(key, value), { ...expiry, ...guard }),
            )
      case 'add':
        if (key === LARGE_KEY) return this.read(consistency)
        return this.#record({ kind, key, value, ttl }, () => store.add(key, value, expiry))
      case 'update':
        return this.#update(consistency, key, ttl)
      case 'touch':
        return this.#record({ kind, key, ttl }, () => store.touch(key, { ttl: ttl ?? Infinity }))
      case 'delete':
        return this.#record({ kind, key, ifValue }, () => store.delete(key, guard))
      case 'clear':
        return this.#record({ kind, key: ALL_KEYS }, () => store.clear())
    }
  }

  /**
   * Each run of the function is a read and a conditional write. Only the last write may succeed.
   */
  async #update(consistency: Consistency, key: string, ttl: number | undefined): Promise<void> {
    const [history, caller, start] = [this.#history, this.#caller, this.#history.now()]
    let attempt: Call | undefined
    let value = 0
    const change = (stored: number | string | undefined): number | string => {
      const found = numberOf(stored)
      if (attempt !== undefined) history.resolve(attempt, false)
      history.resolve(history.begin(caller, { kind: 'change', key, consistency }, start), found)
      value = this.#dice.integer(VALUE_MAX)
      const write = { kind: 'update', key, value, ttl, ifValue: found ?? null } as const
      attempt = history.begin(caller, write, start)
      return storedOf(key, value)
    }
    const stored = await this.#stores[consistency].update(
      key,
      change,
      ttl === undefined ? {} : { ttl },
    )
    if (numberOf(stored) !== value) throw new Error(`update gave ${stored} instead of ${value}`)
    history.resolve(attempt!, true)
  }

  async #record(operation: Read | Write, run: () => Promise<unknown>): Promise<void> {
    const call = this.#history.begin(this.#caller, operation)
    try {
      this.#history.resolve(call, await run())
    } catch (error) {
      call.error = nameOf(error)
      throw error
    }
  }
}

export function nameOf(error: unknown): string {
  return error instanceof DOMException ? error.name : (codeOf(error) ?? String(error))
}
