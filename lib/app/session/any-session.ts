/**
 * The types by which a recipe accepts every kind of session. docs/internals/package.md has the
 * reasons.
 */
import type { Unchecked } from './compatible-types.js'
import type { Coordinator } from './coordinator.js'
import type { Session } from './session.js'

/** The kind of session that the types of recipes assume if a program names none. */
export type DefaultSession = Session

/**
 * The constraint on a recipe's session type, written `S extends AnySession<S>`. For a call it means
 * the same as `S extends Coordinator`. But `InstanceType`, `Parameters` and `bind` replace `S` by
 * `any`, because the constraint refers to `S`. So their results fit both a `Session` and a
 * `Client`.
 */
export type AnySession<S> = Coordinator & (unknown extends S ? Unchecked : unknown)
