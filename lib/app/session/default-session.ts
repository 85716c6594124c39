/**
 * The one way in which the types of recipes may name `Session`. Their code must work with every
 * kind of session, so it knows only `Coordinator`.
 */
import type { Session } from './session.js'

/** The kind of session that the types of recipes assume if a program names none. */
export type DefaultSession = Session
