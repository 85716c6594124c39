/**
 * The changes that watch events have reported since a round of reads (round.ts) began. The next
 * round reads these znodes.
 */

/** The znode itself has changed. */
export const SELF = 1
/** A child of the znode was created or deleted. */
export const CHILDREN = 2

/** The creations and deletions of one path. */
export interface NameChange {
  /** True if the last event was a creation. */
  readonly exists: boolean
  readonly wasDeleted: boolean
}

export class PendingChanges {
  /** The znodes that have changed since they were read, each with `SELF`, `CHILDREN` or both. */
  readonly unread: Map<string, number> = new Map()
  /** The created or deleted children of listed parents, by the child's path. */
  readonly names: Map<string, NameChange> = new Map()

  mark(path: string, what: number): void {
    this.unread.set(path, (this.unread.get(path) ?? 0) | what)
  }

  setName(path: string, exists: boolean): void {
    const wasDeleted = !exists || this.names.get(path)?.wasDeleted === true
    this.names.set(path, { exists, wasDeleted })
  }
}
