/**
 * An HTTP response of the admin handler as a plain value (`Answer`), and the functions that send
 * it.
 */
import type { IncomingMessage, ServerResponse } from 'node:http'
import { explain } from '../core/base/explanation.js'
import { warnOnce } from '../app/api/warning.js'

export interface Answer {
  readonly status: number
  /** The content type. Default: plain text. */
  readonly type?: string
  readonly body: string | Uint8Array
  readonly headers?: Readonly<Record<string, string>>
}

const TEXT = 'text/plain; charset=utf-8'
export const JSON_TYPE = 'application/json; charset=utf-8'

export function json(value: unknown, status = 200): Answer {
  return { status, type: JSON_TYPE, body: `${JSON.stringify(value)}\n` }
}

export function send(
  request: IncomingMessage,
  response: ServerResponse,
  { status, type = TEXT, body, headers = {} }: Answer,
): void {
  response.writeHead(status, {
    'content-type': type,
    'content-length': Buffer.byteLength(body),
    'cache-control': 'no-store',
    'x-content-type-options': 'nosniff',
    ...(status === 401 ? { 'www-authenticate': 'Bearer' } : {}),
    ...headers,
  })
  response.end(request.method === 'HEAD' ? undefined : body)
}

/**
 * Sends the answer of an asynchronous route. Never rejects, because an unhandled rejection would
 * end the application's process.
 */
export async function sendWhenSettled(
  request: IncomingMessage,
  response: ServerResponse,
  pending: Promise<Answer>,
): Promise<void> {
  const answer = await pending.catch((error: unknown) => {
    warnOfFailure(error)
    // The error's message is not sent, because it may contain private data.
    return { status: 500, body: 'the handler has failed\n' }
  })
  try {
    // The application may have ended the response before, for example after a timeout of its own.
    if (!response.headersSent) send(request, response, answer)
  } catch (error) {
    // Middleware can wrap `writeHead` and `end` with code that throws.
    warnOfFailure(error)
    response.destroy()
  }
}

/** Reports an error whose message must not go to the HTTP client. */
export function warnOfFailure(error: unknown): void {
  warnOnce(`the admin handler could not answer a request: ${explain(error)}`)
}
