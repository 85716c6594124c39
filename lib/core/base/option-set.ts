/**
 * The names of an options interface at run time, in a form that the compiler compares with the
 * interface.
 *
 * A set such as `const PAUSE_OPTIONS: OptionSet<PauseOptions> = { ...TIMEOUT_OPTIONS, duration:
 * true }` does not compile if it lacks a member of the interface, or if it has a name that the
 * interface lacks.
 */

/**
 * This key exists only in types. The compiler reports an extra name only where it is written in an
 * object literal. With this key it also reports one that comes from another set, by a spread or as
 * an argument.
 */
declare const NAMES: unique symbol

type NameSet<Name extends string> = Readonly<Record<Name, true>> & { readonly [NAMES]?: Name }

/** An object with the value `true` for each member of `Options`, and with no other member. */
export type OptionSet<Options> = NameSet<Extract<keyof Options, string>>

/**
 * The parameter type of a check with a fixed set: it refuses a type `Given` that has more options
 * than `Known`.
 */
export type Only<Given, Known> = Given & Record<Exclude<keyof Given, keyof Known | symbol>, never>

/** Returns the names in the order in which the set declares them. */
export function namesOf<Name extends string>(set: NameSet<Name>): Name[] {
  return Object.keys(set) as Name[]
}

/** Derives a smaller set, as `Omit` derives a smaller type. */
export function without<Name extends string, Omitted extends Name>(
  set: NameSet<Name>,
  ...omitted: Omitted[]
): NameSet<Exclude<Name, Omitted>> {
  const rest: Partial<Record<Name, true>> = {}
  for (const name of namesOf(set)) if (!omitted.includes(name as Omitted)) rest[name] = true
  return rest as NameSet<Exclude<Name, Omitted>>
}
