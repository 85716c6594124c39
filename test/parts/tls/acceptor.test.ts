// The limit of unfinished TLS handshakes.
import { Socket } from 'node:net'
import test from 'ava'
import { Acceptor } from '../../../lib/shell/tls/acceptor.js'
import type { Credentials } from '../../../lib/shell/tls/credentials.js'

test('a burst of connections leaves no more unfinished handshakes than the limit', (t) => {
  const credentials = { context: {}, hasAuthorities: false } as Credentials
  const options = { timeoutMs: 10_000, pendingMax: 2, explains: false }
  const acceptor = new Acceptor(credentials, options, {
    accepted: () => t.fail(),
    refused: () => undefined,
  })
  t.teardown(() => acceptor.close())
  const sockets = [1, 2, 3, 4, 5].map((value) =>
    Object.defineProperty(new Socket(), 'remotePort', { value }),
  )
  for (const socket of sockets) acceptor.accept(socket)
  t.deepEqual(
    sockets.map(({ destroyed }) => destroyed),
    [true, true, true, false, false],
  )
})
