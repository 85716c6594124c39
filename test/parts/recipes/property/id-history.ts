/**
 * The calls for one id of a queue. They are right if each can be given one instant between its
 * beginning and its end, so that their results follow from a single place that is empty or holds
 * one item.
 */

/** The data of the item that has the id; `undefined` if there is none. */
export type Place = string | undefined

/** Returns the place after the call; `false` if the call cannot have its result with this place. */
export type Effect = (place: Place) => Place | false

export interface Call {
  text: string
  effect: Effect
  readonly began: number
  /**
   * `Infinity` while the outcome is unknown. Such a call may take effect at any later time, or
   * never.
   */
  ended: number
  /** An earlier call of the same session, which this one must not overtake. */
  readonly after?: Call | undefined
}

export const adds =
  (item: string): Effect =>
  (place) =>
    place === undefined && item
export const removes =
  (item: string): Effect =>
  (place) =>
    place === item ? undefined : false
export const finds =
  (item: Place): Effect =>
  (place) =>
    place === item && place
export const findsAny: Effect = (place) => place ?? false
export const removesAny: Effect = (place) => (place === undefined ? false : undefined)

/** @returns The calls in words, if no order explains them. */
export function unexplained(calls: readonly Call[]): string | undefined {
  const tried = new Set<string>()
  let stuck = calls
  const knownIn = (some: readonly Call[]): Call[] => some.filter(({ ended }) => ended < Infinity)
  const search = (rest: readonly Call[], place: Place): boolean => {
    const known = knownIn(rest)
    if (known.length === 0) return true
    const state = `${place} ${rest.map(({ began }) => began).join()}`
    if (tried.has(state)) return false
    tried.add(state)
    if (known.length < knownIn(stuck).length) stuck = rest
    const firstEnd = Math.min(...known.map(({ ended }) => ended))
    return rest.some((call) => {
      if (call.began > firstEnd || (call.after && known.includes(call.after))) return false
      const next = call.effect(place)
      const others = rest.filter((other) => other !== call)
      return next !== false && search(others, next)
    })
  }
  if (search(calls, undefined)) return undefined
  const [first] = knownIn(stuck).toSorted((left, right) => left.ended - right.ended)
  const before = calls.filter(({ began }) => began <= first!.ended).slice(-8)
  const told = before.map(({ text, began, ended }) => `${text} (${began}–${ended})`)
  return `nothing explains "${first!.text}" in: ${told.join(', ')}`
}
