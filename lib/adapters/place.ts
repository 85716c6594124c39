/** The first two arguments of every adapter: a session and a path. */
import { checkSession } from '../recipes/common/endings.js'
import { checkPath } from '../app/api/arguments.js'
import type { Coordinator } from '../app/session/coordinator.js'

/** A session, or the promise of `join` in a program that cannot await it first. */
export type SessionSource = Coordinator | PromiseLike<Coordinator>

export function isPending(source: SessionSource): source is PromiseLike<Coordinator> {
  return typeof (source as Partial<PromiseLike<Coordinator>> | undefined)?.then === 'function'
}

/** @throws TypeError (`BAD_ARGUMENTS`) if an argument is invalid. */
export function checkPlace(source: SessionSource, path: string): void {
  if (!isPending(source)) checkSession(source)
  checkPath(path)
}
