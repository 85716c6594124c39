/**
 * How a replica counts for the default limit on the state (host/memory-limit.ts). Its process tells
 * the other processes of the directory through the file `N.pid` (slot-holder.ts).
 */

/**
 * The variable in which a primary process names a worker. The value begins with the primary's pid
 * and a colon. The prefix `VIVARIUM_` is for the variables that users set.
 */
export const WORKER_VARIABLE = 'NODE_VIVARIUM_WORKER'

export interface MemoryUse {
  /** The name of a supervised worker. A process and its replacement have the same one. */
  readonly worker?: string | undefined
  /** True for a CLI command that has joined a running service. */
  readonly isCommand?: boolean | undefined
  /** True for an adopted replica while it uses the tree of its process's own replica. */
  readonly sharesTree?: boolean | undefined
}

/** Returns the name of the worker that this process is; `undefined` if it is none. */
export function ownWorker(): string | undefined {
  const name = process.env[WORKER_VARIABLE]
  // A worker's child processes inherit the variable, but need memory of their own.
  return name?.startsWith(`${process.ppid}:`) === true ? name : undefined
}
