/**
 * Deletes the oldest kept results of jobs when a store needs their part of the heap. The leader
 * evicts results only for the state's limit, because it does not know the heaps of the processes.
 */
import type { Fifo } from '../../core/base/fifo.js'
import { EVICTED_MAX, RESULT_KEPT_MS_MIN } from '../../core/base/limits.js'
import { codeOf } from '../../core/base/kind.js'
import { parentOf } from '../../core/protocol/path.js'
import { INTERRUPTED, ignore } from '../../app/api/ignored-errors.js'
import { op } from '../../app/api/op.js'
import { failedOp } from '../common/multis.js'
import { peekStat } from '../common/reads.js'
import { Write } from './key-calls.js'
import type { Read } from './key-calls.js'
import type { Command } from './key-commands.js'
import type { KeyCopy } from './key-copy.js'
import { log } from './key-log.js'
import type { KeySetRef } from './key-znodes.js'

export class ResultEviction {
  readonly #keySet: KeySetRef
  readonly #copy: KeyCopy
  /** The folders in which an ACL has refused a deletion. */
  readonly #protected = new Set<string>()
  #running: Promise<void> | undefined

  constructor(keySet: KeySetRef, copy: KeyCopy) {
    this.#keySet = keySet
    this.#copy = copy
  }

  /**
   * Evicts results while one of these calls would be refused. Returns `undefined` if that is
   * needless or cannot help. Never rejects.
   */
  startFor(calls: Fifo<Write | Read>): Promise<void> | undefined {
    if (this.#running !== undefined) return this.#running
    const { hasWholeTree, scope } = this.#keySet.session
    // A session of 0.6.0 has no index of results.
    const { results }: Partial<typeof scope.state> = scope.state
    if (!hasWholeTree || !results?.folders.size) return undefined
    let known: Command[] | undefined
    const commands = (): Command[] => (known ??= calls.toArray().flatMap(refusableCommandOf))
    const paths = this.#choose(commands)
    if (paths.length > 0) this.#running = this.#evict(paths, commands)
    return this.#running
  }

  async #evict(first: string[], commands: () => Command[]): Promise<void> {
    const { session, path } = this.#keySet
    for (let paths = first; paths.length > 0; paths = this.#choose(commands)) {
      const ops = paths.map((result) => op.delete(result))
      log.debug('%s: deletes %d kept results, to free the heap', path, ops.length)
      try {
        await session.scope.held.overtake(() => session.patient.multi(ops))
      } catch (error) {
        ignore(error, 'evict results', 'NO_AUTH', 'NO_NODE', INTERRUPTED)
        const failed = failedOp(ops, error)
        if (failed === undefined) break
        if (codeOf(error) !== 'NO_NODE') this.#protected.add(parentOf(failed.path))
      }
    }
    this.#running = undefined
  }

  /** Returns the oldest results, or none if all together take less heap than is missing. */
  #choose(commands: () => Command[]): string[] {
    const { session } = this.#keySet
    const { scope, clock } = session
    let missingBytes = this.#copy.capacity.missingHeapBytes(commands)
    if (missingBytes === 0 || !scope.isReadable) return []
    const found: { path: string; czxid: number }[] = []
    for (const [folder, { paths, bytes, dataBytes }] of scope.state.results.folders) {
      if (!folder.startsWith(`${scope.prefix}/`)) continue
      if (this.#protected.has(scope.toClientPath(folder))) continue
      missingBytes -= bytes - dataBytes
      const end = found.length + EVICTED_MAX
      for (const treePath of paths) {
        const path = scope.toClientPath(treePath)
        const stat = peekStat(session, path)
        if (stat?.numChildren !== 0) continue
        if (found.length === end || Math.abs(clock.wall() - stat.ctime) < RESULT_KEPT_MS_MIN) break
        found.push({ path, czxid: stat.czxid })
      }
    }
    found.sort((one, other) => one.czxid - other.czxid)
    return missingBytes > 0 ? [] : found.slice(0, EVICTED_MAX).map(({ path }) => path)
  }
}

function refusableCommandOf(call: Write | Read): Command[] {
  return call instanceof Write && !call.evicts && call.answer.isOpen ? [call.command] : []
}
