/** Sends one request to a handler, over a new server. */
import { once } from 'node:events'
import { createServer, request } from 'node:http'
import type { IncomingHttpHeaders, OutgoingHttpHeaders, RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import { admin } from '../../../lib/admin/index.js'
import type { AdminHandler, AdminOptions } from '../../../lib/admin/index.js'
import type { SharedSource } from '../../../lib/app/session/service.js'

type Source = Parameters<typeof admin>[0] | SharedSource

/** Like `admin`, but without the option `token` every request counts as one with the token. */
export function unlocked(from: Source, options: AdminOptions = {}): AdminHandler {
  // No overload of `admin` takes the union of both kinds of source.
  const handler = admin(from as SharedSource, { ...options, token: options.token ?? 'key' })
  if (options.token !== undefined) return handler
  const withToken = (...[asked, ...rest]: Parameters<AdminHandler>): void => {
    asked.headers.authorization = 'Bearer key'
    handler(asked, ...rest)
  }
  return Object.assign(withToken, { close: () => handler.close() })
}

export interface Answer {
  readonly status: number | undefined
  readonly body: string
}

export interface Asked {
  readonly method?: string
  readonly headers?: OutgoingHttpHeaders
  readonly body?: string | Uint8Array
}

export async function ask(
  listener: RequestListener,
  url: string,
  asked: Asked = {},
): Promise<Answer> {
  const { status, body } = await askForAll(listener, url, asked)
  return { status, body }
}

export async function askForAll(
  listener: RequestListener,
  url: string,
  { method = 'GET', headers = {}, body: sent }: Asked = {},
): Promise<Answer & { readonly headers: IncomingHttpHeaders }> {
  const server = createServer(listener).listen(0, '127.0.0.1')
  await once(server, 'listening')
  try {
    const { port } = server.address() as AddressInfo
    const asked = request({ port, host: '127.0.0.1', path: url, method, headers, agent: false })
    asked.end(sent)
    const [response] = await once(asked, 'response')
    response.setEncoding('utf8')
    let body = ''
    for await (const chunk of response) body += chunk
    return { status: response.statusCode, body, headers: response.headers }
  } finally {
    server.close()
  }
}
