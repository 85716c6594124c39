/**
 * Resolves the first two arguments of every adapter to a session and a znode path. They are a
 * session and a path, or the result of `open` and a name or a path.
 */
import { isPromise } from '../core/base/kind.js'
import { checkSession } from '../recipes/common/call-lifecycle.js'
import { namedPath } from '../recipes/common/named-paths.js'
import { checkPath } from '../app/api/arguments.js'
import type { Coordinator } from '../app/session/coordinator.js'
import { serviceOf } from '../app/session/service.js'
import type { Service, SharedSource } from '../app/session/service.js'

export type Source = Coordinator | SharedSource

/**
 * The first argument of an adapter: the result of `open`, or a session that was opened with
 * `resume: true`. A program that cannot await it first may pass the promise, and calls then wait
 * for it.
 */
export type SessionSource = Source | PromiseLike<Source>

export interface Target {
  readonly session: Coordinator
  readonly path: string
  /** Set if the adapter was given the result of `open`. */
  readonly service: Service | undefined
}

/** @throws TypeError (`BAD_ARGUMENTS`) if an argument is invalid. */
export function checkTarget(source: SessionSource, path: string): void {
  if (!isPromise(source)) targetOf(source, path)
  else if (!isName(path)) checkPath(path)
}

export function targetOf(source: Source, pathOrName: string): Target {
  const service = serviceOf(source)
  const session = service?.session ?? source
  const path =
    service !== undefined && isName(pathOrName) ? namedPath('adapters', pathOrName) : pathOrName
  checkSession(session)
  checkPath(path)
  return { session: session as Coordinator, path, service }
}

function isName(pathOrName: unknown): boolean {
  return typeof pathOrName === 'string' && !pathOrName.startsWith('/')
}
