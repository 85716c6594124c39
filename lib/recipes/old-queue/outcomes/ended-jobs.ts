/**
 * Follows a queue's completed jobs or its dead letters with a watch, so that a worker reads the
 * stat of each job only once.
 */
import type { Coordinator } from '../../../app/session/coordinator.js'
import { watchFolders } from '../index/folder-watcher.js'
import type { FolderWatcher } from '../index/folder-watcher.js'
import { pathIn } from '../znodes/queue-format.js'

export interface EndedJob {
  readonly path: string
  /** The time at which the job has ended. */
  readonly order: number
  readonly czxid: number
  readonly bytes?: number
}

/** Reads the jobs of those names that exist, and returns the oldest first. */
export type JobReader<Job> = (
  session: Coordinator,
  queue: string,
  names: Iterable<string>,
) => Promise<Job[]>

export class EndedJobs<Job extends EndedJob> {
  /** By their paths, the oldest first. */
  all: Map<string, Job> = new Map()
  bytes = 0
  /** The newest job that `update` has found. It may be gone. */
  newest: Job | undefined
  /** Why the folder is no longer watched. */
  endReason: Error | undefined
  readonly #read: (names: Iterable<string>) => Promise<Job[]>
  readonly #watcher: FolderWatcher
  readonly #nameStart: number
  readonly #unread = new Set<string>()

  constructor(session: Coordinator, queue: string, folder: string, read: JobReader<Job>) {
    this.#read = (names) => read(session, queue, names)
    this.#nameStart = pathIn(queue, folder, '').length
    this.#watcher = watchFolders(session, queue, {
      folders: [folder],
      onItem: () => undefined,
      onName: (_, name, isThere) => {
        this.#forget(pathIn(queue, folder, name))
        if (isThere) this.#unread.add(name)
        else this.#unread.delete(name)
      },
      known: () => Array.from(this.all.keys(), (path) => path.slice(this.#nameStart)),
      onEnd: (error) => {
        this.endReason = error
        this.stop()
      },
    })
  }

  /** Adds the jobs that have ended since the last call. Deleted jobs are dropped at any time. */
  async update(): Promise<void> {
    await this.#watcher.caughtUp()
    if (this.endReason !== undefined) throw this.endReason
    const names = [...this.#unread]
    let isSorted = true
    for (const job of await this.#read(names)) {
      if (!this.#unread.has(job.path.slice(this.#nameStart))) continue
      this.all.set(job.path, job)
      this.bytes += job.bytes ?? 0
      if (job.czxid < (this.newest?.czxid ?? 0)) isSorted = false
      else this.newest = job
    }
    for (const name of names) this.#unread.delete(name)
    // After a reconnection, a client can learn of an older job after a newer one.
    if (!isSorted) this.all = new Map([...this.all].sort(([, a], [, b]) => a.czxid - b.czxid))
  }

  stop(): void {
    this.#watcher.stop()
  }

  #forget(path: string): void {
    this.bytes -= this.all.get(path)?.bytes ?? 0
    this.all.delete(path)
  }
}
