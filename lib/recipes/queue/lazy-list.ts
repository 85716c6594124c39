/**
 * A sorted list whose beginning is known as soon as all items are added. The rest is sorted only if
 * somebody reads it, and in slices, because a million jobs take seconds.
 */
import type { Coordinator } from '../../app/session/coordinator.js'
import { inSlices } from '../common/slices.js'

/** This many items are sorted in one step, which takes a few ms. */
const SORTED_MAX = 4096

type Compare<T> = (left: T, right: T) => number

export class LazyList<T> {
  length = 0
  readonly #session: Coordinator
  readonly #compare: Compare<T> | undefined
  /** No item of `#rest` comes before one of these. */
  #first: T[] = []
  #rest: T[] = []
  #isSorted = false

  /** @param compare Without it, the items stay in the order in which they are added. */
  constructor(session: Coordinator, compare: Compare<T> | undefined) {
    this.#session = session
    this.#compare = compare
  }

  /** Must not be called after `slice`. */
  add(item: T): void {
    const compare = this.#compare
    const bound = this.#rest.length > 0 ? this.#first[SORTED_MAX / 2 - 1] : undefined
    this.length += 1
    if (compare === undefined) this.#first.push(item)
    else if (bound !== undefined && compare(item, bound) >= 0) this.#rest.push(item)
    else if (this.#first.push(item) === SORTED_MAX)
      this.#rest.push(...this.#first.sort(compare).splice(SORTED_MAX / 2))
  }

  /** Calls must not overlap. */
  async slice(start: number = 0, end: number = this.length): Promise<T[]> {
    const compare = this.#compare
    if (compare !== undefined && !this.#isSorted) this.#first.sort(compare)
    this.#isSorted = true
    if (end > this.#first.length && this.#rest.length > 0) {
      this.#first = this.#first.concat(await sortInSlices(this.#session, this.#rest, compare!))
      this.#rest = []
    }
    return this.#first.slice(start, end)
  }
}

/** A merge sort. */
async function sortInSlices<T>(session: Coordinator, list: T[], compare: Compare<T>): Promise<T[]> {
  if (list.length <= SORTED_MAX) return list.sort(compare)
  const half = list.length >> 1
  const left = await sortInSlices(session, list.slice(0, half), compare)
  await nextTurn(session)
  const right = await sortInSlices(session, list.slice(half), compare)
  if (compare(left.at(-1)!, right[0]!) <= 0) return left.concat(right)
  let fromLeft = 0
  await inSlices(session, list.keys(), (at) => {
    const one = left[fromLeft]
    const other = right[at - fromLeft]
    const isLeft = other === undefined || (one !== undefined && compare(one, other) <= 0)
    list[at] = isLeft ? left[fromLeft++]! : other
  })
  return list
}

export function nextTurn({ clock }: Coordinator): Promise<void> {
  return new Promise((resolve) => clock.afterTurn(resolve))
}
