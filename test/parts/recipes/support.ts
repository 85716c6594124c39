/**
 * An ensemble that ends with its test, with one session in each process, and functions for errors
 * and names.
 */
import type { Coordinator } from '../../../lib/app/session/coordinator.js'
import { ClientMachine } from '../../simulation/clients/client-machine.js'
import type { ExecutionContext } from 'ava'
import type { Session } from '../../../lib/index.js'
import { ensemble } from '../../virtual-time.js'
import type { Ensemble, EnsembleOptions } from '../../../lib/testing/index.js'
import { ViewHost } from '../../../lib/testing/view-host.js'

export interface Scene {
  readonly world: Ensemble
  /** One session in each process. With `size: 1`, all are in the same one. */
  readonly sessions: readonly [Session, Session, Session]
}

export async function scene(t: ExecutionContext, options?: EnsembleOptions): Promise<Scene> {
  const world = await ensemble({ seed: 7, sessionTimeout: 4000, ...options })
  t.teardown(() => world.close())
  if (world.running.length === 1) {
    const first = await world.join(1)
    const open = (): Promise<Session> => first.replica.openSession({ timeout: first.timeout })
    return { world, sessions: [first, await open(), await open()] }
  }
  const [one, two, three] = await Promise.all([1, 2, 3].map((id) => world.join(id)))
  if (one === undefined || two === undefined || three === undefined) throw new Error('three join')
  return { world, sessions: [one, two, three] }
}

/** Changes the wall clock of that session's machine. A real clock stays as it is. */
export function stepClock({ clock }: Coordinator, ms: number): void {
  if (clock instanceof ClientMachine) return void (clock.wallOffsetMs += ms)
  if (clock instanceof ViewHost) clock.process.machine.wallOffset += ms
}

/** Returns the error with which a promise rejects. Fails if it resolves. */
export async function reasonOf(promise: Promise<unknown>): Promise<unknown> {
  try {
    await promise
  } catch (reason) {
    return reason
  }
  throw new Error('it did not reject')
}

export async function codeOf(promise: Promise<unknown>): Promise<unknown> {
  const reason = await reasonOf(promise)
  return reason instanceof Error && 'code' in reason ? reason.code : reason
}

/** Returns the names below a path in the order of their creation. */
export function namesIn(session: Session, path: string): string[] {
  return session.existsSync(path) === null ? [] : session.getChildrenSync(path).children
}

/** Returns the number of watches in the process of that session. */
export function watchesOf(session: Session): number {
  return session.replica.status().watches
}

/**
 * Counts the stats and names that are read through that session object, until `stop` returns their
 * number.
 */
export function countReads(session: Session): { stop: () => number } {
  const existsSync = session.existsSync.bind(session)
  const getChildrenSync = session.getChildrenSync.bind(session)
  let count = 0
  session.existsSync = (path, options) => {
    count += 1
    return existsSync(path, options)
  }
  session.getChildrenSync = (path, options) => {
    const result = getChildrenSync(path, options)
    count += result.children.length
    return result
  }
  const stop = (): number => {
    Object.assign(session, { existsSync, getChildrenSync })
    return count
  }
  return { stop }
}
