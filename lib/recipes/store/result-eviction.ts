/**
 * Deletes the oldest kept results of jobs when a store needs their part of the heap. The leader
 * evicts results only for the state's limit, because it does not know the heaps of the processes.
 */
import type { Fifo } from '../../core/base/fifo.js'
import { EVICTED_MAX, RESULT_KEPT_MS_MIN } from '../../core/base/limits.js'
import { codeOf } from '../../core/base/kind.js'
import { INTERRUPTED, ignore } from '../../app/api/ignored-errors.js'
import { op } from '../../app/api/op.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { peekStat } from '../common/reads.js'
import { Write } from './key-calls.js'
import type { Read } from './key-calls.js'
import type { KeyCapacity } from './key-capacity.js'
import type { KeyCopy } from './key-copy.js'
import { log } from './key-log.js'
import type { KeySetRef } from './key-znodes.js'

/** Returns `undefined` if these calls need no eviction. */
export function evictResultsFor(
  calls: Fifo<Write | Read>,
  keySet: KeySetRef,
  { capacity, table }: KeyCopy,
): Promise<void> | undefined {
  if (!needsEviction(keySet.session, capacity)) return undefined
  const grows = (call: Write | Read): boolean =>
    call instanceof Write && !call.evicts && table.growthBy(call.command) !== undefined
  return calls.toArray().some(grows) ? evictResults(keySet, capacity) : undefined
}

function needsEviction({ hasWholeTree, scope }: Coordinator, capacity: KeyCapacity): boolean {
  // A session of 0.6.0 has no index of results.
  const { results }: Partial<typeof scope.state> = scope.state
  return hasWholeTree && results !== undefined && results.folders.size > 0 && capacity.lacksHeap
}

/** Never rejects. If nothing can be deleted, the store's limit applies. */
async function evictResults({ session, path }: KeySetRef, capacity: KeyCapacity): Promise<void> {
  while (needsEviction(session, capacity)) {
    try {
      const ops = oldestResults(session).map((result) => op.delete(result))
      if (ops.length === 0) return
      log.debug('%s: deletes %d kept results, to free the heap', path, ops.length)
      await session.scope.held.overtake(() => session.patient.multi(ops))
    } catch (error) {
      // Another process may have deleted some of them.
      if (codeOf(error) !== 'NO_NODE') return ignore(error, 'evict results', 'NO_AUTH', INTERRUPTED)
    }
  }
}

function oldestResults(session: Coordinator): string[] {
  const { scope, clock } = session
  const found: { path: string; czxid: number }[] = []
  for (const [folder, { paths }] of scope.state.results.folders) {
    if (!folder.startsWith(`${scope.prefix}/`)) continue
    const end = found.length + EVICTED_MAX
    for (const treePath of paths) {
      const path = scope.toClientPath(treePath)
      const { ctime, czxid, numChildren } = peekStat(session, path)!
      if (found.length === end || Math.abs(clock.wall() - ctime) < RESULT_KEPT_MS_MIN) break
      if (numChildren === 0) found.push({ path, czxid })
    }
  }
  found.sort((one, other) => one.czxid - other.czxid)
  return found.slice(0, EVICTED_MAX).map(({ path }) => path)
}
