/** What one step of a random program works with, and how it records what it observes. */
import { AsyncLocalStorage } from 'node:async_hooks'
import type { Random } from '../../../lib/core/base/random.js'
import type { Stage } from './stage.js'

export const caller: AsyncLocalStorage<string> = new AsyncLocalStorage()

/** One call of a program: its text for a report, and the function that makes it. */
export type Call = readonly [text: string, make: () => unknown]

export class Step {
  /** What the program has observed, by labels that are the same on both builds. */
  readonly seen: Map<string, unknown> = new Map()
  /** What `onError` of `open` has received for this step's name. */
  readonly errors: string[] = []
  readonly stage: Stage
  /**
   * Draw from it only in code that does not depend on timing, or the two builds would run different
   * programs.
   */
  readonly random: Random
  /** A name for recipes that no other step uses. */
  readonly name: string
  /** False if the older build is 0.3.0, which cannot manage a queue. */
  readonly managesQueues: boolean
  #calls = 0

  constructor(stage: Stage, random: Random, name: string, managesQueues: boolean) {
    this.stage = stage
    this.random = random
    this.name = name
    this.managesQueues = managesQueues
  }

  pick<const T>(...choices: T[]): T {
    return choices[this.random.uint32() % choices.length]!
  }

  times<T>(least: number, most: number, make: (index: number) => T): T[] {
    const length = least + (this.random.uint32() % (most - least + 1))
    return Array.from({ length }, (_, index) => make(index))
  }

  /** Runs a call in an async context of its own. */
  as<T>(name: string, run: () => T): T {
    return caller.run(`${this.name} ${name}`, run)
  }

  /**
   * Returns a callback that records whether it always runs in the context in which this method was
   * called.
   */
  watched<Args extends unknown[], T>(
    label: string,
    callback: (...args: Args) => T,
  ): (...args: Args) => T {
    const own = caller.getStore()
    const key = `context of ${label}`
    return (...args) => {
      if (this.seen.get(key) !== 'foreign')
        this.seen.set(key, caller.getStore() === own ? 'own' : 'foreign')
      return callback(...args)
    }
  }

  /** Makes the calls without awaiting one before the next, and records their outcomes. */
  async together(...calls: Call[]): Promise<void> {
    const labels = calls.map(([text]) => `#${++this.#calls} ${text}`)
    const outcomes = await Promise.all(
      calls.map(([, make], at) => this.as(labels[at]!, () => outcomeOf(make))),
    )
    for (const [at, label] of labels.entries()) this.seen.set(label, outcomes[at])
  }
}

export async function outcomeOf(make: () => unknown): Promise<unknown> {
  let result: unknown
  try {
    result = make()
  } catch (error) {
    return `throws ${codeIn(error)}`
  }
  try {
    return await result
  } catch (error) {
    return `rejects with ${codeIn(error)}`
  }
}

export function codeIn(error: unknown): string {
  const { code, name } = error as { code?: string; name?: string }
  return String(code ?? name)
}
