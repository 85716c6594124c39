/**
 * The defaults for the kind of session in the types of recipes, and the one way in which those may
 * name `Session`. Their code must work with every kind of session, so it knows only `Coordinator`.
 */
import type { Coordinator } from './coordinator.js'
import type { Session } from './session.js'

/**
 * The kind of session that the types of recipes assume if a program names none: any kind, because
 * `open` can give a replica's session or a client's.
 */
export type DefaultSession = Coordinator

/**
 * The kind of session that is assumed after another type argument, as in `new Config<string>(…)`,
 * where TypeScript does not infer it from the call.
 */
export type UninferredSession = Session
