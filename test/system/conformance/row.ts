/** One row of the table: a rule of ZooKeeper, the steps that test it, and the expected result. */
import type { Client } from './client.js'

/** Each row gets its own subtree and an open session. */
export interface Scene {
  readonly client: Client
  /** An existing znode that no other row knows. */
  readonly base: string
  /** A further session, closed when the row is done. */
  readonly other: () => Promise<Client>
  /**
   * Syncs, then returns the client's events below `base` in order, with paths relative to `base`.
   */
  readonly events: (client?: Client) => Promise<string[]>
  /** Waits in real time until the condition is true. */
  readonly until: (condition: () => Promise<boolean>) => Promise<void>
}

export interface Row {
  readonly rule: string
  readonly run: (scene: Scene) => Promise<unknown>
  readonly expect: unknown
  /**
   * The expected result with the public API, if the library refuses the argument before it sends a
   * request.
   */
  readonly inProcess?: unknown
  /**
   * The result at Debian's ZooKeeper 3.8.0, where that server differs. docs/reference/client.md
   * names each case.
   */
  readonly atApache?: unknown
  /** True if the result at that server depends on timing. */
  readonly variesAtApache?: true
}

/** The code that a promise rejects with; 'OK' if it does not. */
export async function code(promise: Promise<unknown>): Promise<unknown> {
  try {
    await promise
    return 'OK'
  } catch (error) {
    return error instanceof Error && 'code' in error ? error.code : error
  }
}
