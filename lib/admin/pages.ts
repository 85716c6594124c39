/** The pages that `admin` serves for a process. admin.ts decides who may read them. */
import type { IncomingMessage } from 'node:http'
import type { Answer } from './answer.js'

export type Page = (request: IncomingMessage) => Answer | Promise<Answer>

export interface Pages {
  /** Every client may read these. */
  readonly open: Readonly<Record<string, Page>>
  readonly guarded: Readonly<Record<string, Page>>
  /** Returns `undefined` for a path that is not the console's. */
  readonly console: (name: string, request: IncomingMessage) => ReturnType<Page> | undefined
  readonly close: () => void
}

export function health(obstacle: string | undefined): Answer {
  return obstacle === undefined
    ? { status: 200, body: 'ok\n' }
    : { status: 503, body: `${obstacle}\n` }
}
