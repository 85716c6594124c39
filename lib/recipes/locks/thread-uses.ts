/**
 * Tracks the current uses of each path, such as the holders of a lock, across all sessions that
 * share a replica or a client in this thread. It serves the warnings about self-deadlocks, and the
 * refusal of duplicate job names.
 */
import type { Coordinator } from '../../app/session/coordinator.js'

/** Each kind of use has a subclass, whose object is in `origin.context`. */
export abstract class ThreadUses<Use> {
  /** By `jobs.all`, because separate clients of the same servers act like separate processes. */
  readonly #threads = new WeakMap<object, Map<string, Set<Use>>>()

  /** Returns the uses, the oldest first; `undefined` if there is none. */
  of({ jobs, scope }: Coordinator, path: string): ReadonlySet<Use> | undefined {
    return this.#threads.get(jobs.all)?.get(scope.toTreePath(path))
  }

  /** @returns The function that removes the use. Idempotent. */
  add({ jobs, scope }: Coordinator, path: string, use: Use): () => void {
    const key = scope.toTreePath(path)
    const paths = this.#threads.get(jobs.all) ?? new Map<string, Set<Use>>()
    const uses = paths.get(key) ?? new Set<Use>()
    this.#threads.set(jobs.all, paths.set(key, uses.add(use)))
    return () => {
      if (uses.delete(use) && uses.size === 0) paths.delete(key)
    }
  }
}
