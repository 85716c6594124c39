/** A stand-in for the query socket of a replica that runs in a directory. */
import { createServer } from 'node:net'
import type { Server, Socket } from 'node:net'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Query } from '../../../lib/shell/directory/query-message.js'
import type { Scope } from '../../support.js'

/** @param answerTo Returns `undefined` to stay silent. */
export async function standIn(
  scope: Scope,
  dir: string,
  id: number,
  answerTo: (query: Query, socket: Socket) => object | undefined,
): Promise<Server> {
  const server = createServer((socket) => {
    scope.teardown(() => void socket.destroy())
    createInterface(socket)
      .on('error', () => undefined)
      .on('line', (line) => {
        const answer = answerTo(JSON.parse(line) as Query, socket)
        if (answer !== undefined) socket.write(`${JSON.stringify(answer)}\n`)
      })
  })
  await new Promise<void>((resolve) => server.listen(join(dir, `${id}.ask`), resolve))
  scope.teardown(() => void server.close())
  return server
}
