/** Types with which the TypeScript of every release goes on compiling. docs/internals/package.md has the reasons. */
import type { Coordinator } from './coordinator.js'

/** Fits every type, like the result of `JSON.parse`. */
export type Unchecked = ReturnType<JSON['parse']>

/**
 * Write `S extends AnySession<S>`. For a call it means the same as `S extends Coordinator`. But `InstanceType`,
 * `Parameters` and `bind` replace `S` by `any`, because the constraint refers to `S`. So their results fit both a
 * `Session` and a `Client`.
 */
export type AnySession<S> = Coordinator & (unknown extends S ? Unchecked : unknown)

/**
 * Gives the optional members of `Members` the object type `T`. A test double can leave them out, and a reader need not
 * check for `undefined`. That is so because TypeScript adds no `undefined` to a mapped member whose type mentions `void`.
 */
export type AlwaysSet<Members, T> = { [Name in keyof Members]: T | (T & void) }
