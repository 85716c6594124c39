/**
 * A script lists the steps of several clients as plain data, so it can be run against any server,
 * printed and shrunk. It contains no expected results.
 */
import type { Ask, WatchLists } from './ask.js'

/** Number of a client, from 0. Client 0 is ZooKeeper's super user and is there from the start. */
export type Client = number

export type Step =
  /** Opens a session, unless the client has a connection. */
  | { readonly kind: 'open'; readonly client: Client }
  /** Sent at once, each answered before the next step. */
  | { readonly kind: 'send'; readonly client: Client; readonly asks: readonly Ask[] }
  /**
   * Asks about a child that exists: the `nth` of `parent`, in the order of their names; its path is
   * put into the ask.
   */
  | {
      readonly kind: 'child'
      readonly client: Client
      readonly parent: string
      readonly nth: number
      readonly ask: Ask
    }
  /** Deletes everything below `path`, as far as the client may. */
  | { readonly kind: 'clear'; readonly client: Client; readonly path: string }
  /** Closes the session, and the connection with it. */
  | { readonly kind: 'close'; readonly client: Client }
  /** Ends the connection without closing the session. */
  | { readonly kind: 'drop'; readonly client: Client }
  /** Resumes the session on a new connection. The server must close the old one. */
  | {
      readonly kind: 'attach'
      readonly client: Client
      /** Sends a wrong password, so the server must treat the session as unknown. */
      readonly wrong?: boolean
      /**
       * The watches that the client sets again, and whether it claims to have seen all txns or
       * none.
       */
      readonly watches?: WatchLists & { readonly seen: 'all' | 'nothing'; readonly two: boolean }
    }
  /** Reads the whole tree as the super user. */
  | { readonly kind: 'dump' }

/** One line of text per step. */
export function formatStep(step: Step): string {
  return JSON.stringify(step)
}
