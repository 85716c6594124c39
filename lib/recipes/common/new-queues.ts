/**
 * Creates many queues of contenders at little cost, as locks with a key in their path need it. One multi creates the
 * containers of concurrent calls, each with its first contender.
 *
 * Those contenders have the same czxid. No two of them are in one queue, so the tokens of each queue still grow.
 */
import { codeOf } from '../../core/base/kind.js'
import type { Acl } from '../../core/protocol/acl.js'
import { parentOf } from '../../core/protocol/path.js'
import { op } from '../../app/api/op.js'
import type { Op } from '../../app/api/op.js'
import type { Created } from '../../app/api/outcome.js'
import type { Coordinator, Data } from '../../app/session/coordinator.js'
import { createParent, isUnborn } from './parents.js'
import { PerPath } from './per-path.js'
import { SharedWrites } from './shared-writes.js'

type Made = Created<Coordinator['id']>

const CONTAINER = { container: true }

const writes = new SharedWrites()
/** For each queue that a shared write is creating, the later calls. They must not overtake if that write fails. */
const followers = new PerPath<(() => void)[]>()
/** The number of queues that each session is creating. */
const counts = new WeakMap<Coordinator, number>()

/** The creates of contenders that each client has not finished. */
const unfinished = new WeakMap<object, Set<Promise<Made>>>()

/**
 * Creates a contender. The calls of one session for one queue take effect in their order.
 *
 * @param contender The create of the contender, if it may share a write.
 * @param alone Creates the contender by its own requests, and the queue if that is missing.
 */
export function createContender(
  session: Coordinator,
  queue: string,
  contender: Op | undefined,
  alone: () => Promise<Made>,
): Promise<Made> {
  const waiting = followers.get(session, queue)
  if (waiting !== undefined) return new Promise((resolve) => waiting.push(() => resolve(alone())))
  if (contender === undefined || !isUnborn(session, queue)) return alone()
  const isFirst = count(session, 1) === 1
  const made = isFirst ? alone() : together(session, queue, contender, alone)
  const end = (): void => void count(session, -1)
  made.then(end, end)
  return made
}

/**
 * Like `createContender`, for a client or a queue with an ACL. It learns only from a rejection that the queue is missing. So later calls for
 * the queue wait for the answer to this one, whose znode then keeps the queue from being deleted.
 *
 * One multi creates the queue and its first contender, because no server deletes a container that has never had a child.
 */
export function createAtomically(
  session: Coordinator,
  queue: {
    readonly path: string
    readonly data: Data | undefined
    readonly acl?: readonly Acl[] | undefined
  },
  contender: Op,
): Promise<Made> {
  const withQueue = [op.create(queue.path, queue.data, { ...CONTAINER, acl: queue.acl }), contender]
  const alone = async (): Promise<Made> => {
    let made = (await attempt(session, [contender])) ?? (await attempt(session, withQueue))
    while (made === undefined) {
      await Promise.all(createParent(session, parentOf(queue.path)))
      made = (await attempt(session, withQueue)) ?? (await attempt(session, [contender]))
    }
    return made
  }
  const lead = async (): Promise<Made> => {
    const waiting: (() => void)[] = []
    const forget = followers.set(session, queue.path, waiting)
    try {
      return await alone()
    } finally {
      forget()
      for (const follow of waiting) follow()
    }
  }
  const earlier = followers.get(session, queue.path)
  const made =
    earlier === undefined
      ? lead()
      : new Promise<Made>((resolve) => earlier.push(() => resolve(alone())))
  const { target } = session.scope
  const all = unfinished.get(target) ?? new Set()
  const end = (): void => void all.delete(made)
  unfinished.set(target, all.add(made))
  made.then(end, end)
  return made
}

/** Settles when the contenders that a client is creating now are answered. `undefined` if there are none. */
export function whenEntered(session: Coordinator): Promise<unknown> | undefined {
  const all = unfinished.get(session.current.scope.target)
  return all === undefined || all.size === 0 ? undefined : Promise.allSettled(all)
}

/** @returns The result of the last operation; `undefined` if a parent is missing or the queue exists. */
async function attempt(session: Coordinator, ops: readonly Op[]): Promise<Made | undefined> {
  try {
    const result = (await session.patient.multi(ops)).at(-1)
    return result?.kind === 'create' ? result : undefined
  } catch (error) {
    if (codeOf(error) === 'NO_NODE' || codeOf(error) === 'NODE_EXISTS') return undefined
    throw error
  }
}

function count(session: Coordinator, change: number): number {
  const sum = (counts.get(session) ?? 0) + change
  counts.set(session, sum)
  return sum
}

function together(
  session: Coordinator,
  queue: string,
  contender: Op,
  alone: () => Promise<Made>,
): Promise<Made> {
  void createParent(session, parentOf(queue))
  const waiting: (() => void)[] = []
  const forget = followers.set(session, queue, waiting)
  return new Promise((resolve) => {
    writes.add(session, [op.create(queue, undefined, CONTAINER), contender], (result) => {
      forget()
      resolve(result?.kind === 'create' ? result : alone())
      for (const follow of waiting) follow()
    })
  })
}
