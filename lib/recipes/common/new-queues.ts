/**
 * Creates many queues of contenders at little cost, as locks with a key in their path need it. One multi creates the
 * containers of one turn, each with its first contender.
 *
 * Those contenders have the same czxid. No two of them are in one queue, so the tokens of each queue still grow.
 */
import { parentOf } from '../../core/protocol/path.js'
import { op } from '../../app/api/op.js'
import type { Op } from '../../app/api/op.js'
import type { Created } from '../../app/api/outcome.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { createScaffolds, isUnborn } from './parents.js'
import { PerPath } from './per-path.js'
import { SharedWrites } from './shared-writes.js'

type Made = Created<Coordinator['id']>

const CONTAINER = { container: true }

const writes = new SharedWrites()
/** For each queue that a shared write is creating, the later calls. They must not overtake if that write fails. */
const followers = new PerPath<(() => void)[]>()
/** The number of queues that each session is creating. */
const counts = new WeakMap<Coordinator, number>()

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
  void createScaffolds(session, parentOf(queue))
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
