/** Requests to a broker, as JSON over HTTP. */
import { once } from 'node:events'
import { createServer, request } from 'node:http'
import type { IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'
import { json, text } from 'node:stream/consumers'
import type { Batch } from './log.js'

const TIMEOUT_MS = 2000

export type Call = { readonly partition: number } & (
  | { readonly kind: 'produce'; readonly message: string }
  | { readonly kind: 'fetch' }
  | { readonly kind: 'copy'; readonly batch: Batch }
)

/** Rejects if the broker refuses, or does not answer in time. */
export async function call(port: number, body: Call): Promise<unknown> {
  const signal = AbortSignal.timeout(TIMEOUT_MS)
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    const options = { host: '127.0.0.1', port, method: 'POST', signal }
    request(options, resolve).on('error', reject).end(JSON.stringify(body))
  })
  if (response.statusCode !== 200) throw new Error(await text(response))
  return json(response)
}

/** Resolves with the port, which the system chooses. */
export async function listen(answer: (body: Call) => Promise<unknown>): Promise<number> {
  const server = createServer((incoming, response) => {
    json(incoming)
      .then((body) => answer(body as Call))
      .then(
        (result) => response.end(JSON.stringify(result ?? null)),
        (error: unknown) => response.writeHead(503).end(String(error)),
      )
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return (server.address() as AddressInfo).port
}
