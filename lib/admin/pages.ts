/**
 * The table of HTTP routes (`Pages`) that replica-pages.ts and client-pages.ts implement. admin.ts
 * routes and authorizes the requests.
 */
import type { IncomingMessage } from 'node:http'
import type { Answer } from './answer.js'

export type Page = (request: IncomingMessage) => Answer | Promise<Answer>

export interface Pages {
  /** The routes that need no authorization, by path. */
  readonly open: Readonly<Record<string, Page>>
  /** The routes that need the token. */
  readonly guarded: Readonly<Record<string, Page>>
  /**
   * Handles a request for the console, which does its own authorization. Returns `undefined` for
   * any other path.
   */
  readonly console: (name: string, request: IncomingMessage) => ReturnType<Page> | undefined
  readonly close: () => void
}

/**
 * Returns the response of a health check: 503 with the reason for the failure, or 200 if there is
 * none.
 */
export function health(reason: string | undefined): Answer {
  return reason === undefined ? { status: 200, body: 'ok\n' } : { status: 503, body: `${reason}\n` }
}
