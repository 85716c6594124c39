/**
 * Counts the processes that have died on an item. A dead process cannot write, so a consumer sets a mark before it
 * begins: the persistent znode `<queue>/begun/<item>@<session>`. Every orderly end removes the mark, and a death leaves
 * it. The mark is set in the transaction of the lock and removed in that of the result, so it costs no round trip.
 *
 * A process that outlives its session writes the mark's data again, so the version tells that it has not died.
 *
 * A mark is not a child of its item, because a taker of an earlier release could not delete such an item.
 */
import { op } from '../../app/api/op.js'
import type { Op } from '../../app/api/op.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { leave } from '../common/entry.js'
import { fetchZnode, unlessGone } from '../common/reads.js'
import { pathIn } from './queue-folders.js'
import { MARKS } from '../common/znode-names.js'

/** The data of a mark if its session processed no other item of the queue at the same time. */
const ALONE = 'alone'

export class Mark {
  readonly path: string
  /** Stays true after the removal, which fails if the session has expired. */
  wasSet = false
  readonly #session: Coordinator
  #isSet = false

  constructor(session: Coordinator, queue: string, item: string) {
    this.path = pathIn(queue, MARKS, `${item}@${session.id}`)
    this.#session = session
  }

  get isSet(): boolean {
    return this.#isSet
  }

  /** Returns the operation that sets the mark. The caller sends it at once. */
  set(isAlone: boolean): Op {
    this.#isSet = true
    this.wasSet = true
    return op.create(this.path, isAlone ? ALONE : '')
  }

  /** Call it before the lock is deleted. The next taker then does not count the mark. */
  remove(): void {
    if (this.forget()) this.#delete()
  }

  /** Removes the mark in a transaction of the caller. `send` gets the operations to add. */
  async removeWith<T>(send: (ops: Op[]) => Promise<T>): Promise<T> {
    const wasSet = this.forget()
    try {
      return await send(wasSet ? [op.delete(this.path)] : [])
    } catch (error) {
      if (wasSet) this.#delete()
      throw error
    }
  }

  /**
   * Call it if the operation of `set` was refused.
   *
   * @returns true if the mark counted as set.
   */
  forget(): boolean {
    const wasSet = this.#isSet
    this.#isSet = false
    return wasSet
  }

  #delete(): void {
    leave(this.#session, this.path).catch(() => undefined)
  }
}

/** Returns the name of the item to which the mark of that name belongs. */
export function markedItem(name: string): string {
  return name.split('@', 1)[0] ?? name
}

/** True if `wasAlone` holds for one of the marks. A client reads them from its server. */
export async function fetchWasAlone(
  session: Coordinator,
  marks: readonly string[],
): Promise<boolean> {
  const reads = marks.map((mark) => fetchZnode(session, mark).catch(() => undefined))
  return (await Promise.all(reads)).some((found) => String(found?.data) === ALONE)
}

/** True if the mark's session processed no other item of the queue. False if the mark cannot be read. */
export function wasAlone(session: Coordinator, mark: string): boolean {
  try {
    return String(session.local.getDataSync(mark).data) === ALONE
  } catch {
    return false
  }
}

/** Notes that the mark's process has outlived its session. */
export async function noteSurvival(session: Coordinator, mark: string): Promise<void> {
  const found = await fetchZnode(session, mark)
  if (found !== undefined) await session.patient.setData(mark, found.data).catch(unlessGone)
}

/** Returns the number of marks whose processes have outlived their sessions. */
export async function countSurvivors(
  session: Coordinator,
  marks: readonly string[],
): Promise<number> {
  const stats = marks.map((mark) => session.patient.exists(mark).catch(() => null))
  return (await Promise.all(stats)).filter((stat) => (stat?.version ?? 0) > 0).length
}
