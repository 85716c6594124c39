/**
 * Types that keep programs compiling which were written for earlier releases.
 * docs/internals/package.md has the reasons.
 */

/** A value that the compiler does not check. */
// oxlint-disable-next-line typescript/no-explicit-any -- released programs need it to compile
export type Unchecked = any

/**
 * Gives the optional members of `Members` the object type `T`. A test double can leave them out,
 * and a reader need not check for `undefined`. That is so because TypeScript adds no `undefined` to
 * a mapped member whose type mentions `void`.
 */
export type AlwaysSet<Members, T> = { [Name in keyof Members]: T | (T & void) }
